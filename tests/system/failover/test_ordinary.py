"""A fire and a failback on the ordinary site. Each recipient ends in the right place.

It arrives once, except for the doubles that the trait `handed_on_once` would refuse.
The seed draws the traits, and the full size has all that work (lib/ordinary/traits.py).
MQ_TRAITS="host_names -milter" switches some on or off.
"""
import time

import pytest

from lib import shadows
from lib.wait import eventually

CLOCKS_DIFFER_SECONDS = 3  # more than REPLAY_CLOCKS_MS
pytestmark = pytest.mark.root


@pytest.mark.seconds(130, full=200)
@pytest.mark.parametrize("run", [0, *(pytest.param(n, marks=pytest.mark.full_only)
                                      for n in (1, 2, 3))])
def test_each_recipient_gets_its_mail(ordinary, sites, beijing, shanghai, cluster, ledger, seed,
                                      run):
    def all_has_arrived(at):
        eventually(lambda: ledger.missing(at) + ledger.lost(at), equals=[])
        eventually(ordinary.wrong_answers, equals={})
        eventually(at.postfix.queue, equals=[])  # a second copy may still wait there
        assert not (surplus := ledger.surplus(at)), f"Twice or misplaced: {surplus}"
        assert ordinary.unmarked() == []
        assert ledger.reused_numbers() == []

    def all_is_copied():
        sites.wait_until_equal(*ordinary.users)
        eventually(cluster.says_all_mail_is_twice)
        shadows.wait_until_protected(cluster)

    sites.choose_stores(run, seed)
    ordinary.start()
    cluster.change("config set failover.interval_min 0s", confirm="failover.interval_min")
    for site in sites:
        ordinary.day(at=site)
    all_has_arrived(at=shanghai)
    # A takeover repeats the last seconds for aliases, pipes and redirects (docs/shadows.md).
    delivered = time.time()
    all_is_copied()
    eventually(lambda: cluster.reported_up_to("beijing") > delivered + CLOCKS_DIFFER_SECONDS)

    print("Beijing burns with mail in its queue. More mail arrives during the failover.")
    with ordinary.queue_is_stuck(at=beijing):
        ordinary.mail_arrives(at=beijing)
        eventually(sites.stage, equals="armed")
        beijing.burn()
    ordinary.mail_arrives(at=shanghai, during_failover=True)
    shadows.wait_until_replayed(shanghai)
    ordinary.day(at=shanghai)
    all_has_arrived(at=shanghai)

    print("Beijing returns, and its users go home.")
    beijing.come_back()
    all_is_copied()
    cluster.change("failback beijing", confirm="beijing")
    assert [user for user in ordinary.users
            if cluster.home_of(user) != sites.home_of(user).name] == []
    for site in sites:
        ordinary.day(at=site)
    eventually(shanghai.postfix.queue, equals=[])
    all_has_arrived(at=beijing)
    all_is_copied()
