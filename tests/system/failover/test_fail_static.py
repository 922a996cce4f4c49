"""Mail goes on while nodes, links and our own programs fail, unless it could be served twice."""
import contextlib
import time

import pytest

from lib.cluster import STANDBY, THREE_NODES, printed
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
            cluster.wait_until_whole()  # a program that stops does not wait for an election
            assert program.stop() == 0
            assert not beijing.guard.is_armed()
            program.start()
            eventually(lambda: sites.stage() == "armed" and beijing.guard.is_armed())

        print("All nodes are dead, and a feed crashes.")
        eventually(lambda: not any(site.feed.events("lease.stage")[-1].count("arming")
                                   for site in sites))
        cluster.lab.kill(cluster.nodes.values())
        beijing.feed.crash()
        beijing.feed.start()
        write(LONGER_THAN_A_LEASE_S)
        cluster.start_nodes()

        print("Failover is paused, and all of our programs are dead.")
        eventually(lambda: cluster.ctl("pause"))
        eventually(lambda: [site for site in sites if site.guard.is_armed()], equals=[])
        assert eventually(lambda: cluster.findings()["UNARMED"])["hint"] == "clusterctl resume"
        cluster.lab.kill([*cluster.nodes.values(), *(site.feed for site in sites)])
        write(LONGER_THAN_A_LEASE_S)
        cluster.lab.kill([site.guard for site in sites])
        write()
    assert not beijing.guard.has_killed() and not shanghai.guard.has_killed()
    assert ledger.lost(beijing) == []


@pytest.mark.container
@pytest.mark.seconds(450)
def test_an_upgrade_of_each_package_ends_no_session(machines, ledger):
    machines.start(ANNA, BO)
    eventually(lambda: ledger.client(ANNA).logs_in(machines.beijing))
    eventually(lambda: ledger.client(BO).logs_in(machines.shanghai))
    with sessions(machines, ledger) as write:
        for machine in machines.all:
            pids = "systemctl show -p MainPID mailfeed mailguard mailquorumd | grep '=[1-9]'"
            before = machine.sh(pids).stdout.split()
            machine.sh("dpkg -i /srv/*.deb; systemctl restart mailquorumd")
            assert not set(before) & set(machine.sh(pids).stdout.split())
            write(LONGER_THAN_A_LEASE_S)
            machines.wait_until_armed()
    assert [machines.home_of(user) for user in (ANNA, BO)] == ["beijing", "shanghai"]
    assert ledger.lost(machines.beijing) == []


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
    eventually(lambda: "mailguard serve 2h" in cluster.screen("status"))

    shanghai.guard.ctl("serve 2h")
    eventually(lambda: bo.appends(at=shanghai))
    assert eventually(lambda: cluster.findings()["MQ-GUARD-FORCED"])["severity"] == "red"
    shanghai.guard.ctl("serve 0s")
    eventually(lambda: not bo.logs_in(shanghai))
    cluster.nodes["wit1"].start()
    eventually(lambda: ledger.lost(shanghai), equals=[])


@pytest.mark.seconds(120, full=900)
def test_a_link_that_flaps_moves_the_users_once_at_most(sites, beijing, shanghai, cluster, link,
                                                        ledger, full):
    sites.start(ANNA, BO, delay_ms=15, nodes=THREE_NODES, mode="auto")
    anna, bo, random = ledger.client(ANNA), ledger.client(BO), cluster.lab.random
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)
    until = time.monotonic() + (600 if full else 20)
    with bo.imap(shanghai) as imap:
        while time.monotonic() < until:
            for routes in ("bj1>*", "*>bj1", "mail-beijing>*", "*>mail-beijing"):
                link.silence(routes)
            time.sleep(random.uniform(1, 30 if full else 8))
            bo.appends_in(imap)
            link.cut("*b*")
            link.heal()
            time.sleep(random.uniform(1, 10 if full else 3))
    moves = cluster.screen("events --node sh1").count("has surely ended")
    print(f"{moves} moves")
    assert moves in ((1,) if full else (0, 1)) and not shanghai.guard.has_killed()
    assert cluster.home_of(BO) == "shanghai"
    eventually(lambda: anna.appends(at=beijing))
    eventually(lambda: ledger.lost(beijing), equals=[])


