"""A change of a user touches the directory and up to two shards. They agree again by themselves
after the node dies that makes the change, and after a restore of a backup taken meanwhile.
"""
import contextlib
import math
import re
import select
import socket
import threading

import pytest

from lib.cluster import THREE_NODES, Cluster, Node
from lib.lab import Process, run
from lib.wait import TIMEOUT_SECONDS, eventually

BEIJING, SHANGHAI = "mail-beijing", "mail-shanghai"
SETTINGS = {"raft.checkpoint_interval": "200ms"}
WAVES = 7  # a move takes about as many round trips
CROWD = {f"f{n}" for n in range(1100)}  # the comparison takes 500 users at a time
SHARD_BYTES_MIN = 8192  # a refusal is shorter, with its TLS handshake


class Backup(Process):
    """A `snapshot save` that gets the next shard only when the test says so.

    It reaches the nodes through a proxy, which ends the connections that come too early. The
    order is: directory, mail-beijing, mail-shanghai.
    """

    def __init__(self, cluster, name="backup"):
        super().__init__(cluster.lab, name)
        self.cluster, self.file = cluster, cluster.lab.dir / name
        self.allowed = self.saved = 0
        text = (cluster.dir / "operator/clusterctl.conf").read_text()
        for node in cluster.nodes.values():
            listener = socket.create_server(("127.0.0.1", self.lab.port()))
            text = re.sub(rf":{node.port}\b", f":{listener.getsockname()[1]}", text)
            threading.Thread(target=self._serve, args=(listener, node), daemon=True).start()
        config = cluster.dir / f"operator/{name}.conf"
        config.write_text(text)
        self.spawn(self.lab.build / "bin/clusterctl", "--config", config, "snapshot", "save",
                   self.file, "--timeout", "10m")

    def _serve(self, listener, node):
        while True:
            client = listener.accept()[0]
            threading.Thread(target=self._relay, args=(client, node), daemon=True).start()

    def _relay(self, client, node):
        size = 0
        with contextlib.suppress(OSError), client, socket.socket() as server:
            hello = client.recv(65536)
            is_shard = b"mailquorum-snapshot" in hello
            if is_shard and (node.name != "bj1" or self.saved >= self.allowed):
                return
            server.connect(("127.0.0.1", node.port))
            server.sendall(hello)
            while ready := select.select([client, server], [], [], TIMEOUT_SECONDS)[0]:
                if not (data := ready[0].recv(65536)):
                    return
                if is_shard and ready[0] is server:
                    self.saved += size < SHARD_BYTES_MIN <= size + len(data)
                    size += len(data)
                (client if ready[0] is server else server).sendall(data)

    def save_next_shard(self):
        self.allowed += 1
        eventually(lambda: self.saved, equals=self.allowed)

    def finish(self):
        self.allowed = math.inf
        assert self.wait(TIMEOUT_SECONDS) == 0, self.log()

    def restore(self):
        """Destroys the cluster, and returns a new one that begins with this backup."""
        old, new = self.cluster, Cluster(self.lab)
        self.lab.kill(old.nodes.values())
        new.dir = self.lab.dir / "restored"
        old.ctl(f"snapshot restore {self.file} --from {self.lab.dir}/topology.ini --out {new.dir} "
                f"--ca {old.dir}/ca")
        new.nodes = {name: Node(new, name, node.site) for name, node in old.nodes.items()}
        new.tune_nodes()
        new.start_nodes()
        return new


def make_checkpoints(cluster):
    """Afterwards a backup gets from bj1 all that has been done until now."""
    Backup(cluster, "other-backup").finish()
    (cluster.lab.dir / "other-backup").unlink()


def assign(cluster, shard, *users):
    run(cluster.lab.build / "bin/clusterctl", "--config", cluster.dir / "operator/clusterctl.conf",
        "user", "assign", "-", shard, "--timeout", "3m", input="\n".join(users))


def do(cluster, line):
    """An election may outlast a command."""
    cluster.ctl(f"{line} --timeout 3m")


def has_entry(cluster, user):
    code = cluster.ctl(f"dict get prefs colour --user {user} --timeout 3m", code=None).returncode
    return code == 0


