"""Backups are secret and cannot be changed. A node makes them alone, also when shards are dead."""
import json
import re
import shlex
import shutil
from pathlib import Path

import pytest

from lib.cluster import EXIT_RED, EXIT_YELLOW, THREE_NODES, Cluster, Node
from lib.lab import run, with_clock
from lib.wait import eventually

UNIT = Path(__file__).parents[3] / "packaging/systemd/mailquorumd-backup.service.in"
SECRET = "the-colour-of-anna-is-secret"
EXIT_REFUSED = 20
QUICK_CHECKPOINTS = {"raft.checkpoint_interval": "200ms"}
# Without Beijing, the first shard has one node of three, and the second has only the witness.
FRAGILE_SHARDS = """
[shard lame]
preference = beijing shanghai
members = bj1 bj2 sh2
[shard dead]
preference = beijing
members = bj1 bj2 wit1
"""


@pytest.mark.seconds(8)
def test_a_node_saves_a_secret_file_with_its_own_files(cluster, lab):
    cluster.start(THREE_NODES, QUICK_CHECKPOINTS)
    cluster.ctl(f"dict set prefs colour {SECRET}")
    backups = lab.dir / "backups"
    backups.mkdir()
    (backups / "notes.mqsnap").write_text("mine")
    for name in ("operator", "ca"):
        (cluster.dir / name).rename(lab.dir / name)

    # The timer keeps the last three files, and touches no other.
    files = [run_unit(cluster.nodes["sh1"], backups) for _ in range(4)]
    assert set(backups.iterdir()) == {*files[1:], backups / "notes.mqsnap"}

    # Files that promise less displace none of them.
    local = [run_unit(cluster.nodes["sh1"], backups, "--local", code=EXIT_YELLOW) for _ in range(4)]
    assert set(backups.iterdir()) == {*files[1:], *local[1:], backups / "notes.mqsnap"}

    content = files[-1].read_bytes()
    assert not any(word.encode() in content for word in (SECRET, "mail-test", "mail-beijing"))

    # It opens only with the right key.
    clusterctl = lab.build / "bin/clusterctl"
    run(clusterctl, "cert", "log-key", "--out", lab.dir / "keys")
    for flags in ([], ["--log-key", lab.dir / "keys/log.key"]):
        refusal = run(clusterctl, "snapshot", "inspect", files[-1], *flags, code=EXIT_REFUSED)
        assert "name it with --log-key" in refusal.stderr
    run(clusterctl, "snapshot", "inspect", files[-1], "--log-key", cluster.dir / "bj1/log.key")
    shutil.move(lab.dir / "operator", cluster.dir)
    cluster.ctl(f"snapshot inspect {files[-1]}")

    # A restore of a changed file writes nothing.
    changed = bytearray(content)
    changed[len(changed) // 2] ^= 1
    (lab.dir / "changed").write_bytes(changed)
    cluster.ctl(f"snapshot restore {lab.dir}/changed --from {lab.dir}/topology.ini "
                f"--out {lab.dir}/new", code=EXIT_RED)
    assert not (lab.dir / "new").exists()


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(25)
def test_status_says_when_the_daily_backup_has_failed_or_is_old(cluster, lab):
    def finding():
        return cluster.findings().get("BACKUP", {}).get("text")

    def three_days_pass():
        assert node.stop() == 0
        cluster.wrapper = (*with_clock("+3d"), "FAKETIME_DONT_FAKE_MONOTONIC=1")
        node.spawn(*cluster.wrapper, node.ours("mailquorumd"), "--config",
                   node.dir / "mailquorumd.conf")

    cluster.create({"bj1": "beijing"}, QUICK_CHECKPOINTS,
                   shards="[shard mail]\npreference = beijing\n")
    cluster.start_nodes()
    node = cluster.nodes["bj1"]
    lab.mount_disk(lab.dir / "small", "10m")
    assert node.ctl(f"snapshot save {lab.dir}/small", code=None).returncode != 0
    eventually(finding, equals="the last backup on bj1 has failed, or is not complete")
    run_unit(node, lab.dir)
    eventually(finding, equals=None)

    three_days_pass()
    assert "no complete backup for 3d" in eventually(finding)
    cluster.ctl(f"snapshot save {lab.dir}/by-hand")
    eventually(finding, equals=None)


@pytest.mark.seconds(25)
def test_dead_shards_block_no_backup(cluster, lab):
    cluster.create(settings=QUICK_CHECKPOINTS, more=FRAGILE_SHARDS)
    cluster.start_nodes()
    users = {"anna": "mail-shanghai", "bo": "lame", "chen": "dead"}
    for user, shard in users.items():
        cluster.ctl(f"user assign {user} {shard}")
        cluster.ctl(f"dict set prefs colour green --user {user}")
    wait_for_checkpoint(cluster, "lame", "sh2")

    lab.burn(cluster.nodes_at("beijing"))
    eventually(lambda: [cluster.ctl(f"dict set prefs colour red {user}")
                        for user in ("--user anna", "")])
    saved = cluster.ctl(f"-o json snapshot save {lab.dir}/backup", code=EXIT_YELLOW).stdout
    assert "has everything" not in saved
    assert states(json.loads(saved)["data"]) == {
        "directory": "confirmed", "mail-beijing": "confirmed", "mail-shanghai": "confirmed",
        "lame": "unconfirmed", "dead": "missing"}
    lab.kill(cluster.nodes.values())

    inspected = cluster.screen(f"snapshot inspect {lab.dir}/backup", code=EXIT_YELLOW)
    new, restored = restore(cluster, lab.dir / "backup")
    for screen in (inspected, restored):
        assert "No quorum has confirmed shard lame" in screen
        assert "The file lacks shard dead" in screen
    assert "outside both data centres" in restored
    assert colour(new, "anna") == "red"
    assert colour(new, "bo") == "green"

    # The user of the empty shard begins again, after the command that the restore has printed.
    command = re.search(r"clusterctl user list .* assign - dead", restored)[0]
    run("env", f"MAILQUORUM_CONFIG={new.dir}/operator/clusterctl.conf",
        "sh", "-c", command.replace("clusterctl", str(lab.build / "bin/clusterctl")))
    new.ctl("dict set prefs colour blue --user chen")
    assert colour(new, "chen") == "blue"


@pytest.mark.seconds(15)
def test_without_a_quorum_the_newest_checkpoint_is_saved(cluster, lab):
    cluster.start(settings=QUICK_CHECKPOINTS)
    cluster.nodes["sh1"].kill()
    eventually(lambda: cluster.ctl("dict set prefs colour green"))
    index = wait_for_checkpoint(cluster, "mail-beijing", "sh2")
    lab.burn([*cluster.nodes_at("beijing"), cluster.nodes["wit1"]])
    cluster.nodes["sh1"].start()
    eventually(lambda: cluster.ctl("--node sh1 --local user list"))

    saved = cluster.answer(f"--node sh1 snapshot save {lab.dir}/backup")
    assert saved["severity"] == "yellow" and "has everything" not in saved["summary"]
    assert set(states(saved["data"]).values()) == {"unconfirmed"}
    shard = row_of(saved["data"], "mail-beijing")
    assert shard["node"] == "sh2" and int(shard["index"]) >= index


def run_unit(node, directory, *more, code=0):
    """Runs the command of the timer's service. Returns the new file."""
    line = re.search(r"^ExecStart=(.*)", UNIT.read_text().replace("\\\n", " "), re.M)[1]
    line = line.replace("@CMAKE_INSTALL_FULL_BINDIR@", str(node.lab.build / "bin"))
    line = line.replace("@MQ_ETC@", str(node.dir))
    line = line.replace("/var/backups/mailquorum", str(directory))
    done = run(*shlex.split(line), "-o", "json", *more, code=code)
    return Path(json.loads(done.stdout)["data"]["file"])


def states(data):
    return {row["shard"]: row["state"] for row in data["shards"]}


def row_of(data, shard):
    return next(row for row in data["shards"] if row["shard"] == shard)


def colour(cluster, user):
    return cluster.ctl(f"dict get prefs colour --user {user}").stdout.strip()


def wait_for_checkpoint(cluster, shard, node):
    """Waits until the node's checkpoint has all changes of the shard. Returns their index."""
    def replicas():
        return {row["node"]: row for row in cluster.ask("verify --deep")["rows"]
                if row["shard"] == shard and row["index"]}
    index = eventually(lambda: max(int(row["index"]) for row in replicas().values()))
    eventually(lambda: int(replicas().get(node, {}).get("checkpoint") or 0) >= index)
    return index


def restore(old, backup):
    """The new nodes have the old names and ports. Returns them, and what the command printed."""
    new = Cluster(old.lab)
    new.dir = old.lab.dir / "restored"
    new.nodes = {name: Node(new, name, node.site) for name, node in old.nodes.items()}
    for node in new.nodes.values():
        node.log_file = node.log_file.with_suffix(".restored.log")
    topology = old.lab.dir / "topology.ini"
    topology.write_text(topology.read_text().replace(str(old.dir), str(new.dir)))
    printed = old.screen(f"snapshot restore {backup} --from {topology} --out {new.dir}",
                         code=EXIT_YELLOW)
    new.tune_nodes()
    new.start_nodes()
    return new, printed
