"""Links are cut, silent, slow or one-way. The majority serves, and nothing is lost."""

import pytest


@pytest.mark.seconds(75)
def test_the_majority_serves_and_the_minority_says_why_not(run):
    run("partition.sh")
