"""A data centre and the witness burn. The operator runs only the commands that the tool prints."""
import json
import shutil
import time
from datetime import datetime

import pytest

from lib.cluster import EXIT_NO_QUORUM, EXIT_RED, EXIT_YELLOW, FIVE_NODES, THREE_NODES, printed
from lib.lab import Process
from lib.repairs import assert_a_clean_end, between_probes, listing, mail_keeps_coming
from lib.wait import eventually


def red_findings(node):
    messages = json.loads(node.ctl("-o json status", code=None).stdout)["messages"]
    return {message["id"] for message in messages if message["severity"] == "red"}


@pytest.mark.parametrize("burns",
                         ["beijing", pytest.param("shanghai", marks=pytest.mark.full_only)])
@pytest.mark.seconds(90, full=150)
def test_the_survivor_serves_all_users_and_the_old_majority_changes_nothing(sites, cluster, ledger,
                                                                            lab, full, burns):
    lost, left = sorted(sites, key=lambda site: site.name != burns)
    anna, li = (ledger.client(f"{name}@{site.name}.test")
                for name, site in (("anna", lost), ("li", left)))
    sites.start(anna.user, li.user, delay_ms=15,
                feed={"feed.lease_ttl": "2s"})
    survivor, witness = cluster.nodes_at(left.name)[0], cluster.nodes["wit1"]
    anna.gets_mail_by_lmtp(at=lost, count=200 if full else 20)
    li.gets_mail_by_lmtp(at=left, count=20)
    sites.wait_until_equal(anna.user, li.user)
    eventually(lambda: [row["messages"] for row in cluster.ask(f"home show {anna.user}")["stores"]],
               equals=[len(anna.accepted)] * 2)
    eventually(cluster.says_all_mail_is_twice)  # before that, the plan can name no time
    assert "has a quorum" in survivor.ctl("recover --plan", code=None).stdout

    # Five messages are recorded and not copied. Of the later ones the record may know nothing.
    left.feed.freeze()
    accepted_at = {id: time.time() for id in anna.gets_mail_by_lmtp(at=lost, count=5)}
    eventually(lambda: " 5 messages" in cluster.screen(f"report lost-site {lost.name}"))
    eventually(lambda: survivor.ctl(f"report lost-site {lost.name} --local -o csv", code=None)
               .stdout.count("\nmessage,"), equals=5)
    with mail_keeps_coming(li, at=left):
        for _ in range(10):
            accepted_at[anna.gets_mail_by_lmtp(at=lost)[0]] = time.time()
        lab.burn([witness])
        lost.burn()
        left.feed.crash()
        left.feed.start()

        eventually(lambda: "clusterctl recover" in cluster.details(EXIT_NO_QUORUM))
        plan = survivor.ask("recover --plan")
        named = survivor.ctl(f"report lost-site {lost.name} --local -o csv", code=None).stdout
        screen = survivor.ctl(f"recover --apply {plan['hash']} --reason fire").stdout
        for line in printed(screen, "failover"):
            cluster.change(line, confirm=lost.name)
        eventually(lambda: cluster.home_of(anna.user), equals=left.name)

    (store,) = plan["stores"]
    missing = anna.accepted - set(anna.reads(at=left))
    until = datetime.fromisoformat(store["complete_until"]).timestamp()
    assert missing and missing <= set(accepted_at)
    assert li.accepted == set(li.reads(at=left))
    anna.gets_mail_by_lmtp(at=left, count=3)
    assert left.dovecot.number(anna.user, "uidnext") > 1_000_000

    # The old majority returns unchanged, and its Anna deletes all that she has.
    before = left.dovecot.contents(anna.user)
    witness.start()
    lost.come_back()
    guids = dict(between_probes(lambda: listing(lost, anna.user, "hdr.subject guid")))
    assert [id for id in missing if guids[id] not in named and accepted_at[id] < until] == []
    assert store["messages_only_there"] == named.count("\nmessage,") >= 5
    gone = set(between_probes(lambda: anna.reads(at=lost))) - missing
    lost.dovecot.adm(f"expunge -u {anna.user} mailbox INBOX uid 1:{len(gone)}")
    old = cluster.nodes_at(lost.name)[0]
    for node, finding in ((survivor, "OLD_CLUSTER"), (old, "SUPERSEDED")):
        eventually(lambda: finding in red_findings(node))
    eventually(lambda: left.feed.events("gate.other_cluster"))
    assert between_probes(lambda: left.dovecot.contents(anna.user)) == before

    # The sites come back.
    cluster.bind(screen)
    for line in printed(screen, "member add"):
        cluster.add_again(line)
    for line in printed(screen, "repair"):
        eventually(lambda: cluster.ask(f"{line} --plan")["messages"])
        cluster.change(line, confirm=lost.name)
    assert_a_clean_end(sites, anna.user)
    assert ledger.lost(left) == ledger.doubled(left) == ledger.reused_numbers() == []
    cluster.wait_until_whole()


