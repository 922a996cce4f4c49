"""A mail host fails while the cluster is well. Users move only where that helps."""
import contextlib
import os
import signal
import time

import pytest

from lib import routing
from lib.cluster import THREE_NODES
from lib.front_end import serving
from lib.lab import run
from lib.ldap import ldap, start_slapds
from lib.routing import PROBE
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
    eventually(lambda: "BLOCKS shanghai is silent or sick" in cluster.screen("explain"))

    shanghai.guard.start_dovecot()
    eventually(lambda: anna.appends(at=shanghai))
    advice = eventually(lambda: cluster.findings()["MQ-HOME-WAITS"])
    assert "max_lag" in advice["text"] and f"failover --user {CARL}" in advice["hint"]
    eventually(lambda: f"failover --user {CARL}" in cluster.screen("status"))
    eventually(sites.stage, equals="unarmed")
    tries = len(shanghai.feed.events("home.not_taken"))
    eventually(lambda: len(shanghai.feed.events("home.not_taken")) > tries + 1)
    assert not carl.logs_in(shanghai)
    cluster.change(f"failover --user {CARL} --old-host-is-off dead", confirm=CARL)
    eventually(lambda: ledger.lost(shanghai), equals=[(CARL, *behind)])

    link.heal()
    beijing.guard.start_dovecot()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)


@pytest.mark.seconds(200)
def test_users_leave_a_host_without_ldap_only_if_the_other_one_has_it(sites, beijing, shanghai,
                                                                      cluster, ledger):
    beijing.dovecot.passdb = shanghai.dovecot.passdb = ldap
    of_beijing, of_shanghai = start_slapds(cluster.lab, (ANNA, PROBE))
    sites.start(ANNA, PROBE, nodes=THREE_NODES, mode="auto", feed=routing.with_probes(cluster.lab))
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)

    cluster.lab.kill([of_beijing, of_shanghai])
    eventually(lambda: conditions(cluster)["loss"], seconds=120)
    assert not conditions(cluster)["survivor"] and sites.stage() == "armed"
    assert "logins fail there" in cluster.answer("status")["summary"]

    of_shanghai.start()
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai", seconds=120)
    eventually(lambda: ledger.lost(shanghai), equals=[])
    eventually(lambda: [serving(site)[0] for site in sites], equals=[503, 200])
    eventually(lambda: cluster.findings()["MQ-PROBE-DOVECOT"]["severity"], equals="yellow")


def hangs(site):
    for pid in site.guard.cgroup.processes():
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGSTOP)
    return "does not greet"


def fills_disk(site):
    run("sh", "-c", 'cat /dev/zero >>"$0"', site.dovecot.homes / "ballast", code=1)
    return "no mail can be delivered"


@pytest.mark.seconds(130)
@pytest.mark.parametrize("fault", [hangs, fills_disk])
def test_users_leave_a_broken_host(sites, beijing, shanghai, cluster, ledger, fault):
    lab, homes = cluster.lab, beijing.dovecot.homes
    run("mount", "-t", "tmpfs", "-o", "size=64m", "mail", homes)
    lab.cleanups.append(lambda: run("umount", "--lazy", homes))
    beijing.dovecot.make_directory(homes)
    sites.start(ANNA, PROBE, nodes=THREE_NODES, mode="auto",
                feed=routing.with_probes(lab) | {"copy.disk_reserve": "1MB"})
    ledger.client(ANNA).appends(at=beijing)
    sites.wait_until_read_back(ANNA)

    # The fault is repeated, because a probe under way may start a process, or free some room.
    eventually(lambda: fault(beijing) in cluster.findings()["MQ-PROBE-DOVECOT"]["text"])
    eventually(lambda: cluster.home_of(ANNA), equals="shanghai", seconds=120)
    eventually(lambda: ledger.client(ANNA).appends(at=shanghai))
    assert ledger.lost(shanghai) == []
