"""./demo.sh tells its story in 60 lines, its hints are true, and it leaves nothing behind.

The demo judges its claims itself. Only the full size judges its time.
"""
import contextlib
import os
import re
import shutil
import signal
from pathlib import Path

import pytest

from lib.lab import Process, run
from lib.wait import eventually

DEMO = Path(__file__).parents[3] / "demo.sh"
LINES_MAX = 60
EXIT_LACKS = 77
pytestmark = pytest.mark.root


def processes():
    """Returns (network, words) of each process. Those of Dovecot and Postfix have no other mark."""
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            found.append(((path / "ns/net").stat().st_ino,
                          (path / "cmdline").read_text(errors="replace").split("\0")[:-1]))
    return found


class Demo(Process):
    """The demo has a network of its own, so conftest.py can neither see nor end its servers."""

    def start(self, programs, *options):
        """Returns when both guards run. Their command lines name the directory and the cgroups."""
        def guards():
            return [words for network, words in processes()
                    if network == self._network and "--start" in words]

        self.spawn("env", f"MQ_DEMO_BIN={programs}", DEMO, *options)
        eventually(lambda: "1. Beijing" in self.log())
        # While this file is open, no other network gets the same number.
        self._held = open(f"/proc/{self.pid}/ns/net")
        self._network = os.fstat(self._held.fileno()).st_ino
        eventually(lambda: len({words[-1] for words in guards()}), equals=2)
        self._paths = {path for words in guards()
                       for path in (Path(words[2]).parents[1], Path(words[-1]))}

    def leftovers(self):
        return ([words for network, words in processes() if network == self._network]
                + [path for path in self._paths if path.exists()])


@pytest.fixture
def demo(lab):
    demo = Demo(lab, "demo")
    yield demo
    print(demo.log())
    if demo.is_running():
        demo.stop()
    for end in re.findall(r"to end it: (.*)", demo.log()):
        run("sh", end, code=None)


@pytest.mark.seconds(130)
def test_every_claim_and_every_hint_of_the_demo_holds(demo, build, full):
    demo.start(build.release / "bin", "--keep")
    assert demo.wait(seconds=400) == 0
    story, hints = demo.log().split("\nIt is left running")
    assert len(re.findall(r"\$ clusterctl status\n", story)) == 3
    assert re.search(r" (\d+) messages accepted, \1 delivered, 0 lost, 0 doubled\.\n$", story)
    assert not full or int(re.search(r"The demo took (\d+) s", story)[1]) <= 180

    alias = re.search(r"alias clusterctl=(.*)", hints)[1]
    look, flag, show, move = (line.replace("clusterctl", alias) for line in
                              re.findall(r"^ *((?:clusterctl|doveadm) .*)", hints, re.MULTILINE))
    for command in look.split(";"):
        eventually(lambda: run("sh", "-c", command, code=None).returncode in (0, 10))
    run("sh", "-c", flag)
    eventually(lambda: "answered" in run("sh", "-c", show, code=None).stdout.lower())
    eventually(lambda: run("sh", "-c", f"{move} --plan"))

    run(re.search(r"to end it: (.*)", hints)[1])
    eventually(demo.leftovers, equals=[])
    assert len(story.splitlines()) <= LINES_MAX


@pytest.mark.seconds(5)
def test_ctrl_c_leaves_nothing(demo, build):
    demo.start(build.release / "bin")
    os.killpg(demo.pid, signal.SIGINT)
    assert demo.wait() == 130
    eventually(demo.leftovers, equals=[])


@pytest.mark.seconds(10)
def test_a_failure_is_shown_and_leaves_nothing(demo, build, lab):
    programs = lab.dir / "bin"
    shutil.copytree(build.release / "bin", programs, copy_function=os.symlink)
    demo.start(programs)
    (programs / "mailfeed").unlink()  # the demo starts each feed after the guards, and one again
    assert demo.wait(seconds=400) == 1
    assert "FAILED" in demo.log()
    eventually(demo.leftovers, equals=[])


@pytest.mark.seconds(1)
def test_it_says_what_it_lacks_before_it_installs_anything(lab):
    alone = shutil.copy(DEMO, lab.dir)  # all that it needs later is missing there
    as_nobody = ("setpriv", "--reuid", 65534, "--regid", 65534, "--clear-groups")
    no_cgroup = ("unshare", "--mount", "sh", "-c", 'mount -t tmpfs - /sys/fs/cgroup && "$0"')
    no_network = ("setpriv", "--bounding-set", "-sys_admin", "--inh-caps", "-sys_admin")
    assert "by root only: sudo ./demo.sh" in run(*as_nobody, alone, code=EXIT_LACKS).stderr
    assert re.search("no writable cgroup.*\n.*--privileged",
                     run(*no_cgroup, alone, code=EXIT_LACKS).stderr)
    assert "unshare --net fails" in run(*no_network, alone, code=EXIT_LACKS).stderr
