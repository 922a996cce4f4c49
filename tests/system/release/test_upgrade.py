"""A site of release 1.0.0 is upgraded while mail flows. All that it has stored still opens.

The test builds that commit, follows docs/upgrade.md, restores the old backup, and burns a site.
"""
import contextlib
import itertools
import re
import shutil
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from lib import shadows
from lib.ordinary.traits import ANNA, BORIS, CHEN, FAILING, WORKING
from lib.shadows import LATER
from lib.wait import eventually

TOP = Path(__file__).resolve().parents[3]
RELEASE_1_0_0 = "9f93198b"
TRAITS = {"stock_config", "sql", "aliases", "plus_addressing", "quota"}  # 1.0.0 can serve these
WAITING = 3  # messages in Beijing's queue
pytestmark = pytest.mark.root


@pytest.fixture
def old_build(run):
    source = TOP / "build" / RELEASE_1_0_0
    if not (source / "built").exists():
        source.mkdir(exist_ok=True)
        run("bash", "-c", f"""set -eo pipefail; git archive {RELEASE_1_0_0} | tar -xC "$0"; cd "$0"
            cmake -G Ninja -B out -DCMAKE_BUILD_TYPE=None -DMQ_TESTS=OFF >cmake.log
            ninja --quiet -C out; touch built""", source, nice=5)
    return source / "out"


@pytest.mark.seconds(240)
def test_a_site_of_the_first_release_keeps_all_it_has(old_build, ordinary, sites, beijing, shanghai,
                                                      cluster, link, lab, ledger):
    def install(machine, build):
        """As a package does, it replaces the programs under the same paths."""
        path = lab.installed[machine] = lab.dir / f"usr-{machine}"
        path.with_suffix(".new").symlink_to(build)
        path.with_suffix(".new").replace(path)

    def nothing_is_lost(at):
        eventually(lambda: ledger.missing(at) + ledger.lost(at), equals=[])
        assert ledger.surplus(at) == ledger.reused_numbers() == ledger.renumbered() == []

    @contextlib.contextmanager
    def step(title):
        print(title)
        with mail_flows(ordinary):
            yield
            eventually(lambda: cluster.ctl("status --exit-when-healthy --timeout 20s"))
        nothing_is_lost(at=beijing)

    print("Release 1.0.0 stores mail, kept mail, a moved user, shadows and a backup.")
    for machine in ("admin", "bj1", "bj2", "sh1", "sh2", "wit1", "mail-beijing", "mail-shanghai"):
        install(machine, old_build)
    sites.retry_soon()
    ordinary.start(**{trait: trait in TRAITS for trait in WORKING | FAILING})
    anna, outside = ledger.client(ANNA), ordinary.outside
    kept = anna.appends(at=beijing, count=3, folder="INBOX")
    sites.wait_until_read_back(ANNA)
    anna.deletes(kept, at=beijing)
    eventually(lambda: len(shanghai.dovecot.kept_files(ANNA)) >= len(kept))
    cluster.change(f"switchover --user {BORIS}", confirm=BORIS)
    for site in sites:
        ordinary.day(at=site)
    waiting = outside.gets_mail(LATER, at=beijing, count=WAITING)
    nothing_is_lost(at=beijing)
    backup = lab.dir / "old.mqsnap"
    eventually(lambda: cluster.ctl(f"snapshot save {backup}"))
    eventually(lambda: cluster.severity() in ("ok", "blue"))

    nodes = lab.random.sample(list(cluster.nodes.values()), len(cluster.nodes))
    for node in nodes:
        with step(f"The node {node.name} is upgraded. The first one also goes back once."):
            for build in [lab.build, old_build] * (node is nodes[0]) + [lab.build]:
                install(node.machine, build)
                assert node.stop() == 0
                node.start()
                cluster.wait_until_whole()
    with step("The operator is upgraded, and raises the feature level if status says so."):
        install("admin", lab.build)
        for line in re.findall(r"config set cluster\.feature_level \d+", cluster.details())[:1]:
            cluster.apply_plan(line)
        eventually(lambda: cluster.ctl("verify --deep"))
    for site in lab.random.sample(list(sites), 2):
        with step(f"The mail host of {site.name} is upgraded."):
            upgrade_mail_host(site, link, lambda: install(site.feed.machine, lab.build))
            eventually(sites.stage, equals="armed")
            for each in sites:  # at a reload Dovecot may save a message, and then give no answer
                ledger.may_double(each.postfix.unanswered())

    print("All nodes are lost, and the backup of 1.0.0 takes their place.")
    restore(cluster, sites, backup)
    with step("The restored cluster knows the homes."):
        homes = eventually(lambda: [cluster.home_of(user) for user in (ANNA, BORIS, CHEN)])
        assert homes == ["beijing", "shanghai", "shanghai"]

    print("The mail that 1.0.0 has kept comes back.")
    assert not set(kept) & set(anna.reads(at=beijing))
    cluster.change(f"undelete {ANNA} --since 1h", confirm=ANNA)
    eventually(lambda: set(kept) - set(anna.reads(at=beijing)), equals=set())
    sites.wait_until_equal(*ordinary.users)
    shadows.wait_until_protected(cluster)
    eventually(sites.stage, equals="armed")

    print("Beijing burns. Only shadows of 1.0.0 have the mail that waits there.")
    assert outside.lost() == sorted(waiting)
    beijing.burn()
    outside.opens()
    shadows.wait_until_replayed(shanghai)
    ordinary.day(at=shanghai)
    eventually(lambda: outside.lost() + ledger.missing(shanghai) + ledger.lost(shanghai), equals=[])
    assert set(kept) <= set(anna.reads(at=shanghai))
    assert outside.doubled() == ledger.surplus(shanghai) == ledger.reused_numbers() == []


