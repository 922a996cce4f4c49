"""Two releases run in one cluster under load. Digests stay equal, and nothing is lost.

Both are builds of this commit. The second has a later feature level, which adds a command and
changes a refusal. The level does not rise while a node is old or down. Either the followers are
upgraded first, or the leader with a way back. At the small size the seed draws the order.
"""

import pytest

ORDERS = ["followers", "leader"]


@pytest.mark.seconds(60, full=120)
def test_a_cluster_is_upgraded_node_by_node(run, build, full, seed, scratch):
    for order in ORDERS if full else [ORDERS[seed % 2]]:
        run("upgrade.sh", build.release, order, scratch / order)
