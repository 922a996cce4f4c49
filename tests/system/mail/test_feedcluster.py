"""mailfeed reports real mail to a real cluster whose leaders are killed. The record stays true."""

import pytest


@pytest.mark.root
@pytest.mark.seconds(60)
def test_every_node_holds_what_doveadm_says(run):
    run("feedcluster.sh")
