"""Users get a shard without a command, also when two sites report them at once."""

import pytest


@pytest.mark.root
@pytest.mark.seconds(40)
def test_new_users_get_a_shard_by_themselves(run):
    run("newcomers.sh")
