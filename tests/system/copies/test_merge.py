"""Why no mode lets both sites take mail for one user: Dovecot's two-way sync changes UIDs.

Both stores of a user get mail, while one two-way run follows the other. A copier could do no
better. The test passes as long as this reason holds.
"""
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib.dovecot import Dovecot
from lib.wait import eventually

ANNA = "anna@beijing.test"


@pytest.mark.root
@pytest.mark.seconds(10, full=40)
def test_a_two_way_sync_changes_uids_or_doubles_mail(lab, full):
    one, other = Dovecot(lab, "one"), Dovecot(lab, "other")
    sync = f"sync -u {ANNA} tcp:{other.dir}/run/doveadm-server"
    seen = []  # each message as a client sees it right after its delivery

    def write(dovecot, prefix):
        for n in range(200 if full else 10):
            dovecot.adm(f"save -u {ANNA}", input=f"Subject: {prefix}-{n}-\n\nx\n")
            seen.extend(dovecot.table(f"fetch -u {ANNA} 'hdr.subject uid' subject {prefix}-{n}-",
                                      code=None)[:1])

    def harm_of_one_round():
        with ThreadPoolExecutor() as pool:
            writers = [pool.submit(write, each, f"{each.name}{len(seen)}") for each in (one, other)]
            while not all(writer.done() for writer in writers):
                one.adm(sync, code=None)
        for writer in writers:
            writer.result()
        eventually(lambda: one.adm(sync), equals="")
        end = one.fetch(ANNA, "hdr.subject uid")
        changed, twice = len(set(seen) - set(end)), len(end) - len(dict(end))
        print(f"of {len(seen)} messages, {changed} got another UID, and {twice} exist twice")
        return changed + twice

    for dovecot in (one, other):
        dovecot.version, dovecot.format = one.version, "maildir"
        dovecot.start(ANNA)
    one.number(ANNA, "uidnext")  # makes the INBOX
    one.adm(sync)
    assert any(harm_of_one_round() for _ in range(10))
