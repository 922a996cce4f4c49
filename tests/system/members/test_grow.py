"""Three nodes become five and three again, under load.

The two old data nodes go, so the leader goes too. A writer sends 500 writes a second. Its pause is
the longest time between two acknowledgements. At the full size this pause is at most a second, in
the median of five runs.
"""
import shutil
from statistics import median

import pytest

from lib.cluster import THREE_NODES
from lib.load import Load


@pytest.mark.sanitized()
@pytest.mark.seconds(30, full=150)
def test_three_nodes_become_five_and_three_again(members, cluster, lab, full):
    pauses_ms = [grow_and_shrink(members, cluster, lab) for _ in range(5 if full else 1)]
    print(f"3 nodes became 5 and 3 again; longest pauses {pauses_ms} ms, "
          f"median {median(pauses_ms)} ms")
    assert not full or median(pauses_ms) <= 1000


def grow_and_shrink(members, cluster, lab):
    shutil.rmtree(cluster.dir, ignore_errors=True)
    members.start(THREE_NODES)
    ports = {"bj2": lab.port(), "sh2": lab.port()}
    with (cluster.dir / "operator/clusterctl.conf").open("a") as config:
        config.writelines(f"[cluster]\nnode = {name}@127.0.0.1:{ports[name]}\n" for name in ports)
    writer = Load(cluster, "writer", "--user anna --rate 500", more_ports=ports.values())
    writer.goes_on(1500)

    members.joins(members.add("bj2", "beijing", port=ports["bj2"]))
    members.joins(members.add("sh2", "shanghai", port=ports["sh2"]))
    members.voters(5)
    members.order("member remove bj1")
    members.order("member remove sh1")
    members.voters(3)

    writer.goes_on(1000)
    members.wait_until_well()
    writer.holds()
    lab.kill(cluster.nodes.values())
    return writer.number(r"\bgap_ms=(\d+)")
