"""Under load a node that lost its data catches up, and no admin command slows the clients.

The node needs at most two snapshots, and every answer to the client is true. Then clients run with
and without every command of clusterctl that asks a cluster. At the full size, 99 of 100 reads and
writes take at most three times as long with the commands.

The full size has some 400 MB of data. The small size has a twentieth, and runs each command once.
"""
import itertools
import re
import shutil
import time
from statistics import median

import pytest

from lib.cluster import EXIT_YELLOW
from lib.lab import run
from lib.load import Load, run_client
from lib.members import EXIT_REFUSED, THREE_SITES
from lib.wait import eventually

ROUNDS, ROUND_SECONDS = 5, 12
NOT_TRIED = r"init|serve|recover|join.*|help.*|completion .*|cert .*|snapshot (inspect|restore)"
COMMANDS = """\
status
members
shards
lag
explain mail
events
verify
verify --deep
shard lead mail --to {follower} --confirm mail --reason proof
entry skip mail 7 --plan
member add sz2 --site shenzhen --address 127.0.0.1:9 --ca {ca} --plan
member replace {follower} --plan
member promote {follower} --plan
member move {follower} --address 127.0.0.1:9 --plan
member remove {follower} --plan
member abort
member watch
drain {follower}
undrain {follower}
site suspend shenzhen --plan
site resume shenzhen
shard add more --site beijing --plan
shard set mail --site shanghai --plan
shard remove mail --plan
user list
user remove anna --plan
user move nobody mail
user rename nobody somebody
home list
home show anna
switchover anna --to gone --plan
failover anna --to gone --plan
failback gone --plan
drill anna --plan
copy pair --plan
copy off --plan
copy status
copy seed gone --plan
repair anna --plan
undelete anna --since 1h --plan
held list
held release anna --plan
user assign carl mail
user show anna
mailbox list bench00
mailbox show bench00 box0000 --messages
mailbox changes bench00 box0000
mailbox touch bench00
feed list
feed show
store list
store forget gone --plan
report lost-site beijing
queue list
queue show mx1 4jYkWb5N1Bz1Sx42
queue assign mx1 mail
queue forget mx1 mx1 --confirm mx1 --reason proof
queue takeover mx1 --plan
trace 4jYkWb5N1Bz1Sx42
emergency on --for 1h
emergency off
dict get filled 00000000000000000000000000000007 --user anna
dict set prefs colour blue --user anna
dict set prefs number 7 --user anna
dict inc prefs number 1 --user anna
dict unset prefs colour --user anna
pause
resume
op list
config get
config set limits.client_requests_max 4096 --confirm limits.client_requests_max --reason proof
doctor
metrics
incident list
incident show
incident close
snapshot save {snapshot}
""".splitlines()


@pytest.mark.sanitized()
@pytest.mark.seconds(60, full=300)
def test_a_busy_cluster_recovers_and_answers_every_command(members, cluster, lab, full):
    assert [words for words in known_commands(lab) if not re.fullmatch(NOT_TRIED, words)
            and not any(f"{line} ".startswith(f"{words} ") for line in COMMANDS)] == []

    bj1, _, _ = members.start(THREE_SITES, {"raft.log_retain": "1MB",
                                            "raft.checkpoint_interval": "1s"})
    for n in range(16):
        members.does(f"user assign bench{n:02} mail")
    rows = 1000000 if full else 50000
    Load(cluster, "writer", f"--user anna --name filled --fill {rows}").finishes()
    # This program fails when the leader changes, which it may on a busy machine.
    eventually(lambda: run_client(cluster, "bench_load", bj1,
                                  "--op report --clients 64 --seconds 5"))

    a_node_without_its_shards_catches_up(members, cluster, full)
    if full:
        commands_slow_no_client(members, cluster)
    else:
        for line in COMMANDS:
            is_answered(members, line)


