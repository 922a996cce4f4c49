"""The directory, the ports and the processes of one test.

Every server of a test is a Process of its Lab. The lab ends these processes and no others. It
fails the test if a server has crashed, and it shows the logs of a test that has failed.
"""
import contextlib
import os
import random
import re
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile
from collections import defaultdict
from pathlib import Path

from lib import fire
from lib.wait import DEADLINE_SECONDS, TIMEOUT_SECONDS, eventually

PORTS = range(10000, 20000)  # below those of the benchmarks and of outgoing connections
LOG_LINES_SHOWN = 20
LOG_NOISE = re.compile(r"event=(feed\.status|shard\.(changed|added|founded|state)|peer\.connected)"
                       r"|no-home\.invalid|trial-is-no-fault|full_compare"
                       r"|(imap|pop3|lmtp)[-(].*: Info: ")
SANITIZER = re.compile(r"ERROR: \w+Sanitizer|runtime error:")


def run(*command, code=0, input=""):
    """Runs a program to its end. The exit code must be `code`; None accepts each one."""
    __tracebackhide__ = True
    words = [str(word) for word in command]
    # The search for leaks doubles the cost of a short program. Daemons and unit tests do it.
    done = subprocess.run(words, input=input, capture_output=True, text=True, errors="replace",
                          env=os.environ | {"ASAN_OPTIONS": "detect_leaks=0"},
                          timeout=TIMEOUT_SECONDS)
    if code not in (None, done.returncode):
        raise AssertionError(f"{shlex.join(words)} ended with {done.returncode}, not {code}:\n"
                             f"{done.stdout}{done.stderr}")
    return done


def with_clock(offset):
    """Returns the words that give a program another clock, such as "+2d" or "+0 x20".

    The program `faketime` fails if a killed one with the same pid has left its semaphore.
    """
    return "env", "LD_PRELOAD=/usr/$LIB/faketime/libfaketime.so.1", f"FAKETIME={offset}"


class Lab:
    def __init__(self, build, seed, machine_network, has_own_network=False):
        self.build = build  # it has bin/ and the tools of the tests
        self.installed = {}  # for a machine: the build that it has instead
        self.random = random.Random(seed)
        self.machine_network = machine_network  # conftest.py
        # The path is short, because the name of a unix socket has at most 107 bytes.
        self.dir = Path(tempfile.mkdtemp(prefix="mq.", dir="/tmp"))
        self.dir.chmod(0o711)  # Dovecot and Postfix have users of their own
        self.is_small = False
        self.sweep_interval = "2s"  # of each feed
        self.routed_sweep_interval = "2s"  # instead, with routing
        self.node_settings = {}  # of each node, unless the test sets them
        self.processes = []
        self.cleanups = []  # functions that run when all processes have ended
        self.doors = defaultdict(set)  # for a machine: more ends at which others dial it
        self.fire = fire.Fire() if has_own_network else None
        self._ports = random.SystemRandom().sample(PORTS, len(PORTS))

    def make_small(self):
        """The small size shares the processors with other tests, so its idle programs do less."""
        self.is_small = True
        # Tests with routing change mail through clients, which cause hints.
        self.sweep_interval, self.routed_sweep_interval = "5s", "12s"
        self.node_settings = {"raft.segment_bytes": "4MB"}  # a node starts by writing two of them

    def program(self, name, machine="admin"):
        return self.installed.get(machine, self.build) / "bin" / name

    def port(self):
        """Returns a free loopback port, and never the same one twice."""
        while True:
            with contextlib.suppress(OSError), socket.socket() as probe:
                probe.bind(("127.0.0.1", self._ports.pop()))
                return probe.getsockname()[1]

    def mount_disk(self, path, size):
        """Puts an empty file system there, with the same owner. It needs root."""
        path.mkdir(exist_ok=True)
        owner = path.stat()
        run("mount", "-t", "tmpfs", "-o", f"size={size},uid={owner.st_uid},mode={owner.st_mode:o}",
            "none", path)
        self.cleanups.append(lambda: run("umount", "-l", path))

    @staticmethod
    def kill(processes):
        """Kills the processes at one moment. Their machines live on, and reset each connection."""
        _freeze(processes)
        for process in processes:
            process.kill()

    def burn(self, processes):
        """As kill(), but the network drops all packets of their machines.

        That ends for a machine when one of its processes starts. Without root, this is kill().
        """
        if not self.fire:
            return self.kill(processes)
        _freeze(processes)
        sockets, dead = fire.ends_by_process_group(), set()
        for process in processes:
            own = sockets[process.pid] if process.is_running() else set()
            self.fire.cut_off(process.machine, own | self.doors[process.machine])
            dead |= own
        self.kill(processes)
        fire.forget(dead)

    def end(self):
        """Ends all processes, and leaves the files."""
        self.kill(self.processes)
        if self.fire:
            self.fire.connect_all()
        for cleanup in self.cleanups:
            cleanup()

    def close(self, failed):
        crashes = [f"{each.name} has crashed." for each in self.processes if each.has_crashed()]
        self.end()
        if failed or crashes:
            for process in self.processes:
                process.show_log()
            print(f"The files of this test stay in {self.dir}")
        else:
            shutil.rmtree(self.dir, ignore_errors=True)
        assert not crashes


