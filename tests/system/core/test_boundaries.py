"""Apply always answers and replicas stay equal, whatever numbers a command contains.

The unit test test_boundaries gives every number of every command the values 0, 1, 2^31, 2^32-1,
2^48, 2^63 and 2^64-1. Here it applies more random commands with such values: 10 million at the full
size.
"""

import pytest


@pytest.mark.seconds(5, full=900)
def test_random_commands_of_boundaries_are_always_answered(run, build, full):
    run(build.release / "test_boundaries", "random_commands_of_boundaries_are_always_answered",
        MQ_COMMANDS=10000000 if full else 50000, nice=10)
