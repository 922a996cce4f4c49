"""Beijing burns under load. Shanghai's nodes answer within 1 s, and the loss report is true.

The test compares `report lost-site beijing` with the burnt store and the burnt queue. The full size
has five fires, and only it judges the time.
"""
import contextlib
import re
import threading
import time
from datetime import datetime

import pytest

from lib import builds
from lib.cluster import FIVE_NODES
from lib.lab import Process
from lib.replicas import DEFAULT_TIMERS
from lib.wait import eventually

USERS = [f"u{n}@beijing.test" for n in range(4)]
BO = "bo@shanghai.test"


def start_writer(cluster, rate):
    keys, writer = cluster.dir / "operator", Process(cluster.lab, "writer")
    nodes = [f"127.0.0.1:{node.port}" for node in cluster.nodes.values() if node.site != "witness"]
    writer.spawn(cluster.lab.build / "writer", "--nodes", ",".join(nodes), "--ca", keys / "ca.crt",
                 "--cert", keys / "operator.crt", "--key", keys / "operator.key",
                 "--user", USERS[0], "--rate", rate)
    return writer


def send_until_the_fire(client, site, pause_seconds):
    with contextlib.suppress(OSError):
        while True:
            client.gets_mail(at=site)
            time.sleep(pause_seconds)


def held(site):
    """Returns the time at which the store has saved each (user, GUID)."""
    return {(user, guid): int(saved) for user in USERS
            for guid, saved in site.dovecot.fetch(user, "guid date.saved.unixtime")}


def reported_up_to(report, at_lost_site):
    times = [window["reported_up_to"] for window in report["windows"]
             if window["at_lost_site"] == at_lost_site and window["shard"] == "mail-beijing"]
    assert times and all(times), "A store has not reported all of its users yet."
    return min(int(datetime.fromisoformat(each).timestamp()) for each in times)


@pytest.mark.root
@pytest.mark.seconds(50)
@pytest.mark.parametrize("fire", [0, *(pytest.param(n, marks=pytest.mark.full_only)
                                       for n in range(1, 5))])
@pytest.mark.sanitized(*builds.ALL)
def test_a_burnt_site_costs_less_than_a_second(sites, beijing, shanghai, cluster, ledger, full,
                                               fire):
    def report():
        return cluster.ask("report lost-site beijing")

    beijing.postfix.settings["transport_maps"] = "inline:{closed.test=smtp:[127.0.0.1]:1}"
    sites.start(*USERS, BO, format="maildir", postfix=True, nodes=FIVE_NODES,
                settings=DEFAULT_TIMERS if full else None)
    eventually(lambda: cluster.ctl(f"queue assign {beijing.feed.name} mail-beijing"))
    for user in USERS:
        threading.Thread(target=send_until_the_fire, daemon=True,
                         args=(ledger.client(user), beijing, 0.3 if full else 1)).start()
    ledger.client("someone@closed.test").gets_mail(at=beijing, count=3)
    stuck = eventually(lambda: {item["queue_id"] for item in beijing.postfix.queue()
                                if "closed.test" in str(item)})
    eventually(lambda: stuck <= {item["id"] for item in report()["queue"]["items"]})
    eventually(lambda: {user for user, _ in held(shanghai)}, equals=set(USERS))
    before = eventually(lambda: reported_up_to(report(), at_lost_site=True))
    cluster.wait_until_whole()

    with ledger.client(BO).imap(shanghai) as session:
        writer = start_writer(cluster, rate=1000 if full else 50)
        time.sleep(2)  # the writer measures only between two answers
        beijing.burn()
        eventually(lambda: {shard["site"] for shard in cluster.ask("shards")["shards"]},
                   equals={"shanghai"})
        time.sleep(2)
        assert writer.stop() == 0
        ledger.client(BO).appends_in(session)
    print(writer.log())
    assert not full or float(re.search(r"gap_ms=(\S+)", writer.log())[1]) < 1000

    # Mail that was copied in the last moment counts when Shanghai's feed has looked again.
    now = time.time()
    eventually(lambda: reported_up_to(report(), at_lost_site=False) > now)
    said = eventually(report)
    beijing.dovecot.start()
    burnt, saved = held(beijing), held(shanghai)
    listed = {(box["user"], bytes.fromhex(message["guid"]).decode())
              for box in said["mailboxes"] for message in box["messages"]}
    lost, position = burnt.keys() - saved.keys(), reported_up_to(said, at_lost_site=True)
    print(f"{len(lost)} of {len(burnt)} messages are lost, and {len(listed)} are listed.")
    assert position >= before
    assert listed <= lost
    assert [message for message in lost - listed if burnt[message] < position] == []

    # A listed item may have left the queue since. The fire can cut off the log's line about that.
    queued = {file.name for file in (beijing.postfix.dir / "queue").rglob("*")}
    delivered = beijing.postfix.log() + "".join(
        file.read_text() for user in USERS for file in beijing.dovecot.message_files(user))
    items = {item["id"] for item in said["queue"]["items"]}
    assert stuck <= items & queued
    assert [id for id in items - queued
            if not re.search(f"{id}: removed|SMTP id {id}", delivered)] == []
