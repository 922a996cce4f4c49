"""./demo.sh succeeds, its hints are true, and it detects a damaged record.

Real mail arrives in two sites. Each record, read from the other site, equals what Dovecot says.
mail/fire judges the times of the demo.
"""

import re

import pytest

pytestmark = pytest.mark.root


@pytest.mark.seconds(130)
def test_every_claim_and_every_hint_of_the_demo_holds(run, build):
    run("demo.sh", MQ_BUILD_GCC=build.release)


@pytest.mark.full_only
@pytest.mark.seconds(100)
def test_the_demo_names_a_changed_byte(run, build, network):
    before = network.processes()
    output = run("env", "./demo.sh", "--corrupt", MQ_DEMO_BIN=build.release / "bin", check=False)
    assert re.search(r"changed byte \d+ of .*/sh2/", output)
    assert re.search(r"^FAILED: .*node sh2, shard mail-beijing, index \d+", output, re.MULTILINE)
    assert output.code != 0
    assert network.processes() <= before
