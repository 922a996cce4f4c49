"""Benchmark: a node that missed 1,000,000 records catches up from one snapshot.

The transfer is cut half-way, and resumed. Every node uses less than 64 MiB of anonymous memory.
Meanwhile at least 500 writes succeed in each second, with no gap over 1 s.
"""

import pytest


@pytest.mark.root
@pytest.mark.full_only
@pytest.mark.seconds(120)
def test_a_node_catches_up_from_one_snapshot(run):
    run("catchup.sh")
