"""What a shadow costs. The small size only measures, and the full size judges the times."""
import os
import smtplib
import statistics
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from lib import shadows
from lib.postfix import Postfix
from lib.shadows import ANNA, BORIS, CHEN, REMOTE
from lib.wait import TIMEOUT_SECONDS, eventually

SIZE, ROUND_TRIP_MS = 20 << 10, 30
pytestmark = [pytest.mark.root, pytest.mark.sanitized()]


def took_ms(step):
    began = time.monotonic()
    step()
    return (time.monotonic() - began) * 1000


def bare_sync(directory, text):
    with (directory / "bare").open("wb", buffering=0) as file:
        file.write(text)
        os.fdatasync(file.fileno())
    os.fsync(descriptor := os.open(directory, os.O_RDONLY))
    os.close(descriptor)
    (directory / "bare").unlink()


def medians_ms(lab, ledger, ports, count):
    """The ports and the bare sync take turns, so that the noise of the machine hits all."""
    sessions = [smtplib.SMTP("127.0.0.1", port, "client.test", TIMEOUT_SECONDS) for port in ports]
    rows = []
    for _ in range(count):
        text = ledger.compose(REMOTE, SIZE)[1]
        rows.append([*(took_ms(lambda: smtp.sendmail("sender@ledger.test", REMOTE, text))
                       for smtp in sessions), took_ms(lambda: bare_sync(lab.dir, text))])
    for smtp in sessions:
        smtp.quit()
    return map(statistics.median, zip(*rows))


def highest_rate(outside, at, count):
    with ThreadPoolExecutor(16) as pool:
        ms = took_ms(lambda: list(pool.map(
            lambda _: outside.gets_mail(REMOTE, at=at, count=count, size=SIZE), range(16))))
    eventually(outside.lost, equals=[], seconds=300)
    return 16 * count * 1000 / ms


def keep_the_rate(sites, ledger, outside, seconds):
    """20 messages a second. Meanwhile a first copy begins, and later an election."""
    cluster, newcomer = sites.cluster, "new@beijing.test"
    ledger.client(newcomer).gets_files(at=sites.beijing, count=10000)
    began = time.monotonic()
    with ThreadPoolExecutor(16) as pool:
        sent = []
        for n in range(20 * seconds):
            time.sleep(max(0, began + n / 20 - time.monotonic()))
            to = (ANNA, CHEN, BORIS, REMOTE)[n % 4]
            sent.append(pool.submit(outside.gets_mail, to, sites.beijing, 1, SIZE) if to == REMOTE
                        else pool.submit(ledger.client(to).gets_mail, sites.beijing, 1, SIZE))
            if n == 20 * seconds // 3:
                sent += [pool.submit(site.dovecot.add_user, newcomer) for site in sites]
            if n == 20 * seconds // 2:
                sent.append(pool.submit(cluster.change, "shard lead directory --to sh1",
                                        confirm="directory"))
    assert [future.exception() for future in sent if future.exception()] == []
    assert time.monotonic() - began <= seconds + 5


@pytest.mark.seconds(40, full=1800)
def test_a_shadow_costs_one_round_trip(sites, beijing, shanghai, cluster, lab, ledger, full):
    outside = shadows.start(sites, ledger, full, format="maildir")
    plain = Postfix(lab, "plain", beijing.dovecot)
    plain.settings["transport_maps"] = beijing.postfix.settings["transport_maps"]
    plain.version = beijing.postfix.version
    plain.start()
    shadowed, without, sync = medians_ms(lab, ledger, (beijing.smtp_port, plain.smtp_port),
                                         200 if full else 10)
    trips = (shadowed - without - sync) / ROUND_TRIP_MS
    print(f"A 250 takes {shadowed:.1f} ms with shadows, and {without:.1f} ms without. A bare sync "
          f"takes {sync:.1f} ms. So a shadow costs {trips:.2f} round trips more than that.")
    rates = [highest_rate(outside, at, 100 if full else 2) for at in (beijing, plain)]
    print("At most {:.0f} messages a second, and {:.0f} without shadows.".format(*rates))
    saves = eventually(lambda: cluster.ask("status")["accepted_mail"]["compression_saves"])
    assert 0.3 < saves < 0.6  # the texts are hex digits
    assert "compression saves" in cluster.details()
    if full:
        assert trips <= 1.5
        keep_the_rate(sites, ledger, outside, seconds=600)
        eventually(lambda: ledger.lost(shanghai), equals=[], seconds=600)
        eventually(lambda: [file for site in sites for file in shadows.spool_of(site).glob("*.*")],
                   equals=[], seconds=600)
