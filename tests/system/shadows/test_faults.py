"""A feed is dead or hangs, a spool is full, the log is gone, a host is installed anew.

`prefer` refuses nothing, and `require` never gives a 5xx. The count of unprotected mail is true.
"""
import os
import shutil
import signal
import smtplib
import time

import pytest

from lib import shadows
from lib.lab import run
from lib.shadows import LATER, REMOTE, answer_to, said_by
from lib.wait import TIMEOUT_SECONDS, eventually

pytestmark = pytest.mark.root


@pytest.mark.sanitized()
@pytest.mark.seconds(70)
def test_prefer_refuses_nothing(sites, beijing, shanghai, cluster, ledger, full):
    sites.retry_soon()
    outside = shadows.start(sites, ledger, full, shadow="prefer", mode="manual",
                            feed={"postfix.spool_max": "1MB"})
    beijing.feed.crash()
    outside.gets_mail(LATER, at=beijing, count=2)
    beijing.feed.start()
    eventually(lambda: said_by(shanghai)["of_partner"], equals=2)  # a listing has caught up

    beijing.feed.freeze()
    began = time.monotonic()
    outside.gets_mail(LATER, at=beijing)
    assert not full or time.monotonic() - began <= 35
    beijing.feed.thaw()
    eventually(lambda: said_by(shanghai)["of_partner"], equals=3)

    outside.gets_mail(LATER, at=beijing, count=8, size=400_000)  # half of them fit
    waiting = set()

    def lists():  # one listing may miss a file that moves, or have it twice
        waiting.update(item["queue_id"] for item in beijing.postfix.queue())
        return len(waiting)
    eventually(lists, equals=11)

    def unprotected():
        return sum(not (shadows.spool_of(shanghai) / f"partner.{id}").exists() for id in waiting)
    eventually(lambda: said_by(beijing)["unprotected"] == unprotected() > 0)
    eventually(lambda: "MQ-SHADOW-SPOOL" in cluster.findings())
    eventually(lambda: f"{unprotected()} accepted messages are not protected" in cluster.details())
    assert eventually(lambda: cluster.ask("metrics")["metrics"]["accepted_mail_protected"]
                      ) == [{"value": 0}]
    outside.opens()
    eventually(outside.lost, equals=[])
    eventually(lambda: said_by(beijing)["unprotected"], equals=0)


@pytest.mark.seconds(90)
def test_require_defers_and_loses_nothing(sites, beijing, shanghai, cluster, ledger, full):
    sites.retry_soon()
    outside = shadows.start(sites, ledger, full, mode="manual")

    def answer(site, to=REMOTE):
        return answer_to(lambda: outside.gets_mail(to, at=site))

    beijing.feed.crash()
    assert answer(beijing) == 451
    eventually(lambda: answer(shanghai), equals=250)  # the quorum has recorded it as alone
    eventually(lambda: "MQ-SHADOW-ALONE" in cluster.findings())
    assert cluster.ask("status")["accepted_mail"]["state"] != "promised"
    beijing.feed.start()
    shadows.wait_until_protected(cluster)

    # Maintenance without a quorum: only a partner that has said goodbye lets the mail go on.
    for node in cluster.nodes.values():
        node.freeze()
    beijing.feed.stop()
    eventually(lambda: answer(shanghai), equals=250)
    beijing.feed.start()
    eventually(lambda: answer(beijing), equals=250)
    beijing.feed.crash()
    assert answer(shanghai) == 451
    for node in cluster.nodes.values():
        node.thaw()
    beijing.feed.start()
    eventually(lambda: said_by(shanghai)["deferrals"])

    # A message leaves while the feed is down, and the log of that time is gone.
    eventually(lambda: answer(beijing, LATER), equals=250)
    eventually(lambda: "status=deferred" in beijing.postfix.log())
    shadows.wait_until_protected(cluster)
    beijing.feed.stop()
    outside.opens()
    eventually(beijing.postfix.queue, equals=[])
    outside.is_open = False
    beijing.postfix.log_file.write_text("")
    beijing.feed.start()
    eventually(lambda: answer(beijing, LATER), equals=250)
    held = eventually(lambda: beijing.postfix.queue()[0]["queue_id"])
    eventually(lambda: beijing.postfix.tool("postsuper", "-h", held) or "held" in [
        row["step"] for row in cluster.ask(f"trace {held}")["steps"]])
    eventually(lambda: answer(beijing, LATER), equals=250)

    # The host is installed anew. Its partner drops nothing, and only an operator replays it.
    beijing.feed.crash()
    beijing.postfix.kill()
    shutil.rmtree(beijing.postfix.dir / "queue")
    shutil.rmtree(shadows.spool_of(beijing))
    beijing.postfix.start()
    beijing.feed.start()
    outside.opens()
    advice = eventually(lambda: cluster.findings()["MQ-SHADOW-VANISHED"])["hint"]
    assert "queue takeover" in advice and len(outside.lost()) == 2
    eventually(lambda: said_by(shanghai)["unprotected"] >= 2)
    cluster.change("queue takeover mail-beijing", confirm="mail-beijing")
    eventually(lambda: len(outside.lost()), equals=1)
    eventually(lambda: [item["queue_name"] for item in shanghai.postfix.queue()], equals=["hold"])
    eventually(lambda: "MQ-SHADOW-VANISHED" not in cluster.findings())

    # Shadows are switched off in the wrong order.
    beijing.feed.stop()
    beijing.feed.settings["postfix.shadow"] = "off"
    beijing.feed.start()
    eventually(lambda: "--undo-postfix" in cluster.findings()["MQ-SHADOW-DEFERS"]["hint"])
    beijing.feed.configure("--undo-postfix")
    eventually(lambda: answer(beijing), equals=250)


@pytest.mark.sanitized()
@pytest.mark.seconds(70)
def test_a_large_message_passes_a_slow_link(sites, beijing, shanghai, link, ledger, full):
    """It needs longer than Postfix waits for a silent milter."""
    shadows.start(sites, ledger, full, mode="manual")
    link.command("rate 100000", "mail-beijing>mail-shanghai")
    _, text = ledger.compose(LATER, 7_000_000)
    with smtplib.SMTP("127.0.0.1", beijing.smtp_port, "client.test", TIMEOUT_SECONDS) as smtp:
        smtp.sendmail("sender@ledger.test", LATER, text)
    assert len(list(shadows.spool_of(shanghai).glob("partner.*"))) == 1


@pytest.mark.seconds(45)
def test_a_host_whose_helper_hangs_goes_on_alone(sites, beijing, cluster, ledger, full):
    outside = shadows.start(sites, ledger, full, mode="manual")
    helper = int(run("pgrep", "-x", "-P", beijing.feed.pid, "mailfeed-helper").stdout)
    os.killpg(helper, signal.SIGSTOP)
    try:
        began = time.monotonic()
        eventually(lambda: outside.gets_mail(LATER, at=beijing))
        assert not full or time.monotonic() - began <= 15
        eventually(lambda: cluster.ask("status")["accepted_mail"]["state"], equals="gaps")
    finally:
        os.killpg(helper, signal.SIGCONT)
    shadows.wait_until_protected(cluster)
    eventually(lambda: said_by(sites.shanghai)["of_partner"] >= 1)
