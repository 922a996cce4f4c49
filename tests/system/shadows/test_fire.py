"""Beijing burns at a random moment, while clients send at both sites. No accepted mail is lost.

Anna's copy has failed since the start. So her mail is delivered at the fire, and only its shadow
brings it back: that of Shanghai's own Postfix, too. One of her messages still waits for a second
recipient, so its queue file marks her as done.
"""
import smtplib
import time

import pytest

from lib import builds, shadows
from lib.shadows import ANNA, LATER
from lib.wait import TIMEOUT_SECONDS, eventually

pytestmark = pytest.mark.root


@pytest.mark.seconds(90, full=400)
@pytest.mark.parametrize("fire", [0, *(pytest.param(n, marks=pytest.mark.full_only)
                                       for n in range(1, 6))])
@pytest.mark.sanitized(*builds.ALL)
def test_no_accepted_mail_is_lost(sites, beijing, shanghai, cluster, lab, ledger, full, fire):
    sites.retry_soon()
    outside = shadows.start(sites, ledger, full)
    assert "No accepted mail would be lost" in cluster.details()
    copy_again = shadows.stop_copying(ANNA, to=shanghai)
    for site in sites:
        ledger.client(ANNA).gets_mail(at=site, count=2)
        eventually(site.postfix.queue, equals=[])
    id, text = ledger.compose(ANNA, 1000)
    with smtplib.SMTP("127.0.0.1", beijing.smtp_port, "client.test", TIMEOUT_SECONDS) as smtp:
        smtp.sendmail("sender@ledger.test", [ANNA, LATER], text)
    for accepted in (ledger.client(ANNA).accepted, outside.accepted):
        accepted.add(id)
    eventually(lambda: ledger.lost(beijing), equals=[])
    count = lab.random.randrange(900, 1100) if full else lab.random.randrange(40, 60)
    with shadows.senders(sites, ledger, outside, pause_seconds=0 if full else 0.2) as accepted:
        eventually(lambda: len(accepted) >= count, seconds=300)
        beijing.burn()
        burnt_at = time.time()
        copy_again()
        eventually(lambda: accepted[-1][0] > burnt_at + 1)

    outside.opens()
    eventually(lambda: ledger.lost(shanghai), equals=[], seconds=200)
    eventually(outside.lost, equals=[], seconds=200)
    shadows.wait_until_replayed(shanghai)
    assert ledger.doubled(shanghai) == []
    twice = outside.doubled()
    ages = [burnt_at - each.time for each in outside.arrivals
            if ledger.identify(each.text) in twice]
    print(f"{len(accepted)} accepted, 0 lost, 0 twice in a mailbox, {len(twice)} twice outside.")
    assert len([age for age in ages if age > -1]) >= len(twice), "Both came after the fire."
    assert not full or max(ages, default=0) <= 1
    eventually(lambda: "Shadows have" in cluster.screen("status"))
    print(cluster.ctl("status", code=None).stdout)