def _freeze(processes):
    for process in processes:
        if process.is_running():
            process.freeze()


class Process:
    """A program in a process group of its own. It can be started again, with the same log."""

    def __init__(self, lab, name):
        self.lab, self.name = lab, name
        self.machine = name  # the processes of a mail host have one machine
        self.log_file = lab.dir / f"{name}.log"
        self._child = None
        lab.processes.append(self)

    def spawn(self, *command):
        assert self._child is None, f"{self.name} runs already."
        if self.lab.fire:
            self.lab.fire.connect(self.machine)
        with self.log_file.open("a") as log:
            self._child = subprocess.Popen(
                [str(word) for word in command], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                start_new_session=True, env={**os.environ, "MQ_LOG_TIME": "1"})

    def ours(self, program):
        """Returns the path of one of our programs, as this machine has it."""
        return self.lab.program(program, self.machine)

    @property
    def pid(self):
        return self._child.pid

    def is_running(self):
        # WNOWAIT leaves a zombie. It keeps the pid, so a later signal cannot hit a stranger.
        flags = os.WEXITED | os.WNOHANG | os.WNOWAIT
        return self._child is not None and os.waitid(os.P_PID, self.pid, flags) is None

    def has_crashed(self):
        return self._child and not self.is_running() or SANITIZER.search(self.log())

    def wait_for_port(self, port, address="127.0.0.1"):
        def listens_or_ended():
            with socket.socket() as probe:
                return probe.connect_ex((address, port)) == 0 or not self.is_running()
        eventually(listens_or_ended)
        assert self.is_running(), f"{self.name} does not start."

    def wait(self, seconds=DEADLINE_SECONDS):
        """Waits until the program ends, and returns its exit code."""
        eventually(lambda: not self.is_running(), seconds=seconds)
        child, self._child = self._child, None
        return child.wait()

    def stop(self):
        os.kill(self.pid, signal.SIGTERM)
        return self.wait()

    def kill(self, children=True):
        """Sends kill -9. With its children, the program ends as in a fire."""
        if self._child is not None:
            (os.killpg if children else os.kill)(self.pid, signal.SIGKILL)
            self.wait()

    def freeze(self):
        os.killpg(self.pid, signal.SIGSTOP)

    def thaw(self):
        os.killpg(self.pid, signal.SIGCONT)

    def log(self):
        return self.log_file.read_text(errors="replace") if self.log_file.exists() else ""

    def show_log(self):
        lines = [line for line in self.log().splitlines() if not LOG_NOISE.search(line)]
        if lines:
            print(f"---- {self.log_file}", *lines[-LOG_LINES_SHOWN:], sep="\n")
