"""The witness can read nothing in the log that it keeps, and its key opens nothing else."""

import pytest


@pytest.mark.seconds(25)
def test_a_witness_can_read_nothing(run):
    run("witness.sh")
