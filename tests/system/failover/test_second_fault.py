"""Something else happens during an automatic failover, or just before it."""
import re
import shutil
import time

import pytest

from lib.cluster import THREE_NODES
from lib.wait import DEADLINE_SECONDS, eventually

ANNA, BORIS, CARL, DORA = (f"{name}@beijing.test" for name in ("anna", "boris", "carl", "dora"))
pytestmark = pytest.mark.root


@pytest.mark.seconds(130)
def test_a_lost_host_that_is_no_copy_any_more_gets_the_moves(sites, beijing, shanghai, cluster,
                                                             link, ledger):
    """Anna has a folder that is too new for a copy. The others have no copy at all.

    Beijing returns with the mail of Carl, and without that of Boris and Dora.
    """
    # In a Maildir the feed's first probe folder makes an empty INBOX, which would then have a copy.
    sites.start(ANNA, BORIS, CARL, DORA, delay_ms=1, nodes=THREE_NODES, mode="auto",
                format=cluster.lab.random.choice(("sdbox", "mdbox")))
    anna, carl = ledger.client(ANNA), ledger.client(CARL)
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)
    link.cut("mail-beijing>*")
    beijing.dovecot.adm(f"mailbox create -u {ANNA} Junk")
    beijing.dovecot.adm(f"mailbox update -u {ANNA} --uid-validity 1000 Junk")  # an old account
    anna.appends(at=beijing, folder="Junk")
    carl.gets_mail_by_lmtp(at=beijing)
    for user in (BORIS, DORA):
        beijing.dovecot.deliver(user)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=4)

    beijing.feed.freeze()
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai")
    eventually(sites.stage, equals="moved")  # that changes a setting, and so the plan
    cluster.apply_plan("copy off")
    eventually(lambda: 'to=""' in shanghai.feed.events("copy.partner")[-1])
    for user in (BORIS, DORA):
        shutil.rmtree(beijing.dovecot.home(user))
    link.heal()
    beijing.feed.thaw()
    eventually(lambda: cluster.ask("explain")["pairs"], equals=[])
    written, = eventually(lambda: anna.appends(at=beijing))
    assert written in anna.reads(at=shanghai)

    eventually(lambda: carl.reads(at=beijing), equals=[*carl.accepted])
    eventually(lambda: "2 users have no mail" in cluster.findings()["MQ-HOME-CLOSED"]["text"])

    # Dora leaves the company. Shanghai tries both users again, and gives Boris no empty mailbox.
    beijing.dovecot.remove_user(DORA)
    eventually(lambda: beijing.dovecot.adm(f"user {DORA}", code=67) is not None)
    shanghai.feed.freeze()
    cluster.change(f"user remove {DORA}", confirm=DORA)
    eventually(lambda: "1 user has no mail" in cluster.findings()["MQ-HOME-CLOSED"]["text"])
    eventually(lambda: cluster.ctl(f"user assign {DORA} mail-beijing"))  # as a late visit does
    shanghai.feed.thaw()
    eventually(lambda: "1 user waits" in cluster.findings()["MQ-HOME-WAITS"]["text"])
    eventually(lambda: DORA in cluster.findings()["MQ-ROUTE-USER"]["text"])  # one account is left
    shanghai.dovecot.remove_user(DORA)
    eventually(lambda: "MQ-ROUTE-USER" not in cluster.findings())
    closed = eventually(lambda: cluster.findings()["MQ-HOME-CLOSED"])
    assert closed["severity"] == "red"
    assert not ledger.client(BORIS).logs_in(beijing)
    cluster.apply_plan(re.search("clusterctl (switchover .*) --plan", closed["hint"])[1])
    eventually(lambda: ledger.client(BORIS).logs_in(beijing))
    eventually(lambda: "MQ-HOME-CLOSED" not in cluster.findings())
    assert cluster.home_of(ANNA) == "shanghai"


@pytest.mark.seconds(90)
def test_a_new_home_that_is_lost_at_once_shares_no_uid_with_the_next(sites, beijing, shanghai,
                                                                     cluster, link, ledger):
    sites.start(ANNA, delay_ms=15, nodes=THREE_NODES, mode="auto")
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)
    homes = shanghai.feed.settings["feed.state_directory"] / "homes"
    cluster.change("switchover beijing --no-wait", confirm="beijing")
    deadline = time.monotonic() + 3 * DEADLINE_SECONDS
    while f"open\tshanghai\t{ANNA}" not in homes.read_text():
        assert time.monotonic() < deadline, "Shanghai does not take Anna."
        time.sleep(0.005)

    link.cut("*sh*")  # before Shanghai has reported its new numbers
    shanghai.guard.ctl("serve 2h")  # on a slow machine the next step outlasts the lease
    eventually(lambda: anna.gets_mail_by_lmtp(at=shanghai) and anna.reads(shanghai))
    shanghai.guard.ctl("serve 0s")
    eventually(lambda: cluster.home_of(ANNA), equals="beijing")
    eventually(lambda: anna.gets_mail_by_lmtp(at=beijing) and anna.reads(beijing))
    assert ledger.reused_numbers() == []