def a_node_without_its_shards_catches_up(members, cluster, full):
    def snapshots():
        return sum(node.log().count("event=snapshot.serving shard=1 ")
                   for node in cluster.nodes.values())

    def installs():
        return victim.log().count("event=shard.installed shard=1 ")

    victim, seconds = follower(members), 60 if full else 3600
    ledger = Load(cluster, "ledger",
                  f"--users anna --seconds {seconds} --rate 1000 --workers 64 --links 6")
    # While the snapshot travels, this writes more log than the cluster keeps.
    big = Load(cluster, "writer",
               f"--user anna --name big --value 4000 --rate 300 --seconds {seconds}")
    big.goes_on(600)
    victim.kill()
    shutil.rmtree(victim.dir / "data/shards")
    earlier, began = snapshots(), time.monotonic()  # a slow follower has needed the earlier ones
    installed = installs()
    victim.start()
    # For up to a second the others show what the node said before the kill. And until it has opened
    # the shard, it forwards even a local read. So only its log shows that the repair has happened.
    eventually(lambda: installs() > installed, seconds=50)
    eventually(lambda: members.is_whole() and cluster.ctl("lag --max 1s"), seconds=50)
    took, needed = time.monotonic() - began, snapshots() - earlier
    assert ledger.is_running(), "The load has ended before the node has caught up."
    assert 1 <= needed <= 2

    for load in (big, ledger):
        load.finishes() if full else load.holds()
    rate = ledger.number(r"^acknowledged +\d+ +(\d+)/s")
    print(f"Under {rate:.0f} writes a second, {victim.name} has caught up after {took:.1f} s "
          f"and {needed} snapshots.")


def commands_slow_no_client(members, cluster):
    def p99_ms(name, meanwhile):
        clients = [Load(cluster, "writer", f"--user anna --rate 200 --seconds {ROUND_SECONDS} {x}")
                   for x in (f"--name {name}", "--name filled --read")]
        while meanwhile and any(client.is_running() for client in clients):
            tried.append(next(meanwhile))
            is_answered(members, tried[-1])
        for client in clients:
            client.finishes()
            print(name, client.log(), end="")
        return [client.number(r"p99_ms=([\d.]+)") for client in clients]

    # clusterctl runs on another machine. Here it gets only the processor time that is left.
    cluster.wrapper = ("chrt", "--idle", "0")
    commands, tried = itertools.cycle(COMMANDS), []
    rounds = [p99_ms("quiet", None) + p99_ms("busy", commands) for _ in range(ROUNDS)]
    writes, reads, busy_writes, busy_reads = map(median, zip(*rounds))
    print(f"With {len(COMMANDS)} commands in a loop, the p99 is {busy_writes / writes:.1f} "
          f"(writes) and {busy_reads / reads:.1f} (reads) times that without them "
          f"({writes} and {reads} ms), by the medians of {ROUNDS} rounds.")
    assert set(tried) == set(COMMANDS)
    assert busy_writes <= 3 * writes and busy_reads <= 3 * reads


def follower(members):
    leader = members.leader()
    return next(node for node in members.cluster.nodes.values() if node is not leader)


def is_answered(members, line):
    """A refusal is an answer, too."""
    cluster, snapshot = members.cluster, members.lab.dir / "snapshot"
    line = line.format(follower=follower(members).name, ca=cluster.dir / "ca", snapshot=snapshot)
    done = cluster.ctl(f"{line} --timeout 60s", code=None)
    assert done.returncode in (0, EXIT_YELLOW, EXIT_REFUSED), done
    snapshot.unlink(missing_ok=True)


def known_commands(lab):
    """Returns the words of each command, as clusterctl completes them."""
    def after(*words):
        lines = run(lab.build / "bin/clusterctl", "complete", *words, "").stdout.splitlines()
        return [line.split("\t")[0] for line in lines]

    commands = [f"{noun} {verb}".strip() for noun in after() for verb in after(noun) or [""]]
    assert "member add" in commands
    return commands
