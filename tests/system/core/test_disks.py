"""No disk stops a shard: threads hang, pages are damaged, and disks are full.

Each simulated thread of a leader's node stops for ever, and writes go on within three election
timeouts. The databases of real nodes are overwritten, zeroed, mixed up, bit-flipped and cut, 200
times at the full size. A node with a full disk refuses writes, says why, and hands over.
`verify --deep` names a replica in which one byte of a record has changed.
"""

import itertools
import re
import shutil
import time

import pytest

from lib.lab import run
from lib.load import Load
from lib.members import EXIT_REFUSED, SMALL_LOGS, THREE_SITES
from lib.wait import eventually

SMALL_RESERVE = {**SMALL_LOGS, "storage.reserve_bytes": "16MB"}


@pytest.mark.seconds(25, full=70)
def test_a_hanging_thread_stops_no_shard(sim, full):
    sim.first = 0 if full else sim.first % 6 * 12
    sim.many("--hang", "--seconds", 15, "--count", 72 if full else 12)


@pytest.mark.sanitized()
@pytest.mark.seconds(60, full=1200)
def test_a_damaged_database_costs_at_most_one_restart(members, cluster, lab, full, seed):
    def is_repaired():
        if not node.is_running():  # as systemd would
            exits.append(node.wait())
            node.start()
        return cluster.ctl("verify --deep --timeout 60s") and members.is_whole()

    nodes = members.start(THREE_SITES, {"raft.checkpoint_interval": "500ms"})
    Load(cluster, "writer", "--user anna --fill 20000").finishes()
    for n in range(seed % 100000, seed % 100000 + (200 if full else 8)):
        node, exits = nodes[n % 3], []
        members.does(f"dict set prefs seed{n} {n} --user anna --timeout 30s")
        node.stop()
        files = sorted(node.dir.glob("data/shards/**/data.mdb"))
        file = files[n // 3 % len(files)]
        print(f"seed {n}, {file}:", run(lab.build / "rot", n, file).stdout, end="")
        node.start()
        Load(cluster, "writer", f"--user anna --fill 300 --name w{n}").finishes()
        eventually(is_repaired, seconds=150)
        assert value(cluster, f"seed{n}") == str(n)
        assert len(exits) <= 1


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(40)
def test_writes_are_refused_while_all_disks_are_full(members, cluster, lab):
    def refused_key():  # a write succeeds until the node has noticed, so each try has its own key
        key = f"full{next(tries)}"
        said = cluster.screen(f"dict set prefs {key} two --user anna --timeout 15s", EXIT_REFUSED)
        assert re.search("NO_SPACE|no space", said), said
        return key

    disk, tries = lab.dir / "disk", itertools.count()
    mount_ext4(lab, disk, "900M")
    cluster.dir = disk / "cluster"
    nodes = members.start(THREE_SITES, SMALL_RESERVE)
    members.does("dict set prefs before one --user anna")

    # Below the reserve, a write is refused with the reason, and leaves nothing. Reads go on.
    run("dd", "if=/dev/zero", f"of={disk}/ballast", "bs=1M",
        f"count={(shutil.disk_usage(disk).free >> 20) - 100}")
    key = eventually(refused_key)
    assert value(cluster, "before") == "one"
    assert f"NOT_FOUND: entry {key} " in cluster.screen(f"dict get prefs {key} --user anna")
    eventually(lambda: re.match("RED .*DISK_LOW.*no user can fail over", cluster.screen("status")))
    (disk / "ballast").unlink()
    members.does("dict set prefs after three --user anna")
    assert value(cluster, "after") == "three"

    # The disk is full to the last byte, while writes are under way.
    ledger = Load(cluster, "ledger",
                  "--users anna,bo --seconds 3600 --rate 800 --workers 48 --links 6")
    ledger.goes_on(2000)
    ballast = fill(disk)
    time.sleep(5)  # the fault lasts so long
    eventually(lambda: value(cluster, "before"), equals="one")
    assert all(node.is_running() for node in nodes)
    ballast.unlink()
    eventually(members.is_whole)
    ledger.goes_on(2000)
    ledger.holds()
    cluster.ctl("verify --deep --timeout 60s")


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(60, full=120)
def test_a_leader_with_a_full_disk_hands_over(members, cluster, lab, full):
    members.create(THREE_SITES, SMALL_RESERVE)
    for node in cluster.nodes.values():
        mount_ext4(lab, node.dir / "data", "500M")
    nodes = members.start_nodes()
    ledger = Load(cluster, "ledger",
                  "--users anna --seconds 3600 --rate 300 --workers 32 --links 6")
    ledger.goes_on(1)
    for node in nodes if full else [members.leader()]:
        if members.leader() is not node:
            cluster.ctl(f"shard lead mail --to {node.name} --confirm mail --reason test", code=None)
        ballast = fill(node.dir / "data")
        members.leader(but=node)
        members.writes()
        assert node.is_running()
        ballast.unlink()
        eventually(members.is_whole, seconds=150)
    ledger.holds()
    cluster.ctl("verify --deep --timeout 60s")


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


def value(cluster, key):
    return cluster.ctl(f"dict get prefs {key} --user anna --timeout 30s").stdout.strip()


def mount_ext4(lab, path, size):
    image = lab.dir / f"{len(lab.cleanups)}.image"
    path.mkdir(exist_ok=True)
    run("mkfs.ext4", "-q", "-m", "0", "-F", image, size)
    run("mount", "-o", "loop", image, path)
    lab.cleanups += [lambda: run("umount", "-l", path), image.unlink]
    (path / "lost+found").rmdir()


def fill(disk):
    """Fills the disk to the last byte, and returns the file that does so."""
    done = run("dd", "if=/dev/zero", f"of={disk}/ballast", "bs=1M", code=1)
    assert "No space left" in done.stderr
    return disk / "ballast"
