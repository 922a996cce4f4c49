"""A node refuses every wrong way to connect to its TLS port, logs why, and keeps serving."""

import pytest


@pytest.mark.seconds(90)
def test_a_node_refuses_each_wrong_connection(run):
    run("tls.sh")
