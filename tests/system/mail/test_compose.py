"""The lab in containers starts as README.md says, and loses nothing in failures. Needs Docker.

Mail that the Postfix of one data centre accepts can be read from a node of the other one. The full
size runs all six situations of docker/failover-test three times.
"""

import pytest


@pytest.mark.seconds(10)
def test_the_lab_says_what_it_lacks(run):
    run("compose.sh", "without-docker")


@pytest.mark.container
@pytest.mark.seconds(120)
def test_the_images_survive_a_killed_leader_and_a_one_way_link(run):
    run("compose.sh")


@pytest.mark.container
@pytest.mark.seconds(500, full=1800)
def test_the_lines_of_the_readme_start_the_lab(run):
    run("lab.sh")
