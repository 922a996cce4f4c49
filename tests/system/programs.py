"""Fixtures that run one long program to its end: a tool of the build, or a script of the project.

It starts in the top folder, and gets the builds as MQ_BUILD_GCC, MQ_BUILD_ASAN and MQ_BUILD, and an
empty directory as MQ_TMP. It exits with 0 if all is well. It exits with 77, or prints
`skipped NAME: WHY`, if this machine lacks something. Root can install everything, so for root that
is a failure.
"""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import tempfile
import time
from pathlib import Path

import pytest

TOP = Path(__file__).resolve().parents[2]
EXIT_SKIPPED = 77


class Output(str):
    """What a program has printed, and its exit code."""

    code = 0

    def number(self, pattern):
        """The group of the last match of the pattern."""
        found = re.findall(pattern, self, re.MULTILINE)
        assert found, f"the output has no line like {pattern}"
        return float(found[-1])


def end(process):
    """Ends the process group. A script gets some time to remove its mounts and containers."""
    with contextlib.suppress(ProcessLookupError, subprocess.TimeoutExpired):
        os.killpg(process.pid, signal.SIGTERM)
        process.wait(60)
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)


def show_hang(process):
    """Prints the processes of this worker with what they wait for."""
    net = str(os.stat(f"/proc/{process.pid}/ns/net").st_ino)
    table = subprocess.run(["ps", "-eH", "-o", "netns,stat,etimes,wchan:24,args"],
                           capture_output=True, text=True, errors="replace").stdout
    print("The program has not ended. State, age in seconds, and kernel function of each process:")
    print(*(row[len(net):][:160] for row in table.splitlines() if row.startswith(net)), sep="\n")


def follow(command, environment, nice):
    # The output goes to a file. A daemon that the program has started would keep a pipe open.
    with tempfile.NamedTemporaryFile() as log, open(log.name, errors="replace") as reader:
        # A new session would get a share of the processor of its own, whatever its priority is.
        process = subprocess.Popen(["nice", f"-n{nice}", *command], cwd=TOP, env=environment,
                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                   start_new_session=not nice, process_group=0 if nice else None)
        try:
            while process.poll() is None:
                print(reader.read(), end="", flush=True)
                time.sleep(0.05)
        finally:
            if process.poll() is None:
                show_hang(process)
            end(process)
            print(reader.read(), end="", flush=True)
        reader.seek(0)
        output = Output(reader.read())
    output.code = process.returncode
    return output


def judge(name, output):
    __tracebackhide__ = True
    lines = output.splitlines()
    failures = [line for line in lines if line.startswith(("FAILED", "VIOLATION"))]
    if output.code not in (0, EXIT_SKIPPED):
        pytest.fail("\n".join([f"{name} exited with {output.code}", *(failures or lines[-5:])]))
    skipped = lines[-1:] if output.code else [x for x in lines if re.match(r"skipped \S+: ", x)]
    if output.code or skipped:
        (pytest.fail if os.geteuid() == 0 else pytest.skip)(f"{name}: {'; '.join(skipped)}")


@pytest.fixture
def scratch(request):
    """An empty directory with a path short enough for unix sockets. A failure keeps its logs."""
    directory = Path(tempfile.mkdtemp(prefix="mq"))
    directory.chmod(0o711)  # feeds and mail servers have users of their own
    failed_before = request.session.testsfailed
    yield directory
    if request.session.testsfailed > failed_before:
        kept = TOP / "build/test-logs" / request.node.name
        shutil.rmtree(kept, ignore_errors=True)
        kept.mkdir()
        for log in filter(Path.is_file, directory.rglob("*log")):
            shutil.copy(log, kept / "-".join(log.relative_to(directory).parts))
    shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture
def run(request, build, scratch):
    """run(PROGRAM, ARGUMENT..., VARIABLE=VALUE...) returns the Output.

    PROGRAM may name a file beside the test. The test fails if the program does, unless `check` is
    false. Give `nice=10` to a program that only computes, so that it delays no real daemon.
    """
    def run(program, *arguments, check=True, nice=0, **variables):
        __tracebackhide__ = True
        beside = request.path.parent / program
        command = [str(word) for word in (beside if beside.is_file() else program, *arguments)]
        variables = {"MQ_BUILD_GCC": build.gcc, "MQ_BUILD_ASAN": build.asan,
                     "MQ_BUILD": build.release,
                     "MQ_TMP": tempfile.mkdtemp(dir=scratch), **variables}
        if nice:  # each simulated world maps new memory: huge pages halve its processor time
            variables["GLIBC_TUNABLES"] = "glibc.malloc.hugetlb=1"
        print("$", *command)
        output = follow(command, os.environ | {k: str(v) for k, v in variables.items()}, nice)
        if check:
            judge(Path(program).name, output)
        return output

    return run


class Simulator:
    """Runs tests/sim. `sim --seed N --nodes K --verbose` of the same build repeats a violation."""

    def __init__(self, run, build, full, seed):
        self.run, self.full = run, full
        self.program = build.release / "sim"
        self.first = seed % 1000000
        self.jobs = os.cpu_count() if full else 1

    def one(self, seed, *options, program=None):
        return self.run(program or self.program, "--seed", seed, *options, nice=10)

    def many(self, *options, program=None):
        """The options must have --count, or at the full size --minutes."""
        return self.run(program or self.program, "--from", self.first, "--jobs", self.jobs,
                        *options, nice=10)

    def finds(self, plant, *options):
        """The small size always tries the same worlds, so that luck cannot make it fail."""
        first, minutes = (self.first, 3) if self.full else (1, 20)
        self.run(self.program, "--plant", plant, "--from", first, "--minutes", minutes,
                 "--jobs", self.jobs, *options, nice=10)


@pytest.fixture
def sim(run, build, full, seed):
    return Simulator(run, build, full, seed)
