"""Under load a node that lost its data catches up, and no admin command slows the clients.

The node needs at most two snapshots, and every answer to the client is true. Then clients run with
and without every command of clusterctl that asks a cluster. At the full size, 99 of 100 reads and
writes take at most three times as long with the commands.
"""

import pytest


@pytest.mark.seconds(60, full=300)
def test_a_busy_cluster_recovers_and_answers_every_command(run):
    run("busy.sh")
