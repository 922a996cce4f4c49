"""A node survives garbage, and clients and peers that are slow, too many or lying."""

import pytest


@pytest.mark.seconds(45)
def test_a_node_refuses_hostile_clients_and_peers(run):
    run("hostile.sh")
