"""Commands for all users of a large site need few round trips, and show their progress.

Beijing is lost, so each commit and each confirmed read waits for the witness, which is 70 ms away.
The first test has no Dovecot: tests/tools/fill_record.c reports the users.
"""
import contextlib
import json
import os
import select
import shlex
import socket
import subprocess
import threading
import time

import pytest

from lib.cluster import THREE_NODES
from lib.dovecot import versions
from lib.wait import eventually

SHARDS = ("mail-beijing", "mail-more")
ROUND_TRIPS_MAX = 200
MOVE = "failover beijing --to shanghai --old-host-is-off burnt --no-wait"
CONFIRM = "--confirm beijing --reason test"


class Operator:
    """Runs clusterctl through a relay, which counts how often the program waits for the node."""

    def __init__(self, cluster, node, full):
        self.cluster, self.node, self.full = cluster, node, full
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.round_trips, self.seconds, self.too_slow = 0, 0, []
        threading.Thread(target=self._serve, daemon=True).start()

    def _serve(self):
        with contextlib.suppress(OSError):  # the test has closed the listener
            while True:
                with self.listener.accept()[0] as client, contextlib.suppress(ConnectionError):
                    with socket.create_connection(("127.0.0.1", self.node.port)) as node:
                        self._relay(client, node)

    def _relay(self, client, node):
        for end in client, node:
            end.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        last = node
        while True:
            # The parts of one burst must not count as round trips, so the client goes first.
            pause = 0.002 if last is client else 0
            ready = (select.select([client], [], [], pause)[0]
                     or select.select([client, node], [], [])[0])[0]
            data = ready.recv(1 << 20)
            if not data:
                return
            self.round_trips += ready is client and last is node
            (node if ready is client else client).sendall(data)
            last = ready

    def ask(self, line, round_trips_max=ROUND_TRIPS_MAX):
        """Returns the data of the answer. Only the full size has the usual time limit."""
        self.round_trips, output = 0, self.cluster.dir / "answer.json"
        times = [time.monotonic()]
        with output.open("w") as out, subprocess.Popen(
                [self.cluster.lab.build / "bin/clusterctl", "-o", "json", "--config",
                 self.cluster.dir / "operator/clusterctl.conf",
                 "--node", f"127.0.0.1:{self.listener.getsockname()[1]}",
                 *([] if self.full else ["--timeout", "2m"]), *shlex.split(line)],
                stdout=out, stderr=subprocess.PIPE, text=True) as program:
            times += [time.monotonic() for text in program.stderr if "still working" in text]
        times.append(time.monotonic())
        self.seconds = times[-1] - times[0]
        silence = max(later - earlier for earlier, later in zip(times, times[1:]))
        print(f"{self.seconds:5.1f} s, silent for {silence:.1f} s, "
              f"{self.round_trips:3} round trips: {line}")
        answer = json.loads(output.read_text())
        assert answer["kind"] != "error", answer["summary"]
        if silence > 2 and self.full or self.round_trips > round_trips_max:
            self.too_slow.append(line)
        return answer["data"]


def fill(cluster, users, folders):
    config = cluster.dir / "operator"
    for first, shard in enumerate(SHARDS):
        subprocess.run([cluster.lab.build / "bin/clusterctl", "--config",
                        config / "clusterctl.conf", "--timeout", "2m", "-q", "user", "assign", "-",
                        shard], check=True, text=True,
                       input="".join(f"u{n}\n" for n in range(first, users, len(SHARDS))))
    subprocess.run([cluster.lab.build / "fill_record", f"127.0.0.1:{cluster.nodes['bj1'].port}",
                    config / "ca.crt", config / "operator.crt", config / "operator.key",
                    str(users), str(folders)], check=True)


@pytest.mark.seconds(40, full=600)
def test_commands_make_no_request_for_each_user_in_a_row(cluster, link, full):
    users = int(os.environ.get("MQ_USERS", 100000)) if full else 2200
    cluster.create(THREE_NODES, link=link,
                   more="[shard mail-more]\npreference = beijing shanghai\n")
    link.start()
    cluster.start_nodes()
    fill(cluster, users, folders=5 if full else 2)
    link.command("delay 35", "*wit1*")
    cluster.nodes["bj1"].kill()
    eventually(lambda: cluster.ctl("--node sh1 store list") and cluster.ctl("user show u0"))
    operator = Operator(cluster, cluster.nodes["sh1"], full)
    ask, tenth = operator.ask, users // 10

    with operator.listener:
        for line in "status", "user show u1", "home show u1", "lag", "events":
            ask(line)
        assert len(ask("user list")["users"]) == users
        assert ask("report lost-site beijing")["totals"]["messages"] == tenth
        assert len(ask("held list")["held"]) == tenth

        # This plan reads each folder, in bursts. So its round trips grow with the folders.
        undelete = ask(f"undelete beijing --since 1h --folder folder0 {CONFIRM}",
                       round_trips_max=ROUND_TRIPS_MAX + users // 100)
        assert {row["user"] for row in undelete["folders"] if row["deleted"]} == {
            f"u{n}" for n in range(users) if n % 10 in (1, 2)}
        assert len(ask("copy status")["repairs"]) == users
        assert ask(f"{MOVE} --plan")["messages_missing"] == tenth
        ask(f"{MOVE} {CONFIRM}")
        assert not full or operator.seconds <= 10
        homes = ask("home list")["homes"]
        assert [(row["home"], row["next"]) for row in homes] == [("beijing", "shanghai")] * users
        assert ask("copy status")["repairs"] == []
        moves = cluster.nodes["sh1"].log().count('request="home_move')
        assert moves == len(SHARDS) if full else moves > 0

        ask(f"failover beijing --to beijing {CONFIRM}")
        repair = ask("repair shanghai --confirm shanghai --reason test")
        assert len(repair["users"]) == len(ask("copy status")["repairs"]) >= tenth
        ask(f"held release --store beijing {CONFIRM}")
        eventually(lambda: ask("held list")["held"], equals=[])  # a shard releases in steps
    assert operator.too_slow == []


@pytest.mark.root
@pytest.mark.seconds(35, full=300)
def test_a_takeover_has_more_users_under_way_than_it_has_lanes(sites, beijing, shanghai, cluster,
                                                               link, full):
    users = [f"u{n}@beijing.test" for n in range(500 if full else 20)]
    for user in users:
        beijing.dovecot.write_file(user, "", b"Subject: old\n\ntext\n")
    beijing.dovecot.version = shanghai.dovecot.version = versions()[0]
    sites.start(*users, format="maildir", delay_ms=0, nodes=THREE_NODES)
    eventually(lambda: cluster.ask("switchover beijing --plan")["messages_missing"] == 0
               and len(cluster.ask("home list")["homes"]) == len(users), seconds=60 + len(users))
    sites.wait_until_equal(users[0], users[-1])
    link.command("delay 35", "*wit1*")
    beijing.burn()
    cluster.change(MOVE, confirm="beijing")
    began = time.monotonic()
    eventually(lambda: cluster.ask("home list --store beijing")["homes"], equals=[])
    print(f"{len(users)} users were taken over in {time.monotonic() - began:.1f} s")
    for user in users[::len(users) // 20]:
        assert shanghai.dovecot.number(user, "uidnext") > 100000
