"""mailguard alone, with this test in the place of the feed."""
import socket
import struct
import time

import pytest

from lib.guard import Cgroup, hierarchies
from lib.lab import Process, run
from lib.wait import eventually

KEEP, DISARM, ARM, REFUSE = range(4)
MAP_UNUSED, MAP_OLD, MAP_CONFIRMED = 0x1000, 0x2000, 0x3000
ARMED, FENCES = 1, 2
FORKS = 'echo $$ >"$0/cgroup.procs"; while :; do setsid sleep 1000 & sleep 0.1; done'
pytestmark = pytest.mark.root


def start_guard(lab, cgroup, *before):
    guard = Process(lab, "guard")
    guard.command = [lab.build / "bin/mailguard", "--state", lab.dir / "state", "--run", lab.dir]
    guard.spawn(*before, *guard.command, "--user", "daemon", "--start",
                f"touch {lab.dir}/started", cgroup.path)
    return guard


def order(lab, word, seconds=0):
    def send():
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as feed:
            feed.connect(str(lab.dir / "socket"))
            until_ms = int((time.clock_gettime(time.CLOCK_BOOTTIME) + seconds) * 1000)
            feed.send(struct.pack("3Q", word, until_ms, 7))
            return struct.unpack("3Q", feed.recv(100))
    return eventually(send)[0] & (ARMED | FENCES)


def start_server(lab, cgroup):
    run("setsid", "-f", "sh", "-c", f"exec >/dev/null 2>&1; {FORKS}", cgroup.path)
    eventually(lambda: len(cgroup.processes()) > 2)


@pytest.mark.seconds(6)
@pytest.mark.parametrize("hierarchy", hierarchies(), ids=lambda path: path.name)
def test_an_armed_guard_kills_all_when_the_lease_ends(lab, hierarchy):
    fenced, beside = Cgroup(lab, hierarchy), Cgroup(lab, hierarchy)
    below = Cgroup(lab, fenced.path)
    for cgroup in (below, beside):
        start_server(lab, cgroup)
    guard = start_guard(lab, fenced)
    assert order(lab, KEEP) == 0
    assert order(lab, ARM, seconds=3600) == ARMED | FENCES  # no lease is that long
    eventually(below.processes, equals=[])
    assert beside.processes()
    run(*guard.command, "check", code=1)

    assert order(lab, KEEP, seconds=9) == ARMED
    eventually((lab.dir / "started").exists)
    start_server(lab, below)
    guard.kill()
    guard = start_guard(lab, fenced)
    eventually(below.processes, equals=[])

    run(*guard.command, "serve", "1h")
    assert order(lab, KEEP) == ARMED
    assert order(lab, REFUSE) == ARMED | FENCES
    assert order(lab, DISARM) == 0
    start_server(lab, below)
    assert guard.stop() == 0 and below.processes()


@pytest.mark.seconds(12)
def test_a_guard_that_ends_while_it_is_armed_fences_first(lab):
    cgroup = Cgroup(lab, hierarchies()[0])
    start_server(lab, cgroup)
    guard = start_guard(lab, cgroup)
    run(*guard.command, "serve", "1h")
    assert order(lab, ARM) == ARMED
    assert guard.stop() == 0 and cgroup.processes() == []
    run(*guard.command, "check", code=1)


@pytest.mark.seconds(4)
def test_after_a_boot_a_host_that_routes_waits_for_its_map(lab):
    def boots():
        guard.kill()
        (lab.dir / "confirmed").unlink()
        return start_guard(lab, cgroup)

    cgroup = Cgroup(lab, hierarchies()[0])
    guard = start_guard(lab, cgroup)
    assert order(lab, KEEP | MAP_OLD) == 0  # it begins to route
    guard = boots()
    run(*guard.command, "check", code=1)
    run(*guard.command, "check", "postfix")
    assert order(lab, DISARM) == order(lab, DISARM | MAP_OLD) == FENCES
    assert order(lab, ARM | MAP_OLD, seconds=9) == ARMED | FENCES
    assert not (lab.dir / "started").exists()

    run(*guard.command, "serve", "1h")
    assert order(lab, DISARM | MAP_OLD) == 0
    run(*guard.command, "serve", "0s")
    assert order(lab, KEEP | MAP_OLD) == FENCES
    assert order(lab, KEEP | MAP_CONFIRMED) == 0
    guard.kill()
    guard = start_guard(lab, cgroup)
    assert order(lab, KEEP | MAP_OLD) == 0  # a restart of guard and feed is no boot

    assert order(lab, KEEP | MAP_UNUSED) == 0
    guard = boots()
    run(*guard.command, "check")


@pytest.mark.seconds(2)
def test_a_guard_kills_nothing_in_its_own_cgroup(lab):
    """That cgroup may be the one of the whole machine."""
    cgroup = Cgroup(lab, hierarchies()[0])
    start_server(lab, cgroup)
    guard = start_guard(lab, cgroup, "sh", "-c", 'echo $$ >"$0/cgroup.procs"; exec "$@"',
                        cgroup.path)
    assert order(lab, ARM) == ARMED | FENCES
    now = len(cgroup.processes())
    eventually(lambda: len(cgroup.processes()) > now + 1)  # the server still forks
    assert "guard.fenced" not in guard.log()
