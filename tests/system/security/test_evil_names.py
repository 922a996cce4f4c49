"""Names that could deceive do so in no screen, format, log or manual page.

Users, senders and mail hosts have about 40 such names: formulas, escape sequences, direction marks,
forged fields and shell commands.
"""
from pathlib import Path
from subprocess import check_output

import pytest

from lib import evil
from lib.holder import NO_POSTFIX, Holder
from lib.lab import run
from lib.wait import eventually

DOCS = Path(__file__).resolve().parents[3] / "docs"
DOVEADM = """#!/bin/sh
case "$*" in *service=imap*) exit 0 ;; esac
cat {0}/errors >&2
cat {0}/mailboxes
exit 75
"""


def feed_with_evil_users_mailboxes_and_errors(cluster, lab):
    lines = b"\n".join(evil.NAMES).split(b"\n")
    for name, content in (("errors", lines), ("users", [b"anna", *lines]),
                          ("mailboxes", [b"anna\t" + line for line in lines])):
        (lab.dir / name).write_bytes(b"\n".join(content) + b"\n")
    (lab.dir / "doveadm").write_text(DOVEADM.format(lab.dir))
    (lab.dir / "doveadm").chmod(0o755)
    return Holder.host(cluster, "mx2", "beijing-store").feed({"bj1": cluster.nodes["bj1"].port}, {
        "dovecot.doveadm": lab.dir / "doveadm", "dovecot.users_file": lab.dir / "users",
        "dovecot.sweep_interval": "1s", **NO_POSTFIX})


def manual_pages(lab):
    pages = lab.dir / "pages"
    pages.mkdir()
    run(lab.build / "bin/clusterctl", "man", pages)
    return [page.read_bytes() for page in pages.iterdir()] + [check_output(each) for each in (
        [lab.build / "bin/mailfeed", "--man"], [lab.build / "bin/mailquorumd", "--man"],
        ["awk", "-v", "version=0", "-f", DOCS / "messages-man.awk", DOCS / "messages.md"])]


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(20)
def test_no_name_deceives(cluster, lab, monkeypatch):
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    cluster.create({"bj1": "beijing"},
                   shards="[shard mail]\npreference = beijing\nshared_dict = yes\n")
    cluster.start_nodes()
    evil.submit(cluster)
    feed = feed_with_evil_users_mailboxes_and_errors(cluster, lab)
    for problem in ("MQ-FEED-USER-NAME", "MQ-FEED-USER "):
        eventually(lambda: problem in cluster.screen("feed show mx2"))

    assert evil.deceptions_in_screens(cluster) == []
    assert evil.forged_log_lines(feed, cluster.nodes["bj1"]) == []
    assert [each for page in manual_pages(lab) for each in evil.deceptions(page)] == []
