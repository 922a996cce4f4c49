"""Mail hosts as administrators have them: the record is true, and no mail store changes.

Each case is a file of tests/real, and tests/real/lib.sh says how one is written. `tests/real/run.sh
build/gcc CASE` runs one case.
"""

from pathlib import Path

import pytest

pytestmark = pytest.mark.root
FILES = (Path(__file__).parents[2] / "real").glob("*.sh")
CASES = sorted({file.stem for file in FILES} - {"lib", "run"})
FEW_CASES = ["namespace-prefix", "postfix-aliases", "restored-from-backup", "unreadable-mailbox"]


@pytest.mark.seconds(50, full=600)
def test_a_node_holds_what_dovecot_says(run, build, full):
    run("tests/real/run.sh", build.release if full else build.asan, *(CASES if full else FEW_CASES))


@pytest.mark.full_only
@pytest.mark.container
@pytest.mark.seconds(700)
def test_it_does_on_debian_13(run_on_debian13):
    run_on_debian13("mailquorumd mailfeed clusterctl", "tests/real/run.sh $MQ_BUILD")
