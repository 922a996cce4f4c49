"""`report lost-site` says what the stores of two sites really hold."""

import pytest


@pytest.mark.root
@pytest.mark.seconds(50)
def test_each_site_knows_what_the_other_one_holds(run):
    run("loss.sh")
