"""An entry that no node can apply stops the shard, until an operator skips it."""
import re

import pytest

from lib.lab import run
from lib.replicas import ONE_SHARD, THREE_SITES
from lib.wait import eventually

EXIT_REFUSED, EXIT_NOT_CONFIRMED, EXIT_OUTCOME_UNKNOWN = 20, 22, 24


def replay(node, to=0):
    """Returns the line of mq-replay for the mail shard. mq-replay could apply the entry."""
    said = run(node.lab.build / "bin/mq-replay", "--log-key", node.dir / "log.key",
               node.dir / "data", "--to", to, code=None).stdout
    line, = re.findall(r"(?m)^shard=1 .*", said)
    return line


@pytest.mark.sanitized()
@pytest.mark.seconds(30)
def test_an_operator_skips_an_entry_that_stops_a_shard(cluster, lab):
    lab.node_settings = {}  # mq-replay reads only segments of the default size
    # The nodes end before their first checkpoint, so mq-replay reads the whole log.
    cluster.create(THREE_SITES, {"raft.checkpoint_interval": "10m"}, shards=ONE_SHARD)
    nodes = cluster.nodes.values()
    for node in nodes:
        node.spawn(lab.build / "poisoned", "--config", node.dir / "mailquorumd.conf")
    cluster.wait_until_whole()
    cluster.ctl("dict set prefs before 1 --timeout 30s")

    cluster.ctl("dict set prefs poison 1 --timeout 3s", code=EXIT_OUTCOME_UNKNOWN)
    entry = eventually(lambda: re.findall(r"clusterctl entry skip mail (\d+)",
                                          cluster.screen("status -o json"))[0])
    eventually(lambda: cluster.ctl("--local dict get prefs before"))

    cluster.ctl("entry skip mail 1 --plan", code=EXIT_REFUSED)
    plan = cluster.ctl(f"entry skip mail {entry} --plan").stdout
    assert "dict: " in plan
    cluster.ctl(f"entry skip mail {entry}", code=EXIT_NOT_CONFIRMED)
    plan_hash, = re.findall(r"PLAN ([0-9a-f]{16})", plan)
    cluster.ctl(f"entry skip mail {entry} --apply {plan_hash} --reason test")
    eventually(lambda: cluster.ctl("dict set prefs after 2"))
    assert cluster.ctl("dict get prefs after").stdout.strip() == "2"
    eventually(lambda: cluster.ctl("verify --deep"))

    lab.kill(nodes)
    lowest = min(int(re.search(r" index=(\d+) ", replay(node))[1]) for node in nodes)
    assert lowest > int(entry)
    same_line, = {replay(node, to=lowest) for node in nodes}
    assert same_line.endswith(" ok")
