"""The two commands of the README pass on a fresh Debian, with nothing installed by hand.

It needs Docker. At the small size the seed draws Debian 12 or 13, and the tests are the quick ones.
"""
import re
from pathlib import Path

import pytest

from lib.containers import TOP, Fresh, debian_releases
from lib.lab import run as run_short
from lib.machines import OWN_CGROUPS

pytestmark = pytest.mark.container
pytest_generate_tests = debian_releases


@pytest.fixture
def debian(lab, run, image_tag, release):
    loops = [f"--device={path}" for path in Path("/dev").glob("loop*")]  # core/disks mounts images
    # Volumes, because programs start several times more slowly from fuse-overlayfs.
    debian = Fresh(lab, run, release, *loops, *"""-v /usr -v /var -v /src -v /tmp --shm-size 1g
        --cap-add SYS_ADMIN --cap-add NET_ADMIN --cap-add SYS_PTRACE --cgroupns private
        --security-opt seccomp=unconfined --security-opt apparmor=unconfined
        --security-opt systempaths=unconfined -e MQ_SEED""".split())
    # The kernel of a real machine has its cgroups mounted. Debian's own image has `mount`.
    debian.sh(f"apt-get update -qq && apt-get install -y mount && {OWN_CGROUPS}")
    run_short("docker", "cp", TOP / ".git", f"{debian.id}:/src")
    return debian


@pytest.mark.seconds(500)
def test_the_demo_passes(debian):
    assert re.search(r"(\d+) messages accepted, \1 delivered, 0 lost", debian.sh("./demo.sh"))


@pytest.mark.seconds(700, full=5400)
def test_the_tests_pass(debian, full):
    assert " 0 failed, 0 skipped" in debian.sh("./test.sh" if full else "./test.sh quick")
