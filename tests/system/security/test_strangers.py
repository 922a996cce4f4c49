"""Crowds of strangers and greedy clients lock out neither an administrator nor a feed.

400 to 1,500 of them connect to one node, or to all. The small size draws two of the 14 crowds. At
the full size an open connection waits 2 s at most, and there are no more changes of leader than
without a crowd.
"""
import re
import time
from pathlib import Path

import pytest

from lib.holder import NO_POSTFIX, NO_USERS, Holder, addresses, start_one_shard
from lib.replicas import DEFAULT_TIMERS
from lib.wait import eventually

GAP_MS_MAX = 2000  # without an answer on an open connection
ENTRY_SECONDS_MAX = 10  # until an administrator or a feed is let in
NODE_MB_MAX = 400


class Siege:
    """bj1 has an open connection. An administrator and a feed come anew, from 40 ms away."""

    def __init__(self, cluster, link, full):
        self.cluster, self.full, self.seconds = cluster, full, 10 if full else 3
        self.nodes = start_one_shard(cluster, "alice", settings=DEFAULT_TIMERS if full else None)
        self.bj1, self.admin = self.nodes[0], Holder(cluster)
        self.admin.tool(f"writer --nodes {addresses(*self.nodes)} --user alice --name prefs "
                        "--value 4000 --fill 200 --ops 20")
        self.host = Holder.host(cluster, "mx1", "store1")
        self.far_port = link.route("far", "bj1", self.bj1.port)
        link.start(delay_ms=40)

    def crowds(self):
        """Only the last two show their certificate. tests/tools/crowd.c explains the modes."""
        one, every = addresses(self.bj1), addresses(*self.nodes)
        for mode in ("reconnect", "slow", "silent"):
            yield self.admin, f"--mode {mode} --node {one} --sockets 400"
            yield self.admin, f"--mode {mode} --node {one} --sockets 1500 --addresses 400"
            yield self.admin, f"--mode {mode} --node {every} --sockets 1200"
            yield self.admin, f"--mode {mode} --node {every} --sockets 1500 --addresses 400"
        vera = Holder.operator(self.cluster, "vera", "viewer")
        yield vera, f"--mode idle --node {one} --sockets 1100"
        yield self.admin, f"--mode greedy --node {one} --sockets 100"

    def round(self, holder=None, options="no crowd"):
        """Returns the number of changes of leader."""
        print(options)
        before = self._elections()
        if holder:
            crowd = holder.background(f"crowd --seconds {self.seconds + 2} {options}")
            time.sleep(1)  # the crowd gathers
        writer = self.admin.background(f"writer --nodes {addresses(self.bj1)} --links 1 --rate 50 "
                                       f"--user alice --name open --seconds {self.seconds}")
        entries_ms = [self._administrator_enters(f"127.0.0.1:{self.far_port}"),
                      self._administrator_enters(f"unix:{self.bj1.dir}/sock"), self._feed_enters()]
        writer.wait()
        status = Path(f"/proc/{self.bj1.pid}/status").read_text()
        mb = int(re.search(r"VmRSS:\s*(\d+)", status)[1]) // 1024
        if holder:
            assert crowd.wait() == 0
        gap_ms = int(re.search(r" gap_ms=(\d+)", writer.log())[1])
        changes = self._elections() - before
        print(f"    {gap_ms} ms without an answer; far administrator, local one and feed are in "
              f"after {entries_ms} ms; {changes} changes of leader; {mb} MB")
        assert mb <= NODE_MB_MAX
        assert gap_ms <= GAP_MS_MAX or not self.full
        return changes

    def _elections(self):
        return sum(node.log().count("event=shard.leading") for node in self.nodes)

    def _administrator_enters(self, address):
        return ms_until(lambda: self.cluster.ctl(f"--node {address} --timeout 4s user show alice"))

    def _feed_enters(self):
        feed = self.host.feed({"bj1": self.far_port}, NO_POSTFIX | NO_USERS)
        ms = ms_until(lambda: "event=feed.connected" in feed.log())
        feed.stop()
        return ms


def ms_until(look):
    began = time.monotonic()
    eventually(look, seconds=ENTRY_SECONDS_MAX)
    return round(1000 * (time.monotonic() - began))


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(25, full=350)
def test_a_crowd_keeps_nobody_out(cluster, link, full, seed):
    siege = Siege(cluster, link, full)
    crowds = list(siege.crowds())
    changes_without = changes_with = 0
    for holder, options in crowds if full else crowds[seed % 7::7]:
        changes_without += siege.round() if full else 0
        changes_with += siege.round(holder, options)
    assert changes_with <= changes_without or not full


@pytest.mark.full_only
@pytest.mark.container
@pytest.mark.seconds(700)
def test_it_keeps_nobody_out_with_the_libuv_of_debian_13(run_on_debian13):
    # The container can make a network namespace, but cannot set it up. So pytest must not try.
    run_on_debian13("mailquorumd mailfeed clusterctl crowd linkproxy writer", """
        apt-get install -y python3-pytest-xdist python3-pytest-timeout >/dev/null &&
        setpriv --bounding-set=-sys_admin --inh-caps=-sys_admin python3 -m pytest --full -s \
            tests/system/security/test_strangers.py::test_a_crowd_keeps_nobody_out""")