def agreed_users(cluster):
    """Returns the users' shards, without the crowd. Fails unless the shards have these users."""
    users = {row["user"]: row["shard"] for row in cluster.ask("user list")["users"]}
    in_shards = cluster.ask("report lost-site beijing")["totals"]["users_never_reported"]
    assert int(in_shards) == len(users), f"The shards have {in_shards} users, not {len(users)}."
    users = {user: shard for user, shard in users.items() if user not in CROWD}
    for user in users:
        cluster.ctl(f"dict set prefs probe yes --user {user}")
        cluster.ctl(f"dict unset prefs probe --user {user}")
    return users


@pytest.mark.seconds(20)
def test_a_backup_that_has_each_shard_at_another_time_is_repaired(cluster):
    cluster.start(THREE_NODES, SETTINGS)
    assign(cluster, BEIJING, "anna", "early", "removed", "twice", *CROWD)
    assign(cluster, SHANGHAI, "chen", "nowhere")
    do(cluster, "dict set prefs colour green --user anna")

    refusal = cluster.screen("user rename anna chen --timeout 3m")
    assert "a user of the new name already" in refusal and has_entry(cluster, "anna")

    backup = Backup(cluster)
    backup.save_next_shard()  # the directory
    do(cluster, "user rename anna anna.li")
    do(cluster, f"user move early {SHANGHAI}")
    do(cluster, "user remove removed --confirm removed --reason test")
    assign(cluster, SHANGHAI, "new")
    make_checkpoints(cluster)
    backup.save_next_shard()  # mail-beijing
    do(cluster, f"user move twice {SHANGHAI}")
    do(cluster, f"user move nowhere {BEIJING}")
    make_checkpoints(cluster)
    backup.finish()

    restored = backup.restore()
    # "anna" and "removed" look like "nowhere", who must not be lost. So their names stay.
    eventually(lambda: agreed_users(restored), equals={
        "anna.li": BEIJING, "early": SHANGHAI, "new": SHANGHAI, "twice": BEIJING, "chen": SHANGHAI,
        "nowhere": SHANGHAI, "anna": BEIJING, "removed": BEIJING})
    assert has_entry(restored, "anna.li") and not has_entry(restored, "anna")


def start_wave(cluster, n):
    """Starts one change of each kind, and returns their clients after about one step."""
    clients = []
    for line in (f"rename old{n} renamed{n}", f"move mover{n} {BEIJING}",
                 f"remove leaver{n} --confirm leaver{n} --reason test",
                 f"assign new{n} {SHANGHAI}"):
        clients.append(Process(cluster.lab, f"{line.split()[0]}{n}"))
        clients[-1].spawn(cluster.lab.build / "bin/clusterctl", "--config",
                          cluster.dir / "operator/clusterctl.conf", "user", *line.split(),
                          "--timeout", "3m")
    eventually(lambda: cluster.ctl(f"user show new{n} --local --node bj1"))
    return clients


@pytest.mark.seconds(35)
def test_changes_whose_node_dies_are_finished_or_taken_back(lab, cluster, link):
    waves = range(WAVES)
    cluster.create(THREE_NODES, SETTINGS, link)
    link.start()
    cluster.start_nodes()
    # A removal blocks the renames of its shard, so they are in different ones.
    assign(cluster, BEIJING, *(f"old{n}" for n in waves))
    assign(cluster, SHANGHAI, *(f"{name}{n}" for name in ("mover", "leaver") for n in waves))
    for n in waves:
        do(cluster, f"dict set prefs colour green --user old{n}")
    backup = Backup(cluster)

    # On a slow link each wave is at another step when bj1 dies, which leads the directory.
    link.command("delay 100")
    clients = []
    for n in waves:
        backup.allowed += n in (2, 4)
        clients += start_wave(cluster, n)
    lab.kill([cluster.nodes["bj1"], *clients])
    link.command("delay 0")
    cluster.nodes["bj1"].start()
    backup.finish()

    def names_of_renamed(cluster):
        users = agreed_users(cluster)
        assert all(f"mover{n}" in users for n in waves), users
        names = [[name for name in (f"old{n}", f"renamed{n}") if name in users] for n in waves]
        assert all(sum(has_entry(cluster, name) for name in each) == 1 for each in names), names
        return [len(each) for each in names]

    eventually(lambda: names_of_renamed(cluster), equals=[1] * WAVES)
    assert all(cluster.ctl(f"user show new{n} --timeout 3m") for n in waves)
    restored = backup.restore()
    eventually(lambda: names_of_renamed(restored))
