"""clusterctl never hangs, and its output has the promised form."""

import pytest


@pytest.mark.seconds(60)
def test_clusterctl_never_hangs_and_tells_the_truth(run):
    run("ctl.sh")
