"""An operator follows docs/runbook.md word by word. Only names of machines and paths differ."""
import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from lib.cluster import STANDBY, THREE_NODES
from lib.wait import eventually

PAGE = Path(__file__).parents[3] / "docs/runbook.md"
SECTIONS = {title: re.findall(r"^    (\S.*)$", text, re.MULTILINE)
            for title, text in re.findall(r"^## ([^\n]*)\n(.*?)(?=^## |\Z)", PAGE.read_text(),
                                          re.MULTILINE | re.DOTALL)}
EXIT_NOT_CONFIRMED = 22
ANNA, LI = "anna@beijing.test", "li@shanghai.test"


class Operator:
    def __init__(self, cluster, survivor="sh1"):
        self.cluster, self.survivor, self.commands = cluster, survivor, []
        self.config = cluster.dir / "operator/clusterctl.conf"

    def opens(self, title, alarm=None):
        assert self.commands == []
        self.commands = list(SECTIONS[title])
        if alarm:
            eventually(lambda: alarm in self.cluster.details())
        return self

    def runs(self, through=None):
        """Runs the next commands, up to the first that has this text. Returns its screen."""
        while self.commands:
            line = self.commands.pop(0)
            screen = eventually(lambda: self._run(self._here(line)), seconds=60)
            if through and through in line:
                return screen
        assert through is None
        return None

    def _here(self, line):
        nodes = self.cluster.nodes
        line = re.sub(r"(\w+):7410", lambda m: f"127.0.0.1:{nodes[m[1]].port}", line)
        for page, lab in {"mail-mx1": "hosts/mail-beijing.crt", "mx1": "mail-beijing",
                          "shenzhen": "witness", "/etc/mailquorum": self.survivor,
                          "10m": "20s"}.items():
            line = line.replace(page, lab)
        return re.sub(r"join (\w+).join", r"\g<0> --out \1", line)

    def _run(self, line):
        def call(*more):
            return subprocess.run([self.cluster.lab.build / "bin" / program, *words, *more],
                                  cwd=self.cluster.dir, capture_output=True, text=True, timeout=120,
                                  env={"MAILQUORUM_CONFIG": str(self.config),
                                       "ASAN_OPTIONS": "detect_leaks=0"})

        program, *words = shlex.split(line)
        done = call()
        if done.returncode == EXIT_NOT_CONFIRMED:
            done = call("--apply", re.search(r"PLAN (\w+)", done.stdout)[1], "--reason", "x")
        # A report that lists mail is yellow.
        assert done.returncode in (0, 10 * (words[0] == "report")), (
            f"{line}: {done.stdout}{done.stderr}")
        if words[0] == "join":  # on an installed machine it starts the node
            (self.cluster.dir / words[1]).unlink()
            self.cluster.nodes[words[-1]].start()
        return done.stdout or "silent"


def lose_disk(node):
    node.kill()
    shutil.rmtree(node.dir / "data")


def test_each_section_has_a_test():
    assert [title for title in SECTIONS if f'"{title}"' not in Path(__file__).read_text()] == []


@pytest.mark.seconds(60)
def test_the_disasters_of_nodes(cluster, lab):
    cluster.start(THREE_NODES)
    bj1, sh1, wit1 = cluster.nodes.values()
    operator = Operator(cluster)
    cluster.ctl("user assign anna mail-beijing")
    cluster.ctl("dict set prefs key saved --user anna")
    operator.opens("Before").runs()

    lose_disk(bj1)
    bj1.start()
    operator.opens("A node has lost its disk", "DISK_EMPTY").runs()

    sh1.take_snapshot()
    eventually(lambda: cluster.ctl("dict set prefs key later --user anna"))
    eventually(lambda: "\nlater\n" in sh1.ctl("dict get prefs key --user anna --local").stdout)
    sh1.go_back()
    operator.opens("A node went back to a machine snapshot", "WENT_BACK").runs()

    operator.opens("The key of the witness is stolen").runs("cert revoke")
    eventually(lambda: "REVOKED" in cluster.findings())
    lose_disk(wit1)
    operator.runs()

    for node in cluster.nodes.values():
        lose_disk(node)
    shutil.copy(lab.dir / "topology.ini", cluster.dir)
    operator.opens("All is lost but a backup").runs("snapshot restore")
    operator.config = cluster.dir / "new/operator/clusterctl.conf"
    for node in cluster.nodes.values():
        node.dir = cluster.dir / "new" / node.name
    cluster.tune_nodes()
    for node in cluster.nodes.values():
        node.start()
    operator.runs()
    assert bj1.ctl("dict get prefs key --user anna").stdout == "saved\n"


