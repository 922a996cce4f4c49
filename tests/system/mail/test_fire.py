"""Benchmark: ./demo.sh burns Beijing under load five times, and Shanghai answers within 1 s.

The demo compares each line of `report lost-site beijing` with the burnt stores, the burnt queue and
the lists of the senders. cluster/demo runs it once, and judges no time.
"""

import pytest


@pytest.mark.root
@pytest.mark.full_only
@pytest.mark.seconds(650)
def test_a_burnt_site_costs_less_than_a_second(run, build):
    for _ in range(5):
        output = run("./demo.sh", MQ_DEMO_BIN=build.release / "bin")
        assert "verified from every row: 13, all equal" in output
        assert output.number(r"site burnt: longest gap between answers: ([\d.]+) ms") < 1000
        assert output.number(r"done in (\d+) s") < 180
