"""The images of docker/, for tests with the mark `container`."""
import os
import subprocess

import pytest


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
