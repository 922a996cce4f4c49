"""A mail host fails while the cluster is well. Users move only where that helps."""
import time

import pytest

from lib.cluster import THREE_NODES
from lib.wait import eventually

ANNA, CARL = "anna@beijing.test", "carl@beijing.test"
pytestmark = pytest.mark.root


def conditions(cluster):
    return {each["name"]: each["ok"] for each in cluster.ask("explain")["pairs"][0]["conditions"]}


@pytest.mark.seconds(130)
def test_users_leave_a_dead_dovecot_unless_their_copy_is_behind(sites, beijing, shanghai, cluster,
                                                                link, ledger):
    sites.start(ANNA, CARL, delay_ms=1, nodes=THREE_NODES, mode="auto")
    cluster.change("config set failover.max_lag 1s", confirm="failover.max_lag")
    anna, carl = ledger.client(ANNA), ledger.client(CARL)
    for client in (anna, carl):
        client.appends(at=beijing)
        sites.wait_until_read_back(client.user)
    link.cut("mail-beijing>*")
    behind = carl.appends(at=beijing)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=1)
    time.sleep(2)

    for site in sites:
        site.guard.cgroup.kill()
    eventually(lambda: conditions(cluster)["loss"])
    assert not conditions(cluster)["survivor"] and sites.stage() == "armed"
    assert "NOT MET shanghai is silent or sick" in cluster.screen("explain")

    shanghai.guard.start_dovecot()
    eventually(lambda: anna.appends(at=shanghai))
    advice = eventually(lambda: cluster.findings()["MQ-HOME-WAITS"])
    assert "max_lag" in advice["text"] and f"failover --user {CARL}" in advice["hint"]
    eventually(sites.stage, equals="unarmed")
    tries = len(shanghai.feed.events("home.not_taken"))
    eventually(lambda: len(shanghai.feed.events("home.not_taken")) > tries + 1)
    assert not carl.logs_in(shanghai)
    cluster.change(f"failover --user {CARL} --old-host-is-off dead", confirm=CARL)
    eventually(lambda: ledger.lost(shanghai), equals=[(CARL, *behind)])

    link.heal()
    beijing.guard.start_dovecot()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)
