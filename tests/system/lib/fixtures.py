"""The fixtures of the system tests. A test starts what it needs, and the lab ends all of it.

    def test_mail_is_copied(sites, beijing, shanghai, ledger):
        sites.start("anna@beijing.test", postfix=True, delay_ms=30)
        ledger.client("anna@beijing.test").gets_mail(at=beijing, count=10)
        eventually(lambda: ledger.lost(shanghai), equals=[])

A test that needs other parts makes them in its lab: Dovecot(lab, "third"), Process(lab, "haproxy").
"""
import pytest

from lib import builds
from lib.cluster import Cluster
from lib.lab import Lab
from lib.ledger import Ledger
from lib.link import Link
from lib.machines import Machines
from lib.members import Members
from lib.ordinary.site import Ordinary
from lib.sites import Sites


@pytest.fixture
def lab(request, build, full, seed, network):
    """Each test draws its own choices from the seed."""
    lab = Lab(build.release, f"{seed} {request.node.name}", network.of_machine,
              has_own_network=network.is_own())
    if not full:
        mark = request.node.get_closest_marker("sanitized")
        programs = mark.args if mark else builds.draw(request.path.parent.name, lab.random)
        lab.build = builds.mix(lab.dir / "build", build.release, build.asan, programs)
        lab.make_small()
    failed_before = request.session.testsfailed
    yield lab
    lab.close(failed=request.session.testsfailed > failed_before)


@pytest.fixture
def cluster(request, lab):
    cluster = Cluster(lab)
    failed_before = request.session.testsfailed
    yield cluster
    if request.session.testsfailed > failed_before:
        cluster.show_status()


@pytest.fixture
def members(cluster, full):
    return Members(cluster, full)


@pytest.fixture
def link(lab):
    return Link(lab)


@pytest.fixture
def sites(cluster, link):
    """sites.start() starts the cluster and the link, too."""
    return Sites(cluster, link)


@pytest.fixture
def beijing(sites):
    return sites.beijing


@pytest.fixture
def shanghai(sites):
    return sites.shanghai


@pytest.fixture
def ordinary(sites, ledger, full):
    """ordinary.start() starts the sites, too."""
    return Ordinary(sites, ledger, full)


@pytest.fixture
def machines(request, lab, image_tag, run):
    machines = Machines(lab, image_tag, run)
    failed_before = request.session.testsfailed
    yield machines
    machines.remove(show_logs=request.session.testsfailed > failed_before)


@pytest.fixture
def ledger():
    return Ledger()
