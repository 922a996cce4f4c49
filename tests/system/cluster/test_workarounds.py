"""Each workaround around libraft has a test that passes with it, and fails without it."""

import re
from pathlib import Path

import pytest

SOURCE = Path(__file__).parents[2] / "unit/raft/test_workaround.c"
WORKAROUNDS = ["PREV0", "PREVOTE", "COMMIT", "REJECT", "STALE", "VOTERES", "BUSY", "NOOP", "SPLIT",
               "CONFIRM"]


@pytest.mark.seconds(5)
def test_each_workaround_prevents_its_fault(run, build):
    program = build.release / SOURCE.stem
    for workaround in WORKAROUNDS:
        tests = re.findall(rf"RUN\(({workaround}_\w+)\)", SOURCE.read_text())
        assert tests, f"{workaround} has no test"
        for test in tests:
            run(program, test)
            without = run(program, test, MQ_WORKAROUNDS_OFF=workaround, check=False)
            assert without.code != 0, f"{test} passes although {workaround} is off"
