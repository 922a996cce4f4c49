"""Beijing loses its link first, and burns later. Only `require` keeps the promise then."""
import time
from datetime import datetime

import pytest

from lib import shadows
from lib.shadows import ANNA, CHEN, LATER
from lib.wait import eventually

pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


def cut_off_beijing(link):
    for routes in ("*bj*", "*mail-beijing*"):
        link.silence(routes)


@pytest.mark.seconds(70, full=120)
def test_with_require_nothing_is_lost(sites, beijing, shanghai, link, ledger, full):
    sites.retry_soon()
    outside = shadows.start(sites, ledger, full)
    with shadows.senders(sites, ledger, outside, clients=4, pause_seconds=0.3) as accepted:
        eventually(lambda: len(accepted) >= 10)
        cut_off_beijing(link)
        cut_at = time.time()
        eventually(lambda: ledger.client(CHEN).gets_mail(at=shanghai))
        waited = time.time() - cut_at
        eventually(beijing.guard.has_killed)
        time.sleep(max(0, cut_at + 20 - time.time()) if full else 0)
        beijing.burn()
    outside.opens()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)
    eventually(outside.lost, equals=[], seconds=200)
    print(f"Shanghai accepts again after {waited:.1f} s.")
    assert not full or waited <= 5


@pytest.mark.seconds(80)
def test_both_sites_accept_while_the_witness_joins_them(sites, beijing, shanghai, cluster, link,
                                                        ledger, full):
    """One site cannot reach the leader of the directory. Nobody promises anything meanwhile."""
    shadows.start(sites, ledger, full)

    def cut_the_link():
        for routes in ("bj*>sh*", "sh*>bj*", "mail-*"):
            link.silence(routes)
        for user, site in (ANNA, beijing), (CHEN, shanghai):
            eventually(lambda: ledger.client(user).gets_mail(at=site))

    def cover_at(node):
        return cluster.ask(f"status --node {node}")["accepted_mail"]["state"]

    cut_the_link()
    link.cut()
    link.heal()
    shadows.wait_until_protected(cluster)
    sites.wait_until_equal(ANNA, CHEN)
    eventually(sites.stage, equals="armed")

    cut_the_link()
    assert {cover_at("bj1"), cover_at("sh1")} <= {"gaps", "unknown"}
    beijing.burn()
    assert eventually(lambda: {cover_at("sh1")} - {"unknown"}) == {"gaps"}
    eventually(lambda: ledger.client(ANNA).logs_in(shanghai))
    assert "Shadows have all" not in cluster.screen("status")
    events = cluster.screen("events --node sh1 -o wide")
    assert [events.count(f"store {site.name} is alone since") for site in sites] == [2, 2]


@pytest.mark.seconds(60)
def test_with_prefer_the_report_admits_each_loss(sites, beijing, shanghai, cluster, link, ledger,
                                                 full):
    outside = shadows.start(sites, ledger, full, shadow="prefer", mode="manual")
    outside.gets_mail(LATER, at=beijing, count=3)
    eventually(lambda: shadows.said_by(shanghai)["of_partner"], equals=3)
    cut_off_beijing(link)
    cut_at = time.time()
    alone = outside.gets_mail(LATER, at=beijing, count=4)
    beijing.burn()

    eventually(lambda: cluster.ask("feed show mail-beijing")["feeds"][0]["silent"])
    cover = eventually(lambda: cluster.ask("report lost-site beijing")["accepted_mail"])
    assert cover["state"] == "gaps"
    assert datetime.fromisoformat(cover["protected_up_to"]).timestamp() <= cut_at
    assert "may be lost" in cluster.screen("report lost-site beijing")
    cluster.change("failover beijing --old-host-is-off burnt --no-wait", confirm="beijing")
    outside.opens()
    eventually(outside.lost, equals=sorted(alone))
