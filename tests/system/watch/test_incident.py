"""A fire is one incident with true times. A person closes it, and a drill loses nothing."""
import re
import threading
import time

import pytest

from lib.console import start_sites, unix_time
from lib.dns import NameServer
from lib.front_end import FrontEnd
from lib.lab import run
from lib.wait import eventually

ANNA, BO = "anna@beijing.test", "bo@shanghai.test"
REFUSED = 20
pytestmark = pytest.mark.root


def newest(cluster):
    return cluster.ask("incident show")["incident"] or {"number": 0, "state": "over"}


@pytest.mark.seconds(240)
def test_a_fire_from_its_first_second_to_the_signature(sites, beijing, shanghai, cluster, ledger,
                                                       full):
    def refusals(name="--name 'Li Wei'"):
        done = cluster.ctl(f"incident close {number} {name} -o wide", code=REFUSED)
        return [line.split(": ")[1] for line in done.stdout.splitlines() if "PRECONDITION" in line]

    dns = NameServer(cluster)
    start_sites(sites, ANNA, BO, delay_ms=15)
    dns.tell_cluster()
    for key, value in {"failover.interval_min": "0s", "incident.steps_0": "Li: call; tell all",
                       "incident.steps_30m": "Wang: order a server"}.items():
        cluster.change(f"config set {key} '{value}'", confirm=key)
    anna = ledger.client(ANNA)
    anna.appends(at=beijing)
    sites.wait_until_read_back(ANNA)
    eventually(lambda: cluster.severity() in ("ok", "blue") and newest(cluster)["state"] == "over")
    number = newest(cluster)["number"] + 1

    print("Beijing burns with two messages that have no copy.")
    sites.link.cut("mail-beijing>mail-shanghai")
    anna.appends(at=beijing, count=2)
    eventually(lambda: cluster.copy_status("beijing")["messages_left"], equals=2)
    before_fire = time.time()
    beijing.burn()
    fire = time.time()
    eventually(lambda: anna.logs_in(shanghai))
    served = time.time()
    eventually(lambda: newest(cluster)["served"])
    cluster.change("config set raft.checkpoint_interval 4s", confirm="raft.checkpoint_interval")
    eventually(lambda: "raft.checkpoint_interval" in cluster.screen("incident show"))
    seen = newest(cluster)
    print(cluster.ctl("incident show").stdout)
    began, slack = unix_time(seen["began"]), 3 if full else 15
    print(f"It began {began - fire:+.1f} s, and served {unix_time(seen['served']) - served:+.1f} s "
          "against the times of this test.")
    assert before_fire - slack <= began <= fire + slack
    assert abs(unix_time(seen["served"]) - served) <= slack
    assert (seen["number"], seen["users"], seen["stores_away"]) == (number, 1, "beijing")
    assert seen["messages_only_there"] == 2 and unix_time(seen["reported_up_to"]) <= fire
    assert "still open" in cluster.screen("incident close --name Li", code=REFUSED)

    print("All nodes restart.")
    cluster.lab.kill(cluster.nodes.values())
    cluster.nodes["sh1"].start()
    eventually(lambda: "Li: call" in cluster.screen("incident show"))  # also without a quorum
    cluster.nodes["wit1"].start()
    eventually(lambda: [row for row in cluster.ask("incident show")["timeline"]
                        if row["id"] == "MQ-EVENT-START" and unix_time(row["time"]) > served])
    shown = cluster.ask("incident show")
    for key in "number", "state", "began", "cause", "users", "messages_only_there":
        assert shown["incident"][key] == seen[key]
    assert {"event", "decision", "command", "status"} == {row["kind"] for row in shown["timeline"]}
    assert [(step["owner"], step["due"]) for step in shown["steps"]] == [
        ("Li", True), (None, True), ("Wang", False)]

    print("Beijing is back.")
    sites.link.heal()
    beijing.come_back()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)
    eventually(lambda: newest(cluster)["state"], equals="over", seconds=200)
    over = newest(cluster)
    assert (over["number"], over["messages_only_there"]) == (number, 2)
    assert served < unix_time(over["over"]) < time.time()

    print("Each of the five checks alone refuses.")
    eventually(lambda: refusals(name=""), equals=["signature"])
    dns.start(without="txt-record=spf")
    eventually(refusals, equals=["dns"])
    dns.start()
    slow = shanghai.postfix.settings | {"smtpd_client_restrictions": "sleep 1",
                                        "smtpd_delay_reject": "no"}
    quick, shanghai.postfix.settings = shanghai.postfix.settings, slow
    shanghai.postfix.kill()
    shanghai.postfix.start()
    eventually(refusals, equals=["smtp"])
    shanghai.postfix.settings = quick
    shanghai.postfix.kill()
    shanghai.postfix.start()
    # Dovecot's own limit does not count logins that are under way, so a burst may pass it.
    address = shanghai.dovecot.address
    run("nft", "table ip few { chain input { type filter hook input priority 0; "
        f"ip saddr {address} ip daddr {address} tcp dport 143 ct state new "
        "ct count over 4 reject with tcp reset; }; }")
    eventually(lambda: sorted(refusals(name="")), equals=["logins", "signature"])
    run("nft", "delete table ip few")
    cluster.change("config set copy.delay_max 5s", confirm="copy.delay_max")
    sites.link.cut("mail-shanghai>mail-beijing")
    ledger.client(BO).appends(at=shanghai)
    eventually(lambda: "MAIL_ONCE" in cluster.findings())
    eventually(refusals, equals=["stores"])
    sites.link.heal()
    cluster.change("config set copy.delay_max default", confirm="copy.delay_max")
    sites.wait_until_read_back(BO)

    reports = cluster.lab.dir / "reports"  # the restarts of Postfix may have been incidents, too
    eventually(lambda: cluster.ctl(f"incident close {number} --name 'Li Wei' --out {reports}"))
    report = (reports / f"incident-{number}.txt").read_text()
    print(report)
    assert all(text in report for text in ("signed by Li Wei", "50 of 50", "at most 2 messages"))
    assert "closed already" in cluster.screen(f"incident close {number} --name Wang", code=REFUSED)
    assert "touch" not in report
    assert cluster.ask("incident list")["incidents"][-number]["state"] == "closed"


