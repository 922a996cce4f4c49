"""No disk stops a shard: threads hang, pages are damaged, and disks are full.

Each simulated thread of a leader's node stops for ever, and writes go on within three election
timeouts. The databases of real nodes are overwritten, zeroed, mixed up, bit-flipped and cut, 200
times at the full size. A node with a full disk refuses writes, says why, and hands over.
`verify --deep` names a replica in which one byte of a record has changed.
"""

import re

import pytest

from lib.wait import eventually


@pytest.mark.seconds(25, full=70)
def test_a_hanging_thread_stops_no_shard(sim, full):
    sim.first = 0 if full else sim.first % 6 * 12
    sim.many("--hang", "--seconds", 15, "--count", 72 if full else 12)


@pytest.mark.seconds(60, full=1200)
def test_a_damaged_database_costs_at_most_one_restart(run, build, full):
    run("rot.sh", MQ_BUILD_GCC=build.release, ROT_SEEDS=200 if full else 8)


@pytest.mark.root
@pytest.mark.seconds(40)
def test_writes_are_refused_while_all_disks_are_full(run):
    run("diskfull.sh")


@pytest.mark.root
@pytest.mark.seconds(60, full=120)
def test_a_leader_with_a_full_disk_hands_over(run):
    run("full_disks.sh")


@pytest.mark.seconds(25)
def test_verify_names_the_replica_with_a_changed_byte(cluster):
    def rows():
        return cluster.ask("verify --deep")["rows"]

    cluster.start()
    node, known = cluster.nodes["sh2"], "the-test-knows-this-record"
    eventually(lambda: cluster.ctl(f"dict set prefs known {known}"))
    files = list(node.dir.rglob("data.mdb"))
    eventually(lambda: any(known.encode() in file.read_bytes() for file in files))
    node.stop()
    for file in files:
        with file.open("r+b") as database:
            for match in re.finditer(known.encode(), database.read()):
                database.seek(match.start())
                database.write(b"X")
    node.start()
    wrong = eventually(lambda: [(row["node"], row["shard"]) for row in rows()
                                if row["index"] and not row["ok"]])
    assert wrong == [("sh2", "mail-beijing")]
