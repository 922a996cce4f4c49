"""A snapshot is saved under load, verified and restored. Damage to its file is detected."""

import pytest


@pytest.mark.seconds(25)
def test_a_snapshot_is_saved_verified_and_restored(run):
    run("snapshot.sh")