@pytest.fixture
def anna(sites, beijing, ledger):
    """Her first messages are at both sites."""
    sites.start(ANNA, LI, nodes=THREE_NODES, feed={"feed.lease_ttl": "2s"})
    client = ledger.client(ANNA)
    client.gets_mail_by_lmtp(at=beijing, count=3)
    sites.wait_until_equal(ANNA)
    return client


def burn_with_new_mail(beijing, anna):
    beijing.feed.crash()
    anna.gets_mail_by_lmtp(at=beijing, count=3)
    beijing.burn()


def bring_the_mail_home(sites, operator, ledger):
    eventually(lambda: sites.cluster.home_of(ANNA), equals="shanghai")
    sites.beijing.dovecot.start()
    sites.beijing.feed.start()
    eventually(lambda: "MQ-COPY-USER" in sites.cluster.details())
    operator.runs()
    eventually(lambda: ledger.lost(sites.shanghai), equals=[])


@pytest.mark.seconds(70)
def test_keys_are_stolen_and_a_site_burns(sites, beijing, cluster, ledger, anna):
    operator = Operator(cluster)
    operator.opens("The key of an operator or a mail host is stolen").runs("cert renew mail-mx1")
    beijing.feed.stop()
    beijing.feed.start()
    operator.runs()

    burn_with_new_mail(beijing, anna)
    lose_disk(cluster.nodes["bj1"])
    operator.opens("One data centre burns", "SITE_DOWN").runs("join")
    bring_the_mail_home(sites, operator, ledger)


@pytest.mark.seconds(70)
def test_a_site_and_the_witness_burn(sites, beijing, cluster, ledger, anna):
    lose_disk(cluster.nodes["wit1"])
    burn_with_new_mail(beijing, anna)
    operator = Operator(cluster).opens("A data centre and the witness burn", "NO_QUORUM")
    cluster.bind(operator.runs("recover --config"))
    operator.runs("join wit1")
    bring_the_mail_home(sites, operator, ledger)


@pytest.mark.seconds(80)
def test_both_sites_burn(sites, beijing, shanghai, cluster, ledger):
    singapore, anna = sites.add_singapore(), ledger.client(ANNA)
    sites.start(ANNA, LI, nodes=THREE_NODES | STANDBY, paired=False, feed={"feed.lease_ttl": "2s"})
    anna.gets_mail_by_lmtp(at=beijing, count=3)
    ledger.client(LI).gets_mail_by_lmtp(at=shanghai)
    sites.pair()
    sites.wait_until_equal(ANNA, LI)
    eventually(cluster.says_all_mail_is_twice)
    cluster.nodes["wit1"].kill()
    for site in (beijing, shanghai):
        site.burn()
        site.lose_disks()

    operator = Operator(cluster, "sg1").opens("Both data centres burn", "NO_QUORUM")
    cluster.bind(operator.runs("recover --config"))
    operator.runs("failover shanghai")
    eventually(lambda: [cluster.home_of(ANNA), cluster.home_of(LI)], equals=["singapore"] * 2)
    anna.gets_mail_by_lmtp(at=singapore)
    operator.runs("join sh1")
    for site in (beijing, shanghai):
        site.dovecot.start()
        site.feed.start()
    operator.runs()
    eventually(lambda: ledger.lost(beijing) + ledger.lost(shanghai), equals=[])
