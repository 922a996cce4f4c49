"""After random IMAP operations, the nodes of the other site hold what Dovecot says.

The operations append, flag, expunge, copy, move, create, rename, delete, subscribe and change
UIDVALIDITY. They run with Dovecot's hints, without them, and while feed and nodes are killed. The
small size has 75 operations and sanitizers. The full size has three seeds of 1,000 operations, also
with the Dovecot 2.4 of Debian 13.
"""
import itertools
import os
import time

import pytest

from lib.lab import Process
from lib.reporting import THREE_SITES, Reporter, Store, assign, numbers, wait_until_recorded

USERS = ["anna", "bo", "carl"]
RUNS = [pytest.param(mode, version, run, id=f"{mode}-{version or 'own'}-{run}",
                     marks=[pytest.mark.full_only] * bool(mode == "nohints" or version or run))
        for mode, version, run in itertools.product(("plain", "nohints", "killed"), (None, "2.4"),
                                                    range(3))]


def kill_at_random(cluster, feed):
    """Kills the feed, one node or all nodes, and starts them again."""
    random, nodes = cluster.lab.random, list(cluster.nodes.values())
    time.sleep(random.uniform(0.5, 2.5))
    victims, pause_seconds = random.choice(
        3 * [([feed], (0, 1))] + 2 * [([random.choice(nodes)], (0.2, 1.5))] + [(nodes, (0.1, 0.5))])
    print("kill -9:", *(victim.name for victim in victims))
    if feed in victims:
        feed.crash()
    else:
        cluster.lab.kill(victims)
    time.sleep(random.uniform(*pause_seconds))
    for victim in victims:
        victim.start()


@pytest.mark.root
@pytest.mark.seconds(50, full=140)
@pytest.mark.parametrize("mode, version, run", RUNS)
def test_the_record_equals_what_dovecot_says(cluster, lab, full, seed, mode, version, run):
    cluster.create(**{} if full else THREE_SITES)
    cluster.start_nodes()
    assign(cluster, "mail-beijing" if full else "mail", *USERS)
    store = Store(lab, version=version)
    feed = Reporter(cluster, store, hints=mode == "plain", settings={
        "dovecot.sweep_interval": "10s"} if mode == "plain" else {"dovecot.sweep_cpu": 100})
    feed.dial(cluster.nodes.values())
    store.start(*USERS)
    feed.start()

    clients = Process(lab, "imap_random")
    clients.spawn("env", f"PATH={store.program('doveadm').parent}:{os.environ['PATH']}",
                  lab.build / "imap_random", "--port", store.imap_port,
                  "--config", store.config_file, "--seed", seed + run,
                  "--ops", 1000 if full else 75, "--pause-ms", 30 if full else 80, *USERS)
    while mode == "killed" and clients.is_running():
        kill_at_random(cluster, feed)
    assert clients.wait(seconds=600) == 0
    cluster.wait_until_whole()
    wait_until_recorded(cluster, [node.name for node in cluster.nodes_at("shanghai")], store, USERS)
    feed.stop()

    summary = clients.log().splitlines()[-1]
    done, compared = numbers(summary), len(feed.events("feed.full_compare"))
    print(f"{summary}\n{compared} full comparisons")
    assert compared <= done["mailboxes"] + done["uidvalidity"]
    assert mode != "plain" or feed.counts("hints")[-1] > 0
    cluster.ctl("verify --deep")
    assert [each.name for each in (feed, *cluster.nodes.values()) if "must(" in each.log()] == []
