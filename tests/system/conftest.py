"""The frame of all system tests. docs/testing.md says how to run them, and how to add one.

Tests run side by side, each in one of several worker processes. Under root every worker has a
network namespace of its own, with nothing but a loopback device. So a port that is free stays
free, and a test can reach no other test and no other machine. Only tests with the mark `container`
use the network of the machine. A fixture that must download something does so inside
`with machine_network():`.

The namespace also tells which processes a worker has started, even if they became daemons. After
each test, the worker kills those that the test has left. Processes that a fixture of a wider scope
had started before the test stay until the end of the run.

Without root there is no namespace. Tests then draw their ports at random, and rarely collide.
"""

import contextlib
import ctypes
import fcntl
import itertools
import os
import re
import signal
import subprocess
import time
from pathlib import Path
from types import SimpleNamespace

import pytest
from xdist.scheduler import LoadScheduling

TOP = Path(__file__).resolve().parents[2]
LOGS = TOP / "build/test-logs"
TURNS = 5  # an odd number, so that each turn has both versions of Dovecot
IDLE_SHARE_MIN, START_WAIT_SECONDS_MAX = 0.15, 600
CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)

pytest_plugins = ["programs", "times", "lib.containers", "lib.fixtures"]


# ---- which tests run, in which order, and for how long -------------------------------------------

def pytest_addoption(parser):
    parser.addoption("--full", action="store_true", help="the large sizes, and the benchmarks")


def pytest_configure(config):
    # The workers inherit these variables.
    os.environ.setdefault("MQ_SEED", str(int(time.time())))
    os.environ.setdefault("MQ_PATIENCE", "1" if config.getoption("full") else "3")
    os.environ.setdefault("UBSAN_OPTIONS", "print_stacktrace=1")
    os.environ["LC_ALL"] = "C"
    if not (os.environ.get("MQ_TURN") or "0").isdigit():
        raise pytest.UsageError(f"MQ_TURN must be a number, such as 0 to {TURNS - 1}.")
    LOGS.mkdir(parents=True, exist_ok=True)
    if hasattr(config, "workerinput"):
        os.setsid()  # a share of the processors of its own, as each server has (docs/testing.md)


def usual_seconds(item):
    def of_size(small=60, full=None):
        return full if full and item.config.getoption("full") else small

    mark = item.get_closest_marker("seconds")
    return of_size(*mark.args, **mark.kwargs) if mark else of_size()


def has_dovecot_24():
    """Debian 13 has no package of Dovecot 2.3. A machine without any Dovecot leaves nothing out."""
    return subprocess.getoutput("/usr/sbin/dovecot --version").startswith("2.4")


def is_left_out(item, named_files, places):
    if item.get_closest_marker("dovecot23") and has_dovecot_24():
        return True
    if item.config.getoption("full"):
        return False
    if item.get_closest_marker("full_only"):
        return True
    if item.get_closest_marker("in_turn"):
        turn = os.environ.get("MQ_TURN")
        return not turn or (next(places) + int(turn)) % TURNS != 0
    return bool(item.get_closest_marker("container")) and item.path not in named_files


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config, items):
    start = config.invocation_params.dir
    named_files = {(start / argument.split("::")[0]).resolve() for argument in config.args}
    places = itertools.count()
    items[:] = [item for item in items if not is_left_out(item, named_files, places)]
    for item in items:
        # The limit only ends a test that hangs. A busy machine makes a good test much slower.
        limit = START_WAIT_SECONDS_MAX + 420 + 6 * usual_seconds(item)
        item.add_marker(pytest.mark.timeout(min(10800, limit)))
        if item.get_closest_marker("root") and os.geteuid() != 0:
            item.add_marker(pytest.mark.skip(reason="needs root"))

    # The longest tests start first. Each worker begins with two neighbours of this list, so the
    # longest test is paired with the shortest of the first ones.
    items.sort(key=usual_seconds, reverse=True)
    workers = getattr(config, "workerinput", {}).get("workercount", 0)
    if len(items) >= 2 * workers:
        pairs = [(items[i], items[2 * workers - 1 - i]) for i in range(workers)]
        items[:2 * workers] = [item for pair in pairs for item in pair]


class OneByOne(LoadScheduling):
    """xdist hands out tests in batches, which suits short tests. A worker needs only two."""

    def _send_tests(self, node, num):
        super()._send_tests(node, min(num, 2 - len(self.node2pending[node])))


def pytest_xdist_make_scheduler(config, log):
    return OneByOne(config, log)


