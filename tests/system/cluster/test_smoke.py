"""A cluster founds itself, serves, loses its leader and recovers."""

import pytest


@pytest.mark.quick
@pytest.mark.seconds(30)
def test_a_cluster_bootstraps_itself_and_survives_its_leader(run):
    run("smoke.sh")
