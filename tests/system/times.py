"""Records the processor time and the waiting of each test in build/test-logs/times.tsv.

Each worker has a cgroup, which also counts the daemons of its tests, and those that were killed.
That needs root. Containers are not counted.
"""
import contextlib
import os
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from lib.guard import hierarchies

FILE = Path(__file__).resolve().parents[2] / "build/test-logs/times.tsv"
ROWS_SHOWN = 10


@pytest.fixture(scope="session")
def worker_cgroup() -> Iterator[Path | None]:
    parent = next((path for path in hierarchies() if (path / "cpu.stat").exists()), None)
    if not parent or not os.access(parent, os.W_OK):
        yield None
        return
    own = parent / f"mq-tests.{os.getpid()}"
    own.mkdir()
    (own / "cgroup.procs").write_text("0")
    yield own
    (parent / "cgroup.procs").write_text("0")
    with contextlib.suppress(OSError):  # a killed process has not ended yet
        own.rmdir()


@pytest.fixture(autouse=True)
def timed(request: pytest.FixtureRequest, worker_cgroup: Path | None) -> Iterator[None]:
    def processor_seconds() -> float:
        return int((worker_cgroup / "cpu.stat").read_text().split()[1]) / 1e6

    if not worker_cgroup:
        yield
        return
    began, before = time.monotonic(), processor_seconds()
    yield
    seconds, used = time.monotonic() - began, processor_seconds() - before
    with FILE.open("a") as file:
        file.write(f"{used:.1f}\t{max(0, seconds - used):.1f}\t{request.node.nodeid}\n")


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput") and not config.option.collectonly:
        FILE.parent.mkdir(parents=True, exist_ok=True)
        FILE.write_text("processor_s\twaiting_s\ttest\n")


def pytest_terminal_summary(terminalreporter) -> None:
    if terminalreporter.config.option.collectonly:
        return
    rows = sorted(((float(used), float(waited), test) for used, waited, test in
                   (line.split("\t") for line in FILE.read_text().splitlines()[1:])), reverse=True)
    if len(rows) > 1:
        terminalreporter.section(f"seconds of processor and of waiting; all are in {FILE}")
        total = sum(row[0] for row in rows), sum(row[1] for row in rows), "all tests"
        for used, waited, test in (*rows[:ROWS_SHOWN], total):
            terminalreporter.line(f"{used:6.0f} {waited:6.0f}  {test}")
