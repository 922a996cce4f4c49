"""The record of a real Postfix queue equals `postqueue -j`, and each outcome equals the log.

Messages go through two instances, with deferrals, holds, releases, requeues, deletions, expiries
and bounces: 300 at the small size, and 5,000 at the full size. A feed is killed, and the output of
postqueue is cut off at random. No message is recorded as gone while it is there.
"""

import pytest

pytestmark = pytest.mark.root


@pytest.fixture
def programs(build, full):
    return (build.release if full else build.asan) / "bin"


@pytest.mark.seconds(40, full=400)
def test_items_and_outcomes_equal_those_of_postfix(run, programs, full):
    run("queue_equal.sh", 5000 if full else 300, CLUSTER_BIN=programs)


@pytest.mark.seconds(20)
def test_outcomes_come_from_the_journal(run, programs):
    run("queue_said.sh", "journal", CLUSTER_BIN=programs)


@pytest.mark.seconds(5)
def test_the_feed_needs_the_groups_of_its_package(run):
    run("queue_rights.sh")


@pytest.mark.full_only
@pytest.mark.seconds(100)
def test_a_queue_of_100000_messages_costs_little(run, programs):
    run("queue_said.sh", "many", 100000, CLUSTER_BIN=programs)
