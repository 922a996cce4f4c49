"""Log, database and small files lose nothing on disks that drop unsynced writes.

Three unit tests cut the power at every call. They also leave out each named sync, and must then
notice a loss. This test checks that they know every sync of the sources.
"""

import re
from pathlib import Path

import pytest

TOP = Path(__file__).parents[3]
TESTS = ["test_log_crash", "test_db_crash", "test_data_directory_crash"]
SITE = r'"((?:log|birth|environment|checkpoint|install|data_directory)\.[a-z_.]+)"'
SYNC = r"(?:disk_sync|disk_sync_dir|env_sync|disk_replace_file|record_file_write)\(.*"


def text_of(*patterns):
    files = [list(TOP.glob(pattern)) for pattern in patterns]
    assert all(files), f"one of {patterns} names no file"
    return "".join(file.read_text() for found in files for file in found)


@pytest.mark.seconds(1)
def test_a_unit_test_leaves_out_each_sync():
    sites = re.findall(SITE, text_of("raft/log*.c", "storage/*.c", "node/*.c", "node/data/*.c"))
    for call in re.findall(SYNC, text_of("raft/**/*.c", "storage/*.c", "node/**/*.c")):
        sites += re.findall(r'"([a-z_]+\.[a-z_.]+)"', call)
    tests = text_of(*(f"tests/unit/*/{name}.c" for name in TESTS))
    assert sites
    assert {site for site in sites if f'"{site}"' not in tests} == set()


@pytest.mark.full_only
@pytest.mark.seconds(60)
def test_the_release_build_loses_nothing(run, build):
    for name in TESTS:
        run(build.release / name)


@pytest.mark.full_only
@pytest.mark.container
@pytest.mark.seconds(400)
def test_the_lmdb_of_debian_13_loses_nothing(run_on_debian13):
    run_on_debian13(" ".join(TESTS), " && ".join(f"$MQ_BUILD/{name}" for name in TESTS))
