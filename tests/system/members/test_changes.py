"""Nodes and shards are added, replaced and removed under load, and nothing is lost."""

import pytest


@pytest.mark.seconds(60)
def test_members_change_under_load_and_nothing_is_lost(run):
    run("changes.sh")
