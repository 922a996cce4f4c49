"""A snapshot is saved under load, verified and restored. Damage to its file is detected."""
import json
import re

import pytest

from lib.cluster import EXIT_RED
from lib.lab import Process, run
from lib.replicas import assign, load
from lib.wait import eventually

EXIT_REFUSED, EXIT_DENIED = 20, 31


def as_viewer(cluster, lab):
    """Returns the start of a command line of clusterctl."""
    cluster.ctl(f"cert issue operator reader --ca {cluster.dir}/ca --role viewer --out {lab.dir}")
    text = (cluster.dir / "operator/clusterctl.conf").read_text()
    for key, end in (("certificate", "crt"), ("key", "key")):
        text = re.sub(rf"(?m)^{key}.*", f"{key} = {lab.dir}/reader.{end}", text)
    (lab.dir / "reader.conf").write_text(text)
    return lab.build / "bin/clusterctl", "--config", lab.dir / "reader.conf"


@pytest.mark.sanitized()
@pytest.mark.seconds(25)
def test_a_snapshot_is_saved_verified_and_restored(cluster, lab):
    def report(line):
        return json.loads(cluster.ctl(f"-o json {line}").stdout)["data"]

    file, bad, progress = lab.dir / "all.mqsnap", lab.dir / "bad", lab.dir / "progress"
    cluster.start()
    assign(cluster, "anna", "mail-beijing")
    run(*load(cluster, "writer"), "--user", "anna", "--fill", 5000)
    writer = Process(lab, "writer")
    writer.spawn(*load(cluster, "writer"), "--user", "anna", "--rate", 200, "--state", progress)
    eventually(lambda: int(progress.read_text().split()[0]) > 0)

    before = [row for row in cluster.ask("verify")["rows"] if row.get("index")]
    saved = report(f"snapshot save {file} --timeout 60s")["shards"]
    writer.stop()
    assert len(saved) == 3
    for shard in saved:
        newest = max(int(row["index"]) for row in before if row["shard"] == shard["shard"])
        assert int(shard["index"]) >= newest > 0

    cluster.ctl(f"snapshot inspect {file}")
    inspected = report(f"snapshot inspect {file}")
    assert inspected["shards"] == saved
    assert inspected["cluster_id"] == cluster.answer("members")["cluster"]["id"]
    cluster.ctl(f"snapshot save {file}", code=EXIT_REFUSED)  # nothing is overwritten

    viewer = Process(lab, "viewer")
    viewer.spawn(*as_viewer(cluster, lab), "snapshot", "save", lab.dir / "denied")
    assert viewer.wait(seconds=10) == EXIT_DENIED  # and not after the 10 minutes of a save
    assert "this certificate has no right to take a snapshot" in viewer.log()
    assert not list(lab.dir.glob("denied*"))

    for n in range(5):  # a save succeeds in this time if a checkpoint happens to be new enough
        if cluster.ctl(f"snapshot save {lab.dir}/hasty{n} --timeout 300ms", code=None).returncode:
            assert not list(lab.dir.glob(f"hasty{n}*"))
            break

    damaged = bytearray(file.read_bytes())
    damaged[len(damaged) // 2 + lab.random.randrange(32768)] ^= 4
    for content in (damaged, file.read_bytes()[:-5000]):
        bad.write_bytes(content)
        cluster.ctl(f"snapshot inspect {bad}", code=EXIT_RED)

    (lab.dir / "stores").mkdir()
    run(lab.build / "snapshot_install", file, cluster.dir / "bj1/log.key", lab.dir / "stores")
