"""notify_command gets each change of severity once, whoever leads."""

import pytest


@pytest.mark.seconds(80)
def test_each_change_of_severity_is_told_once(run):
    run("notify.sh")
