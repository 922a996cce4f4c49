"""One user's copy is far behind at the fire. Her mail comes back, and deleted mail does not."""
import smtplib
import time

import pytest

from lib import shadows
from lib.shadows import ANNA, BORIS, CHEN
from lib.wait import TIMEOUT_SECONDS, eventually

pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


@pytest.mark.seconds(80, full=1700)
def test_her_mail_is_replayed_and_no_deleted_mail(sites, beijing, shanghai, cluster, ledger, full):
    for site in sites:
        site.postfix.services.append("local unix - n n - - local")
        site.postfix.settings |= {"mydestination": "local.test", "local_recipient_maps": "",
                                  "alias_maps": f"inline:{{team={ANNA}}}"}
    shadows.start(sites, ledger, full)
    cluster.change("config set failover.max_lag 1h", confirm="failover.max_lag")
    copy_again = shadows.stop_copying(ANNA, to=shanghai)
    began, by_alias = time.monotonic(), set()
    for site in sites:
        ledger.client(ANNA).gets_mail(at=site, count=3)
        id, text = ledger.compose(ANNA, 1000)  # `local` passes it on, and asks no milter
        with smtplib.SMTP("127.0.0.1", site.smtp_port, "client.test", TIMEOUT_SECONDS) as smtp:
            smtp.sendmail("sender@ledger.test", "team@local.test", text)
        by_alias.add((ANNA, id))
        ledger.client(ANNA).accepted.add(id)
    for user in (BORIS, CHEN):
        client = ledger.client(user)
        ids = {id for site in sites for id in client.gets_mail(at=site, count=25 if full else 3)}
        eventually(lambda: ids <= set(client.reads(at=beijing)))
        sites.wait_until_equal(user)
        client.deletes(ids, at=sites.home_of(user))
        sites.wait_until_equal(user)
    while full and time.monotonic() < began + 23 * 60:  # far more than a shadow usually stays
        ledger.client(ANNA).gets_mail(at=beijing)
        time.sleep(20)
    eventually(lambda: ledger.lost(beijing), equals=[])
    eventually(sites.stage, equals="armed")

    beijing.burn()
    copy_again()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)
    shadows.wait_until_replayed(shanghai)
    assert ledger.undeleted(shanghai) == []
    assert set(ledger.doubled(shanghai)) <= by_alias  # a listing may have caught it, too


@pytest.mark.seconds(40)
def test_status_promises_nothing_for_mail_that_a_copy_has_lost(sites, shanghai, cluster, ledger):
    def promises():
        return "No accepted mail would be lost" in cluster.details()

    shadows.start(sites, ledger, False, ANNA, mode="manual")
    ledger.client(ANNA).appends(at=sites.beijing)
    sites.wait_until_read_back(ANNA)
    eventually(promises)

    cluster.change("config set copy.delay_max 8s", confirm="copy.delay_max")
    shanghai.dovecot.adm(f"expunge -u {ANNA} mailbox INBOX uid 1")
    eventually(lambda: "older mail needs its copy" in cluster.details())
    assert not promises()
    assert cluster.ask("status")["accepted_mail"]["state"] == "new_mail_only"
    assert cluster.ask("metrics")["metrics"]["accepted_mail_protected"] == [{"value": None}]
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(promises)


@pytest.mark.seconds(40)
def test_status_promises_nothing_for_mail_that_a_home_has_lost(sites, beijing, cluster, ledger):
    def state():
        return cluster.ask("status")["accepted_mail"]["state"]

    shadows.start(sites, ledger, False, ANNA, mode="manual", format="maildir")
    ledger.client(ANNA).appends(at=beijing, count=12)
    sites.wait_until_read_back(ANNA)
    eventually(state, equals="promised")

    beijing.feed.wait_for_sweeps(3)  # a loss right after an APPEND counts as the work of a client
    beijing.loses_message_files(ANNA)
    eventually(cluster.held_users, equals={ANNA})
    eventually(state, equals="new_mail_only")
    cluster.change(f"repair {ANNA}", confirm=ANNA)
    eventually(state, equals="promised")