def idle_share(seconds):
    def ticks():
        return [int(n) for n in Path("/proc/stat").read_text().split()[1:9]]

    before = ticks()
    time.sleep(seconds)
    spent = [now - then for now, then in zip(ticks(), before)]
    return sum(spent[3:5]) / max(1, sum(spent))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Most tests wait for timers, so a fast machine can run many. A slow one would miss leases.

    The first two workers for each processor always work. Each other one starts a test only while
    the processors have time left. A lab is quiet at first, so a long test watches them longer.
    """
    if int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:]) >= 2 * len(os.sched_getaffinity(0)):
        with (LOGS / "start.lock").open("w") as lock:
            deadline = time.monotonic() + START_WAIT_SECONDS_MAX
            fcntl.flock(lock, fcntl.LOCK_EX)
            seconds = max(1, usual_seconds(item) // 15 - 3)
            while time.monotonic() < deadline and idle_share(seconds) < IDLE_SHARE_MIN:
                pass


@pytest.hookimpl(trylast=True)
def pytest_xdist_newgateway():
    # With -v, xdist has just asked the worker for its version. If that request is still running,
    # execnet 1.9 starts the tests in a second thread. A time limit there ends the whole worker.
    time.sleep(0.3)


def pytest_runtest_logreport(report):
    if report.failed:
        name = re.sub(r"\W+", "-", f"{report.nodeid} {report.when}")
        parts = [f"MQ_SEED={os.environ['MQ_SEED']}", report.longreprtext]
        parts += [f"---- {title} ----\n{text}" for title, text in report.sections]
        (LOGS / f"{name}.log").write_text("\n".join(parts), errors="replace")


def pytest_terminal_summary(terminalreporter, exitstatus):
    if has_dovecot_24():
        terminalreporter.line("No test of Dovecot 2.3 has run here. Run them on Debian 12.")
    if exitstatus == pytest.ExitCode.TESTS_FAILED:
        choices = (f"{key}={os.environ[key]}" for key in ("MQ_SEED", "MQ_TURN", "MQ_TRAITS")
                   if key in os.environ)
        terminalreporter.line(f"{' '.join(choices)} repeats the choices of this run.")


# ---- what a test gets ----------------------------------------------------------------------------

@pytest.fixture(scope="session")
def full(pytestconfig):
    """True for the large size. Only the large size may judge times."""
    return pytestconfig.getoption("full")


@pytest.fixture(scope="session")
def seed():
    """The seed for versions, formats and random operations. It never chooses which tests run."""
    return int(os.environ["MQ_SEED"])


@pytest.fixture(scope="session")
def build(full):
    """The build directories. At the small size the gcc build stands in for the release build."""
    def directory(variable, preset):
        return Path(os.environ.get(variable, TOP / "build" / preset)).resolve()

    gcc = directory("MQ_BUILD_GCC", "gcc")
    return SimpleNamespace(gcc=gcc, asan=directory("MQ_BUILD_ASAN", "asan"),
                           release=directory("MQ_BUILD", "release" if full else gcc))


# ---- tests do not meet each other ----------------------------------------------------------------

def namespace_of(process):
    with contextlib.suppress(OSError):  # the process has ended
        return os.stat(f"/proc/{process}/ns/net").st_ino


class Network:
    """The network namespace of this worker. Only the calling thread and its children enter it."""

    def __init__(self):
        self.machine = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.own = None
        if LIBC.unshare(CLONE_NEWNET) == 0:
            self.own = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            # As systemd does. With the kernel's 10, a Postfix that logs to a file can deadlock.
            Path("/proc/sys/net/unix/max_dgram_qlen").write_text("512")

    def is_own(self):
        """A test with the mark `container` is in the network of the machine."""
        return self.own is not None and namespace_of("thread-self") == os.fstat(self.own).st_ino

    def enter(self, namespace):
        if self.own is not None and LIBC.setns(namespace, CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "setns failed")

    @contextlib.contextmanager
    def of_machine(self):
        before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        self.enter(self.machine)
        try:
            yield
        finally:
            self.enter(before)
            os.close(before)

    def processes(self):
        if self.own is None:
            return set()
        own = os.fstat(self.own).st_ino
        pids = {int(name) for name in os.listdir("/proc") if name.isdigit()}
        return {pid for pid in pids if namespace_of(pid) == own} - {os.getpid()}

    def kill_processes(self, but=frozenset()):
        for _ in range(100):  # a process can fork between the listing and the signal
            left = self.processes() - but
            if not left:
                return
            for pid in left:
                with contextlib.suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
            time.sleep(0.1)
        pytest.fail(f"the processes {sorted(left)} do not end")


@pytest.fixture(scope="session", autouse=True)
def network():
    network = Network()
    yield network
    network.kill_processes()


@pytest.fixture(scope="session")
def machine_network(network):
    """Inside `with machine_network():`, new processes can reach the package mirror."""
    return network.of_machine


@pytest.fixture(autouse=True)
def isolated(request, network):
    before = network.processes()
    is_container = request.node.get_closest_marker("container")
    with network.of_machine() if is_container else contextlib.nullcontext():
        yield
    network.kill_processes(but=before)
