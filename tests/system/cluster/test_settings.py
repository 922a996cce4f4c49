"""A node runs with the smallest and with the largest value of each setting."""

import pytest


@pytest.mark.seconds(20)
def test_a_node_runs_at_the_edges_of_its_settings(run):
    run("settings.sh")