def go_home(cluster, ledger, *sites):
    """The sites have their users again, with all mail, and fail over by themselves again."""
    for site in sites:
        eventually(lambda: site.feed.name in cluster.screen("feed list"))
    eventually(lambda: ledger.lost(sites[0]), equals=[], seconds=200)
    for site in sites:
        cluster.change(f"failback {site.name}", confirm=site.name)
    assert [cluster.home_of(user) for user in (ANNA, BO)] == ["beijing", "shanghai"]
    for user in (ANNA, BO):
        eventually(lambda: ledger.client(user).appends(at=sites[0]))
    eventually(lambda: ledger.lost(sites[0]), equals=[])
    assert ledger.doubled(sites[0]) == ledger.reused_numbers() == []
    eventually(lambda: [pair["stage"] for pair in cluster.ask("explain")["pairs"]],
               equals=["armed"])


def have_mail(sites, ledger):
    for user in (ANNA, BO):
        ledger.client(user).appends(at=sites.home_of(user))
        ledger.client(user).reads(at=sites.home_of(user))
    sites.wait_until_equal(ANNA, BO)
    eventually(sites.cluster.says_all_mail_is_twice)


@pytest.mark.seconds(180)
def test_a_lost_quorum_ends_with_a_failback(sites, beijing, shanghai, cluster, ledger):
    sites.start(ANNA, BO, delay_ms=15, nodes=THREE_NODES, mode="auto")
    have_mail(sites, ledger)
    beijing.feed.freeze()
    ledger.client(ANNA).appends(at=beijing)  # only Beijing has this one
    cluster.nodes["wit1"].kill()
    beijing.burn()
    eventually(shanghai.guard.has_killed)

    recover = "recover --confirm mail-test --reason fire"
    screen = eventually(lambda: cluster.nodes["sh1"].ctl(recover)).stdout
    cluster.bind(screen)
    for line in printed(screen, "failover"):
        cluster.change(line, confirm="beijing")
    for user in (ANNA, BO):
        eventually(lambda: ledger.client(user).appends(at=shanghai))

    for line in printed(screen, "member add"):
        cluster.add_again(line)
    for program in (beijing.guard, beijing.dovecot, beijing.feed):
        program.start()
    go_home(cluster, ledger, beijing)


@pytest.mark.seconds(220)
def test_the_third_site_serves_all_and_gives_them_back(sites, beijing, shanghai, cluster, ledger):
    singapore = sites.add_singapore()
    sites.start(ANNA, BO, delay_ms=15, nodes=THREE_NODES | STANDBY, paired=False, mode="auto")
    sites.pair()
    have_mail(sites, ledger)  # else a probe message may leave the only INBOX at the wrong site
    sites.set_mode("auto")
    cluster.nodes["wit1"].kill()
    for site in (beijing, shanghai):
        site.burn()

    recover = "recover --confirm mail-test --reason fire"
    screen = eventually(lambda: cluster.nodes["sg1"].ctl(recover)).stdout
    cluster.bind(screen)
    for line in printed(screen, "failover"):
        cluster.change(line, confirm=line.split()[1])
    for user in (ANNA, BO):
        eventually(lambda: ledger.client(user).appends(at=singapore))
    assert ledger.lost(singapore) == [] and not singapore.guard.has_killed()

    for line in printed(screen, "member add"):
        cluster.add_again(line)
    for site in (beijing, shanghai):
        for program in (site.guard, site.dovecot, site.feed):
            program.start()
    go_home(cluster, ledger, beijing, shanghai)
