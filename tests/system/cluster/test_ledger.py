"""Five nodes run under load and kill -9. Every answer agrees with what they have stored.

Every acknowledged write is there once, nothing that was refused is there, every unknown outcome
becomes known, and the digests are equal. At the small size the nodes have sanitizers, and two of
them run the next release. The full size takes two minutes, with at least 500 writes a second.
"""
import re
import time

import pytest

from lib.lab import Process
from lib.replicas import (DEFAULT_TIMERS, assign, broken_musts, leader_of, load,
                          wait_until_all_follow)

USERS = {"anna": "mail-beijing", "boris": "mail-beijing",
         "chen": "mail-shanghai", "dong": "mail-shanghai"}
# Each word says who is killed: the leader of this shard, any node, or all five at once.
FEW_KILLS = "mail-beijing mail-shanghai any mail-beijing all".split()
MANY_KILLS = ("mail-beijing mail-shanghai any mail-beijing mail-shanghai any all "
              "mail-shanghai any mail-beijing mail-shanghai any mail-beijing all").split()


@pytest.mark.quick
@pytest.mark.seconds(40, full=150)
def test_nothing_acknowledged_is_lost(cluster, lab, full, seed):
    def start(nodes):
        for node in nodes:
            release = "next" if not full and node.name in ("bj2", "sh1") else "bin"
            node.spawn(lab.build / release / "mailquorumd", "--config",
                       node.dir / "mailquorumd.conf")

    seconds, rate, least, kills = (120, 1500, 500, MANY_KILLS) if full else (20, 400, 1, FEW_KILLS)
    cluster.create(settings=DEFAULT_TIMERS)
    nodes = list(cluster.nodes.values())
    start(nodes)
    cluster.wait_until_whole()
    for user, shard in USERS.items():
        assign(cluster, user, shard)

    ledger, began = Process(lab, "ledger"), time.monotonic()
    ledger.spawn(*load(cluster, "ledger"), "--users", ",".join(USERS), "--seconds", seconds,
                 "--rate", rate, "--least", least, "--seed", seed % 1000000007)
    for n, whom in enumerate(kills, 1):
        time.sleep(max(0, began + n * (seconds - 2) / (len(kills) + 0.5) - time.monotonic()))
        if not ledger.is_running():  # a slow machine has no time for all kills
            assert not full, "The load has ended before the last kill."
            break
        victims = (nodes if whom == "all" else [lab.random.choice(nodes)] if whom == "any"
                   else [leader_of(cluster, whom)])
        print(f"kill {n} ({whom}):", *(node.name for node in victims))
        assert all(node.is_running() for node in nodes)
        lab.kill(victims)
        time.sleep(lab.random.uniform(0.5, 1.5))
        start(victims)

    code = ledger.wait(seconds=300)
    print(ledger.log())
    assert code == 0
    assert all(node.is_running() for node in nodes)
    wait_until_all_follow(cluster)
    cluster.ctl("verify --deep")
    for node in nodes:
        node.stop()
    assert broken_musts(cluster) == []
    if full:  # the kills have hit writes that were under way
        assert re.search(r"unknown [1-9]\d*: ", ledger.log())
        assert re.search(r"resolved by a retry [1-9]", ledger.log())
