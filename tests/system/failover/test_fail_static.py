"""Mail goes on while nodes, links and our own programs fail, unless it could be served twice."""
import contextlib
import time

import pytest

from lib.cluster import THREE_NODES
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"
LONGER_THAN_A_LEASE_S = 13
pytestmark = pytest.mark.root


@contextlib.contextmanager
def sessions(sites, ledger):
    """Gives a function that writes in one old session at each site, for some seconds."""
    def write(seconds=0):
        until = time.monotonic() + seconds
        while True:
            for client, imap in (anna, at_beijing), (bo, at_shanghai):
                client.appends_in(imap)
            if time.monotonic() >= until:
                return True
            time.sleep(seconds / 3)

    anna, bo = ledger.client(ANNA), ledger.client(BO)
    with anna.imap(sites.beijing) as at_beijing, bo.imap(sites.shanghai) as at_shanghai:
        yield write


@pytest.mark.seconds(150)
def test_no_session_ends_in_the_mode_auto(sites, beijing, shanghai, cluster, link, ledger):
    sites.start(ANNA, BO, delay_ms=15, nodes=THREE_NODES, mode="auto")
    with sessions(sites, ledger) as write:
        print("The link between the sites is cut, and both hear the witness.")
        for routes in ("bj*>sh*", "sh*>bj*", "mail-*"):
            link.silence(routes)
        write(LONGER_THAN_A_LEASE_S)
        link.cut()
        link.heal()
        eventually(sites.stage, equals="armed")

        print("A guard crashes, and an upgrade restarts the programs of a host.")
        shanghai.guard.kill()
        shanghai.guard.start()
        for program in (beijing.feed, beijing.guard):
            assert program.stop() == 0
            assert not beijing.guard.is_armed()
            program.start()
            eventually(lambda: sites.stage() == "armed" and beijing.guard.is_armed())

        print("All nodes are dead, and a feed crashes.")
        eventually(lambda: not any(site.feed.events("lease.stage")[-1].count("arming")
                                   for site in sites))
        cluster.lab.burn(cluster.nodes.values())
        beijing.feed.crash()
        beijing.feed.start()
        write(LONGER_THAN_A_LEASE_S)
        cluster.start_nodes()

        print("Failover is paused, and all of our programs are dead.")
        eventually(lambda: cluster.ctl("pause"))
        eventually(lambda: [site for site in sites if site.guard.is_armed()], equals=[])
        assert eventually(lambda: cluster.findings()["UNARMED"])["hint"] == "clusterctl resume"
        cluster.lab.burn([*cluster.nodes.values(), *(site.feed for site in sites)])
        write(LONGER_THAN_A_LEASE_S)
        cluster.lab.burn([site.guard for site in sites])
        write()
    assert not beijing.guard.has_killed() and not shanghai.guard.has_killed()
    assert ledger.lost(beijing) == []


@pytest.mark.seconds(70)
def test_a_host_that_hears_nobody_stops_until_root_vouches(sites, beijing, shanghai, cluster,
                                                           ledger):
    sites.start(BO, nodes=THREE_NODES, mode="auto")
    bo = ledger.client(BO)
    bo.appends(at=shanghai)
    cluster.nodes["wit1"].kill()
    beijing.burn()
    eventually(shanghai.guard.has_killed)
    assert not bo.logs_in(shanghai)
    assert "no lease" in shanghai.guard.ctl("check", code=1)
    assert "mailguard serve 2h" in eventually(lambda: cluster.findings()["MQ-GUARD-FENCED"])["hint"]

    shanghai.guard.ctl("serve 2h")
    eventually(lambda: bo.appends(at=shanghai))
    assert eventually(lambda: cluster.findings()["MQ-GUARD-FORCED"])["severity"] == "red"
    shanghai.guard.ctl("serve 0s")
    eventually(lambda: not bo.logs_in(shanghai))
    cluster.nodes["wit1"].start()
    eventually(lambda: ledger.lost(shanghai), equals=[])
