"""Each parser survives arbitrary bytes, and its fuzzer would find a planted bug.

The small size replays each corpus with the sanitizers, so luck cannot make it fail. The full size
also fuzzes each parser for a minute, measures what its corpus covers, and plants a bug.
tests/fuzz/targets.ini has the code to cover and the bugs.
"""

import configparser
import fnmatch
import json
import re
import shlex
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

TOP = Path(__file__).parents[3]
BUILD = TOP / "build/fuzz"
NAMES = sorted(file.stem.removeprefix("fuzz_") for file in TOP.glob("tests/fuzz/fuzz_*.c"))
TARGETS = configparser.ConfigParser(interpolation=None)
TARGETS.read(TOP / "tests/fuzz/targets.ini")


def output_of(*command, **options):
    return subprocess.check_output(command, text=True, **options)


def unpack(name, directory):
    directory.mkdir()
    output_of("tar", "-xf", TOP / f"tests/fuzz/corpus/{name}.tar.gz", "-C", directory)
    return directory


def code_to_cover(name):
    """Returns the patterns of function names for each file."""
    files = re.findall(r"(\S+\.[ch])\b((?:\s+[\w*]+(?!\S))*)", TARGETS[name]["covers"])
    return {file: functions.split() or ["*"] for file, functions in files}


def with_bug(name):
    target = TARGETS[name]
    text = (TOP / target["bug_in"]).read_text()
    assert target["right"] in text, f"the bug of {name} does not fit {target['bug_in']}"
    return text.replace(target["right"], target["wrong"])


def test_each_fuzzer_has_a_section():
    assert sorted(TARGETS.sections()) == NAMES


@pytest.mark.seconds(1)
@pytest.mark.parametrize("name", NAMES)
def test_the_section_fits_the_code(name):
    with_bug(name)
    for file, patterns in code_to_cover(name).items():
        functions = re.findall(r"^\w[^(\n]*?(\w+)\(", (TOP / file).read_text(), re.MULTILINE)
        assert [p for p in patterns if not fnmatch.filter(functions, p)] == [], f"not in {file}"


@pytest.mark.seconds(2)
@pytest.mark.parametrize("name", NAMES)
def test_no_input_of_the_corpus_breaks_the_parser(name, run, build, scratch):
    inputs = sorted(unpack(name, scratch / "corpus").iterdir())
    assert inputs
    # libFuzzer only replays, if its arguments are files.
    said = run(build.asan / f"fuzz_{name}", *inputs, nice=10)
    assert said.count("Executed /") == len(inputs)


# ---- the full size -------------------------------------------------------------------------------

@pytest.fixture(scope="module")
def fuzzers():
    subprocess.run(["cmake", "--preset", "fuzz"], cwd=TOP, check=True)
    subprocess.run(["cmake", "--build", BUILD, "--target", "fuzzers"], check=True)


def lines_missed(name, profile):
    """Returns the lines to cover that did not run, and the number of all lines to cover."""
    output_of("llvm-profdata", "merge", "-sparse", profile, "-o", f"{profile}.merged")
    report = output_of("llvm-cov", "export", "-format=lcov", f"-instr-profile={profile}.merged",
                       BUILD / f"fuzz_{name}")
    missed, total = [], 0
    for file, patterns in code_to_cover(name).items():
        record = re.search(rf"^SF:.*/{re.escape(file)}\n(?s:.*?)^end_of_record", report, re.M)[0]
        starts = {int(line): f for line, f in re.findall(r"^FN:(\d+),(?:.*:)?(\w+)", record, re.M)}
        for line, runs in re.findall(r"^DA:(\d+),(\d+)", record, re.M):
            function = starts.get(max((s for s in starts if s <= int(line)), default=0))
            if function and any(fnmatch.fnmatch(function, pattern) for pattern in patterns):
                total += 1
                missed += [f"{file}:{line}"] if runs == "0" else []
    return missed, total


def build_with_bug(name, directory):
    """Repeats the commands of the build. The linker sees the changed file before the right one."""
    source, program = directory / "planted.c", directory / "planted"
    source.write_text(with_bug(name))
    command = next(entry["command"]
                   for entry in json.loads((BUILD / "compile_commands.json").read_text())
                   if entry["file"] == str(TOP / TARGETS[name]["bug_in"]))
    output_of(*shlex.split(command.split(" -o ")[0]), "-w", "-c", source, "-o", f"{program}.o")
    link = output_of("ninja", "-t", "commands", "-s", f"fuzz_{name}", cwd=BUILD)
    link = link.replace(f" -o fuzz_{name} ", f" {program}.o -o {program} ")
    output_of(link, shell=True, cwd=BUILD)
    return program


@pytest.mark.full_only
@pytest.mark.seconds(300)  # the first test waits for the build
@pytest.mark.parametrize("name", NAMES)
def test_the_corpus_covers_the_parser(name, fuzzers, run, scratch):
    profile = scratch / "profile"
    run(BUILD / f"fuzz_{name}", "-runs=0", "-verbosity=0", unpack(name, scratch / "corpus"),
        LLVM_PROFILE_FILE=profile)
    missed, total = lines_missed(name, profile)
    print(f"{name}: the corpus runs {total - len(missed)} of {total} lines")
    assert total > 0 and len(missed) <= total / 10, " ".join(missed)


@pytest.mark.full_only
@pytest.mark.seconds(70)
@pytest.mark.parametrize("name", NAMES)
def test_a_minute_of_fuzzing_finds_only_the_planted_bug(name, fuzzers, run, seed, scratch):
    def fuzz(program, corpus, findings):
        return run(program, unpack(name, scratch / corpus), "-max_total_time=60", "-timeout=20",
                   f"-seed={seed % 2**31}", "-rss_limit_mb=1024", "-verbosity=0", "-print_funcs=0",
                   "-print_final_stats=1", f"-artifact_prefix={findings}", check=False)

    with ThreadPoolExecutor() as pool:  # one core for each of the two
        real = pool.submit(fuzz, BUILD / f"fuzz_{name}", "real", f"{TOP}/build/test-logs/{name}-")
        fuzz(build_with_bug(name, scratch), "planted-corpus", scratch / "finding-")
    assert real.result().code == 0, "the fuzzer found a bug; build/test-logs has the input"
    assert list(scratch.glob("finding-*")), "the fuzzer did not find the planted bug"
