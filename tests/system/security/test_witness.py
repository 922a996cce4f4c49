"""The witness can read nothing in the log that it keeps, and its key opens nothing else."""
import contextlib
import re
import shutil
from pathlib import Path

import pytest

from lib.cluster import THREE_NODES
from lib.holder import Holder, addresses, start_one_shard
from lib.lab import run
from lib.wait import eventually

ANNA = "anna@example.org"
SECRET = "hunter2-4711081542"
READ = f"dict get prefs one --user {ANNA}"
EXIT_CONFIG = 78


def write(cluster, key):
    eventually(lambda: cluster.ctl(f"dict set prefs {key} {SECRET} --user {ANNA}"))


def start(cluster, *nodes):
    for node in nodes:
        node.start()
    cluster.wait_until_whole()


def its_disk_has_no_secret(cluster, sh1, wit1):
    write(cluster, "one")
    sh1.kill()
    write(cluster, "two")  # besides the leader, only the witness has this one
    start(cluster, sh1)
    for node, grep_code in ((wit1, 1), (sh1, 0)):
        assert node.stop() == 0
        run("grep", "-rqaF", SECRET, node.dir / "data", code=grep_code)
        start(cluster, node)


def its_key_opens_nothing(cluster, bj1, sh1, wit1):
    thief, loot = Holder(cluster, wit1.dir / "node.crt"), cluster.lab.dir / "stolen"
    assert re.search("DENIED|may not do that", thief.is_refused(f"snapshot save {loot}"))
    assert not loot.exists()
    assert "may not do that" in thief.is_refused(f"--node bj1 mailbox list {ANNA}")

    assert wit1.stop() == 0  # a node keeps one connection of each peer, and the thief needs it
    for node in (bj1, sh1):
        thief.tool(f"hostile --mode forward --node {addresses(node)} --cluster {thief.cluster_id} "
                   f"--bootstrap {wit1.dir}/bootstrap.pb --name wit1 --id 3")
    start(cluster, wit1)


def a_data_node_answers_in_its_place(cluster, bj1, wit1):
    eventually(lambda: cluster.ctl("--node wit1 status"))
    assert cluster.ctl(f"--node wit1 {READ}").stdout == f"{SECRET}\n"

    admin = Holder(cluster)
    witness_first = "".join(f"\nnode = {node.name}@{addresses(node)}" for node in (wit1, bj1))
    text = re.sub(r"(?m)^node = .*", "", admin.config_file.read_text())
    admin.config_file.write_text(text.replace("[cluster]", "[cluster]" + witness_first))
    assert admin.ctl(READ).stdout == f"{SECRET}\n"


def does_not_start(node, reason):
    done = run(node.lab.build / "bin/mailquorumd", "--config", node.dir / "mailquorumd.conf",
               code=EXIT_CONFIG)
    assert re.search(f"message=MQ-LOG-KEY .*{reason}", done.stdout + done.stderr)


def only_data_nodes_have_the_log_key(cluster, bj1, sh1, wit1):
    key = bj1.dir / "log.key"
    old_key = key.read_bytes()
    assert bj1.stop() == 0
    key.chmod(0o644)
    does_not_start(bj1, f"chmod 600 {key}")
    key.unlink()
    run(cluster.lab.build / "bin/clusterctl", "cert", "log-key", "--out", bj1.dir)
    does_not_start(bj1, "copy log.key from another data node")

    key.write_bytes(key.read_bytes() + old_key)  # the first key seals, and sh1 lacks it
    start(cluster, bj1)
    write(cluster, "three")
    eventually(lambda: re.search("the replica of mail on sh1: OUTDATED: .*sealed",
                                 cluster.ctl("status -o wide", code=None).stdout))
    assert sh1.stop() == 0
    shutil.copy(key, sh1.dir)
    start(cluster, sh1)
    cluster.ctl("verify --deep")

    assert wit1.stop() == 0
    with (wit1.dir / "mailquorumd.conf").open("a") as config:
        config.write(f"[raft]\nlog_key = {key}\n")
    does_not_start(wit1, "is a witness")


@pytest.mark.seconds(25)
def test_a_witness_can_read_nothing(cluster, lab, build):
    lab.build = build.asan  # at both sizes
    bj1, sh1, wit1 = start_one_shard(cluster, ANNA, nodes=THREE_NODES,
                                     settings={"raft.segment_bytes": "4MB"})
    its_disk_has_no_secret(cluster, sh1, wit1)
    its_key_opens_nothing(cluster, bj1, sh1, wit1)
    a_data_node_answers_in_its_place(cluster, bj1, wit1)
    only_data_nodes_have_the_log_key(cluster, bj1, sh1, wit1)


def has_in_memory(node, text):
    maps = Path(f"/proc/{node.pid}/maps").read_text()
    with open(f"/proc/{node.pid}/mem", "rb", buffering=0) as memory:
        for begin, end in re.findall(r"(?m)^(\w+)-(\w+) rw-p", maps):
            with contextlib.suppress(OSError):  # the node has given it back meanwhile
                memory.seek(int(begin, 16))
                if text.encode() in memory.read(int(end, 16) - int(begin, 16)):
                    return True
    return False


@pytest.mark.root
@pytest.mark.sanitized()
@pytest.mark.seconds(20)
def test_a_witness_learns_no_name_of_a_folder(sites, beijing, cluster):
    user, folder = "anna@beijing.test", "Divorce-4711"
    sites.start(user, format="maildir", nodes=THREE_NODES, paired=False)
    _, sh1, wit1 = cluster.nodes.values()
    beijing.dovecot.write_file(user, f".{folder}", b"Subject: one\n\n")
    eventually(lambda: cluster.ctl(f"mailbox show {user} {folder}"))
    maildir = beijing.dovecot.home(user) / "Maildir"
    run("cp", "-a", maildir / f".{folder}", beijing.dovecot.dir / "copy")
    (beijing.dovecot.dir / "copy").rename(maildir / f".{folder}-copy")
    eventually(lambda: folder in cluster.findings()["MQ-FEED-SAME-GUID"]["text"])
    cluster.ctl(f"mailbox touch {user} {folder}")

    beijing.feed.wait_for_sweeps(1)
    assert has_in_memory(sh1, folder) and has_in_memory(wit1, user)
    assert not has_in_memory(wit1, folder)
    run("grep", "-rqaF", folder, wit1.dir / "data", code=1)
