"""Beijing burns in the lab of containers, and its users read on. Needs Docker.

.ci/run runs this for each commit. failover/compose has the other situations.
"""
import pytest


@pytest.mark.container
@pytest.mark.seconds(300)
def test_the_lab_survives_the_loss_of_a_site(run, build, image_tag):
    run("docker/build", "--prebuilt", build.release)
    assert "1 of 1 situations have passed" in run("docker/failover-test", "site-lost")
