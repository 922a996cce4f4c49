"""A long queue is taken over. Important users go first, new mail does not wait, and kill -9 of the
feed loses nothing."""
import re
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import shadows
from lib.shadows import ANNA, BORIS, CHEN, LATER, REMOTE
from lib.wait import eventually

LANES = 4  # mailhost/shadow/replay.h
pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


@pytest.mark.seconds(100, full=900)
def test_the_backlog_stays_in_the_spool(sites, beijing, shanghai, lab, ledger, full):
    count, kills = (5000, 20) if full else (240, 2)
    beijing.postfix.settings |= {"defer_transports": "smtp lmtp", "minimal_backoff_time": "1h",
                                 "maximal_backoff_time": "1h"}
    shanghai.postfix.settings["qmgr_message_active_limit"] = 2000
    outside = shadows.start(sites, ledger, full, ANNA, BORIS, CHEN,
                            feed={"copy.important_users": CHEN})
    with ThreadPoolExecutor(10) as pool:
        for _ in pool.map(lambda n: outside.gets_mail(LATER, beijing, count // 10) if n % 2 else
                          ledger.client(ANNA).gets_mail(beijing, count // 10), range(10)):
            pass
    important = ledger.client(CHEN).gets_mail(at=beijing, count=10)
    outside.opens()
    beijing.burn()

    def replays():
        return re.findall(r": (\w+): client=.*orig_queue_id=", shanghai.postfix.log())

    def seconds_of_new_mail():
        began = time.time()
        [id] = eventually(lambda: outside.gets_mail(REMOTE, at=shanghai))
        return eventually(lambda: [each.time for each in outside.arrivals[-500:]
                                   if ledger.identify(each.text) == id])[0] - began

    waits = []
    for kill in range(1, kills + 1):
        eventually(lambda: len(replays()) >= kill * count // (kills + 2), seconds=200)
        shanghai.feed.crash()
        shanghai.feed.start()
        waits.append(seconds_of_new_mail())
    eventually(outside.lost, equals=[], seconds=600)
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=600)
    shadows.wait_until_replayed(shanghai)
    twice = len(outside.doubled()) + len(ledger.doubled(shanghai))
    of_chen = set(re.findall(rf": (\w+): to=<{CHEN}>", shanghai.postfix.log()))
    assert len(of_chen & set(replays()[:len(important) + LANES])) == len(important)
    p95 = statistics.quantiles(waits, n=20, method="inclusive")[-1]
    print(f"{twice} twice after {kills} kills. New mail has a p95 of {p95:.1f} s.")
    assert twice <= kills * LANES
    assert not full or p95 <= 10
