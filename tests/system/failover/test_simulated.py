"""Lease, promise and takeover in a simulator: two stores never serve one user at once."""
import re

import pytest

from lib.lab import run

RUNS = 10000


@pytest.mark.seconds(5, full=30)
def test_no_user_is_served_twice(build, seed, full):
    runs = RUNS if full else RUNS // 10
    said = run(build.release / "lease_sim", seed, runs).stdout
    print(said)
    assert int(re.search(r"(\d+) takeovers", said)[1]) > runs // 10


@pytest.mark.seconds(10)
def test_each_rule_is_needed(build):
    """The seed is fixed, because a rare fault needs thousands of runs."""
    for rule in run(build.release / "lease_sim", "list").stdout.split():
        print(rule, run(build.release / "lease_sim", 1, RUNS, rule, code=1).stdout)
