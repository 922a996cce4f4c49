"""Benchmark: Mailquorum writes faster than etcd, with a tenth of its memory. Needs Go 1.27.

Both run five rounds in turn. With 256 clients, Mailquorum must reach at least 5 times etcd's puts
for message rows, and at least 3 times for random keys.
"""

import pytest


@pytest.mark.full_only
@pytest.mark.seconds(900)
def test_mailquorum_is_faster_and_smaller_than_etcd(run, machine_network):
    with machine_network():  # Go fetches the modules of etcd
        run("tests/bench/versus-etcd")