@contextlib.contextmanager
def mail_flows(ordinary):
    """A sender who gets a 451 gives up. At the end each site must have taken a whole round."""
    def send():
        for site in itertools.cycle(ordinary.sites):
            began = time.monotonic()
            with contextlib.suppress(OSError):
                ordinary.mail_arrives(at=site)
                last_round[site] = began
            if ends.wait(1.5):
                return

    ends, last_round = threading.Event(), dict.fromkeys(ordinary.sites, 0)
    with ThreadPoolExecutor(1) as pool:
        sender = pool.submit(send)
        try:
            yield
            done = time.monotonic()
            eventually(lambda: sender.done() or min(last_round.values()) > done)
        finally:
            ends.set()
    sender.result()


def upgrade_mail_host(site, link, install):
    """The package restarts feed and guard. Then the operator configures, and restarts the feed.

    The new feed starts without its partner, which could replace what the feed fails to read.
    """
    install()
    for program in (site.feed, site.guard):
        assert program.stop() == 0
    link.cut("mail-*")
    for program in (site.guard, site.feed):
        program.start()
    resumes = eventually(lambda: site.feed.events("copy.resumes")[1])
    assert site.feed.events("shadow.notes_lost") == []
    if site.name == "beijing":  # its user with the full mailbox has got nothing new
        assert "users=0" not in resumes
    else:
        started = time.monotonic()
        said = eventually(lambda: [
            feed for feed in site.cluster.ask("feed show mail-shanghai")["feeds"]
            if feed["age_seconds"] < time.monotonic() - started - 1])
        assert said[0]["shadows"]["of_partner"] >= WAITING
    link.heal()
    site.feed.configure("--yes")
    assert site.feed.stop() == 0
    site.feed.start()


def restore(cluster, sites, backup):
    """As "All is lost but a backup" in docs/runbook.md. The new nodes have the old addresses."""
    lab, old, new = cluster.lab, cluster.dir, cluster.lab.dir / "new"
    lab.kill(cluster.nodes.values())
    topology = lab.dir / "topology.ini"
    topology.write_text(topology.read_text().replace(str(old), str(new)))
    screen = cluster.ctl(f"snapshot restore {backup} --from {topology} --out {new} "
                         f"--ca {old}/ca").stdout
    cluster.dir = new
    for node in cluster.nodes.values():
        shutil.rmtree(node.dir)
        node.dir = new / node.name
    cluster.tune_nodes()
    cluster.start_nodes()
    for site in sites:
        site.feed.settings["feed.cluster_id"] = re.search(r"cluster_id=([\w-]+)", screen)[1]
        site.feed.stop()
        site.feed.start()
