"""Each hazard of log, checkpoints, installs and identity has a test that needs its rule.

The full size removes each rule from a copy of the sources, and the test with the hazard's name must
fail. The small size checks that each test passes, and that each edit still applies.
"""

import pytest


@pytest.mark.seconds(10, full=400)
def test_each_hazard_has_a_test_that_fails_without_its_rule(run):
    run("hazards.sh")