@pytest.mark.seconds(45)
def test_slow_commands_say_soon_that_the_quorum_is_lost(cluster, lab):
    cluster.start(THREE_NODES)
    cluster.nodes["sh1"].freeze()  # one missed round of questions is no reason to end
    command = cluster.background("copy status --node sh1")
    time.sleep(4)
    cluster.nodes["sh1"].thaw()
    assert command.wait() in (0, EXIT_YELLOW)

    lab.burn([cluster.nodes["bj1"], cluster.nodes["wit1"]])
    eventually(lambda: cluster.ctl("status", EXIT_NO_QUORUM))
    assert "--timeout 10s" in cluster.nodes["sh1"].ctl("recover --plan --timeout 3s", None).stderr
    lines = "copy status", "report lost-site beijing", "failover a --to b --plan"
    for command in [cluster.background(line) for line in lines]:
        assert command.wait() == EXIT_RED  # long before its own limit of ten minutes


def recover(cluster, node):
    screen = eventually(lambda: node.ctl("recover --confirm mail-test --reason fire")).stdout
    cluster.bind(screen)
    return screen


@pytest.mark.seconds(45)
def test_a_second_survivor_makes_no_second_cluster_and_the_first_never_begins_again(cluster, lab):
    cluster.start(FIVE_NODES)
    bj1, bj2, sh1, sh2, wit1 = cluster.nodes.values()
    cluster.ctl("user assign anna mail-beijing")
    cluster.ctl("dict set prefs key value --user anna")
    eventually(lambda: "\nvalue\n" in sh1.ctl("dict get prefs key --user anna --local").stdout)
    lab.burn([bj1, bj2, wit1])
    shutil.rmtree(bj1.dir / "data")
    bj1.start()  # an empty node is no obstacle
    screen = recover(cluster, sh1)
    eventually(lambda: "runs already" in sh2.ctl("recover --plan", code=None).stdout)

    for line in printed(screen, "member add (?:sh2|wit1)"):
        cluster.add_again(line)
    sh1.kill()
    shutil.rmtree(sh1.dir / "data")
    sh1.start()
    hint = eventually(lambda: cluster.findings().get("DISK_EMPTY"))["hint"]
    eventually(lambda: cluster.ctl(hint.removeprefix("clusterctl ")))
    eventually(lambda: "\nvalue\n" in sh1.ctl("dict get prefs key --user anna --local").stdout)


@pytest.mark.seconds(100)
def test_recover_and_its_node_are_killed_at_each_step_and_lose_nothing(cluster, lab):
    cluster.start(THREE_NODES)
    bj1, sh1, wit1 = cluster.nodes.values()
    cluster.ctl("user assign anna mail-beijing")
    cluster.ctl("dict set prefs key value --user anna")
    eventually(lambda: "\nvalue\n" in sh1.ctl("dict get prefs key --user anna --local").stdout)
    lab.burn([bj1, wit1])
    bootstrap = sh1.dir / "bootstrap.pb"
    old, command = bootstrap.read_bytes(), Process(lab, "recover")
    clusterctl = lab.build / "bin/clusterctl", "--config", sh1.dir / "mailquorumd.conf"

    # The only node misses a round of questions: before its greeting, and on an open connection.
    eventually(lambda: sh1.ctl("recover --plan"))
    for seconds in (0, 1):
        command.spawn(*clusterctl, "recover", "--plan")
        time.sleep(seconds)
        sh1.freeze()
        time.sleep(4)
        sh1.thaw()
        assert command.wait() == 0

    def kill_when(has_come):
        eventually(lambda: sh1.ctl("recover --plan"))
        command.spawn(*clusterctl, *"recover --confirm mail-test --reason fire".split())
        while command.is_running() and not has_come() and bootstrap.read_bytes() == old:
            pass
        assert sh1.is_running()
        assert command.is_running() or command.wait() == 0
        lab.kill([command, sh1])
        sh1.start()

    for pattern in ("recover.mqsnap?*", "recover.mqsnap", "*.seed", "bootstrap.pb.part", "none"):
        before = set(sh1.dir.glob(pattern))
        if bootstrap.read_bytes() == old:
            kill_when(lambda: set(sh1.dir.glob(pattern)) - before)
            print(f"killed at {pattern}:", sorted(file.name for file in sh1.dir.iterdir()))
    eventually(lambda: sh1.ctl("dict get prefs key --user anna").stdout, equals="value\n")


@pytest.mark.seconds(60)
def test_mail_comes_home_from_a_move_that_the_survivor_never_saw(sites, beijing, shanghai, cluster,
                                                                 ledger, lab):
    li = ledger.client("li@shanghai.test")
    sites.start(li.user, nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    li.gets_mail_by_lmtp(at=shanghai, count=5)
    sites.wait_until_equal(li.user)
    eventually(cluster.says_all_mail_is_twice)
    shanghai.burn()
    cluster.change("failover shanghai --to beijing --old-host-is-off cut --no-wait", "shanghai")
    eventually(lambda: cluster.home_of(li.user), equals="beijing")
    li.gets_mail_by_lmtp(at=beijing, count=3)
    lab.burn([cluster.nodes["wit1"]])
    beijing.burn()

    shanghai.come_back()
    screen = recover(cluster, cluster.nodes["sh1"])
    li.gets_mail_by_lmtp(at=shanghai, count=4)
    for line in printed(screen, "member add"):
        cluster.add_again(line)
    beijing.dovecot.start()
    beijing.feed.start()
    eventually(lambda: cluster.ask("repair beijing --plan")["messages"] >= 3)
    cluster.change("repair beijing", confirm="beijing")
    assert_a_clean_end(sites, li.user)
    assert ledger.lost(shanghai) == ledger.reused_numbers() == []
