"""The lab starts as docker/README.md says, and loses no mail in any situation. Needs Docker.

The small size puts the programs of the build into the images. The full size compiles them there, as
the line of that page does, and runs all situations of docker/failover-test three times.
"""
import json
import re
import socket
from pathlib import Path

import pytest

TOP = Path(__file__).parents[3]
NEWER_COMPOSE = """apt-get update -qq &&
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq docker-compose >/dev/null &&
    docker-compose version && docker-compose -f /lab/compose.yml config -q"""


@pytest.mark.seconds(2)
def test_only_a_missing_docker_is_a_reason_to_skip(run, scratch):
    def failover_test(path):
        return run("docker/failover-test", check=False, DOCKER_HOST=f"unix://{path}")

    skipped = failover_test(scratch / "none")
    assert skipped.code == 77 and skipped.startswith("skipped: there is no Docker here")
    with socket.socket(socket.AF_UNIX) as deaf:
        deaf.bind(str(scratch / "deaf"))
        assert failover_test(scratch / "deaf").code == 1


@pytest.mark.seconds(10)
def test_dockerignore_leaves_all_that_cmake_needs(run):
    run("bash", "-o", "pipefail", "-c",
        """tar -c --exclude-from=<(sed 's,^,./,' .dockerignore) . | tar -x -C "$MQ_TMP" &&
           cd "$MQ_TMP" && cmake --preset release""")


@pytest.mark.container
@pytest.mark.seconds(40)
def test_the_docker_compose_of_debian_13_reads_the_file(run, image_tag):
    run("docker/base-image.sh", "13")
    run("docker", "run", "--rm", "-v", f"{TOP}/docker:/lab:ro", "mailquorum-base:13",
        "bash", "-c", NEWER_COMPOSE)


# This is one test, because two labs at once are too much for a small machine.
@pytest.mark.container
@pytest.mark.seconds(800, full=3000)
def test_the_readme_starts_the_lab_and_all_situations_pass(run, build, full, image_tag):
    page = (TOP / "docker/README.md").read_text()
    start, status = re.findall(r"^    (.*?) +#", page, re.MULTILINE)
    if not full:
        start = start.replace("docker/build", f"docker/build --prebuilt {build.release}")
    own_lab = {"COMPOSE_PROJECT_NAME": f"mq{image_tag}", "LAB_IMAP": "", "LAB_MX_BEIJING": "",
               "LAB_MX_SHANGHAI": "", "LAB_CONSOLE": ""}
    try:
        run("bash", "-c", start, **own_lab)
        run("bash", "-c", status, **own_lab)  # it exits with 0 at once
        pairs = json.loads(run("docker/ctl", "-o", "json", "explain", **own_lab))["data"]["pairs"]
        assert [pair["stage"] for pair in pairs] == ["armed"]
    finally:
        run("docker/lab-remove", **own_lab)

    node = ("docker", "run", "--rm", "--network", "none", f"mailquorum-node:{image_tag}")
    assert run(*node, "id", "-u").strip() == "65532"
    assert run(*node, "sh", "-c", "command -v gcc || command -v cmake || command -v make || true"
               ) == ""

    for _ in range(3 if full else 1):
        assert "7 of 7 situations have passed" in run("docker/failover-test", "all")