@pytest.mark.seconds(120, full=600)
def test_a_drill_loses_nothing(sites, beijing, shanghai, cluster, ledger, build, full):
    def mail_goes_on():
        while not done.wait(0.5):
            for client in clients[:5]:
                client.gets_mail(at=cluster.lab.random.choice([beijing, shanghai]))

    def home_of(user, *keys):
        return tuple(map(cluster.ask(f"home show {user}").get, keys))

    users = [f"u{n}@beijing.test" for n in range(50 if full else 2)]
    clients, done = [ledger.client(user) for user in users], threading.Event()
    start_sites(sites, *users, BO, build=build.release, mode="manual", delay_ms=15)
    door = FrontEnd(sites)
    for client in clients:
        client.appends(at=door)
    sites.wait_until_read_back(users[-1])
    for name in "beijing", BO:
        plan = eventually(lambda: cluster.ctl(f"drill {name} --plan -o wide")).stdout
    assert f"clusterctl switchover {BO} --to shanghai" in plan
    sender = threading.Thread(target=mail_goes_on)
    sender.start()
    try:
        print("A drill is killed half-way, and the operator follows its plan.")
        undo = re.search(r"half-way: clusterctl (.*)", cluster.ctl("drill beijing --plan").stdout)
        for there in ["next", "home"] if full else [cluster.lab.random.choice(["next", "home"])]:
            killed = cluster.background("drill beijing --confirm beijing --reason test")
            eventually(lambda: "shanghai" in home_of(users[0], there, "home"))
            killed.kill()
            cluster.change(undo[1], confirm="beijing")
            assert {home_of(user, "home", "next") for user in users} == {("beijing", None)}
        assert "none is known" in cluster.screen("doctor drill", code=10)

        began = time.monotonic()
        drill = cluster.ask("drill beijing --confirm beijing --reason test")["drill"]
        assert drill["away_seconds"] + drill["back_seconds"] <= time.monotonic() - began
        assert drill["goal_met"] and (drill["users"], drill["goal_seconds"]) == (len(users), 2700)
        print(cluster.ctl(f"drill {BO} --confirm {BO} --reason test").stdout)
    finally:
        done.set()
        sender.join()
    for user in *users, BO:
        assert home_of(user, "home", "next") == (sites.home_of(user).name, None)
        assert home_of(user, "generation")[0] >= 3
    eventually(lambda: ledger.lost(door), equals=[])
    assert ledger.doubled(door) == ledger.renumbered() == ledger.reused_numbers() == []
    cluster.ctl("doctor drill")

    print("A drill must not leave a user at another home.")
    cluster.change(f"switchover {users[0]}", confirm=users[0])
    for name in "beijing", users[0]:
        assert "failback" in cluster.screen(f"drill {name} --confirm {name} --reason x", REFUSED)

    print("Nor must it send users to a host that fails its probe.")
    shanghai.dovecot.kill()
    eventually(lambda: "not passed its probe" in cluster.screen(f"drill {users[1]} --plan"))
