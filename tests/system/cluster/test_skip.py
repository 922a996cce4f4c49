"""An entry that no node can apply stops the shard, until an operator skips it."""

import pytest


@pytest.mark.seconds(60)
def test_an_operator_skips_an_entry_that_stops_a_shard(run):
    run("skip.sh")
