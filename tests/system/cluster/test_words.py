"""`status` and `explain` name each situation, what the cluster survives, and what to do.

Real processes are killed and stopped. They lose a site, the quorum, links in one or both
directions, and their power. The unit test test_rules_situations checks the table of the rules.
"""

import pytest


@pytest.mark.seconds(120)
def test_each_failure_has_its_name(run, build):
    run("words.sh", MQ_BUILD_GCC=build.release)
