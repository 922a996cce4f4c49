"""Images and containers, for tests with the mark `container`."""
import os
import subprocess
from pathlib import Path

import pytest

from lib.lab import run

TOP = Path(__file__).resolve().parents[3]


def debian_releases(metafunc):
    """A pytest_generate_tests() for `release`. At the small size the seed draws Debian 12 or 13."""
    if "release" in metafunc.fixturenames:
        drawn = 12 + int(os.environ["MQ_SEED"]) % 2
        metafunc.parametrize("release", (12, 13) if metafunc.config.getoption("full") else (drawn,))


def copy_sources(lab, container, directory):
    sources = lab.dir / "sources.tar"
    run("tar", "-cf", sources, "-C", TOP, "--mode=a+rX", "--exclude=./build", "--exclude=./.git",
        ".")
    run("docker", "cp", sources, f"{container}:/srv")
    run("docker", "exec", container, "sh", "-ec",
        f"mkdir -p {directory}; tar -xf /srv/sources.tar -C {directory}")


class Fresh:
    """A fresh Debian without systemd, with the sources in /src. It ends with the lab."""

    def __init__(self, lab, run_long, release, *options):
        self.lab, self._run_long = lab, run_long
        run_long("docker/base-image.sh", release)
        self.id = run("docker", "run", "-d", "-w", "/src", *options, f"mailquorum-base:{release}",
                      "bash", "-c", "sleep infinity & wait").stdout.strip()  # it reaps orphans
        lab.cleanups.append(lambda: run("docker", "rm", "-fv", self.id))
        copy_sources(lab, self.id, "/src")

    def sh(self, script, code=0):
        """Returns all output. The script may run for as long as the test."""
        __tracebackhide__ = True
        output = self._run_long("docker", "exec", self.id, "bash", "-ec", script, check=False)
        assert code in (None, output.code), f"{script} ended with {output.code}"
        return output

    def write(self, path, text):
        run("docker", "exec", "-i", self.id, "sh", "-c", f"cat >{path}; chmod 755 {path}",
            input=text)


@pytest.fixture
def run_on_debian13(lab, run):
    """run_on_debian13(TARGETS, COMMAND) builds the targets in a container, and runs the command.

    $MQ_BUILD is that release build.
    """
    def run_there(targets, command):
        # Volumes, because programs start several times more slowly from fuse-overlayfs.
        debian = Fresh(lab, run, 13, *"""-v /usr -v /src -v /tmp --shm-size 1g
            --cap-add SYS_ADMIN --security-opt seccomp=unconfined --security-opt apparmor=unconfined
            -e MQ_SEED -e MQ_PATIENCE -e MQ_BUILD=/src/build/release""".split())
        debian.sh("""tools/install-deps.sh build; tools/install-deps.sh demo
            apt-get install -y mount dovecot-sieve iproute2""")
        debian.sh(f"cmake --preset release; cmake --build --preset release --target {targets}")
        return debian.sh(command)

    return run_there


@pytest.fixture
def image_tag(monkeypatch):
    """The scripts of docker/ use this tag. Its images go at the end, and those of a user stay."""
    if subprocess.run("docker version", shell=True, capture_output=True).returncode != 0:
        if os.path.exists("/var/run/docker.sock"):
            pytest.fail("There is a Docker socket, but docker does not answer.")
        pytest.skip("there is no Docker here")
    tag = f"test{os.getpid()}"
    monkeypatch.setenv("MAILQUORUM_TAG", tag)
    yield tag
    for command in (f"rm mailquorum-node:{tag} mailquorum-lab:{tag}",
                    f"prune -f --filter label=mailquorum.tag={tag}"):
        subprocess.run(["docker", "image", *command.split()], capture_output=True)
