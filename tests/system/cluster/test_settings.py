"""A node runs with the smallest and with the largest value of each setting."""
import re

import pytest

from lib.lab import run
from lib.replicas import as_operator, assign
from lib.wait import eventually


def edges(lab, end):
    rows = re.findall(r"\[(\w+)\]\n(\w+) = (.*)", run(lab.build / "setting_edges", end).stdout)
    assert rows
    # A node keeps space that this disk does not have free by refusing writes.
    return {f"{section}.{key}": value for section, key, value in rows
            if (key, value) != ("reserve_bytes", str(2**40))}


@pytest.mark.sanitized()
@pytest.mark.seconds(3)
@pytest.mark.parametrize("end", ["smallest", "largest"])
def test_a_node_takes_the_largest_command_at_the_edges_of_its_settings(cluster, lab, end):
    cluster.create({"bj1": "beijing"}, edges(lab, end),
                   shards="[shard mail]\npreference = beijing\nshared_dict = yes\n")
    bj1 = cluster.nodes["bj1"]
    cluster_id, = re.findall(r"(?m)^id = (.*)",
                             (cluster.dir / "operator/clusterctl.conf").read_text())
    bj1.start()
    assign(cluster, "alice", "mail")
    run(lab.build / "hostile", "--node", f"127.0.0.1:{bj1.port}", *as_operator(cluster),
        "--cluster", cluster_id, "--mode", "largest-command")

    bj1.kill()
    bj1.start()
    eventually(lambda: cluster.ctl("dict get prefs a --user alice"))
    bj1.stop()
