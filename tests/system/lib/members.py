"""A cluster without mail hosts, whose members an operator changes step by step.

An election may be under way at any moment, and the checks of a command then refuse it. So each
step here tries again.
"""
import shutil

from lib.cluster import FIVE_NODES, SETTINGS, SHARDS, Node, ini
from lib.load import Load
from lib.replicas import DEFAULT_TIMERS
from lib.wait import TIMEOUT_SECONDS, eventually

THREE_SITES = {"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"}
ONE_SHARD = "[shard mail]\npreference = beijing shanghai\nshared_dict = yes\n"
# With these, a new node needs a snapshot.
SMALL_LOGS = {"raft.segment_bytes": "4MB", "raft.log_retain": "16MB",
              "raft.checkpoint_interval": "1s"}
EXIT_REFUSED = 20
LONG = f"--timeout {TIMEOUT_SECONDS - 10}s"


def set_line(node, key, value):
    """Changes a setting that the node's file has already."""
    file = node.dir / "mailquorumd.conf"
    file.write_text("".join(f"{key} = {value}\n" if line.startswith(f"{key} = ") else line
                            for line in file.read_text().splitlines(keepends=True)))


class Members:
    def __init__(self, cluster, full):
        self.cluster, self.lab = cluster, cluster.lab
        self._timers = DEFAULT_TIMERS if full else SETTINGS

    def create(self, nodes, settings=SMALL_LOGS):
        """Five nodes have a shard for each data centre. Three have one shard, `mail`."""
        self._settings = self._timers | self.lab.node_settings | settings
        five = nodes == FIVE_NODES
        self._shards = ["mail-beijing", "mail-shanghai"] if five else ["mail", "mail"]
        self.cluster.create(nodes, self._settings, shards=SHARDS if five else ONE_SHARD)

    def start_nodes(self):
        """The cluster then has the users anna and bo."""
        self.cluster.start_nodes()
        for user, shard in zip(("anna", "bo"), self._shards):
            self.does(f"user assign {user} {shard}")
        return list(self.cluster.nodes.values())

    def start(self, nodes, settings=SMALL_LOGS):
        self.create(nodes, settings)
        return self.start_nodes()

    def start_ledger(self):
        return Load(self.cluster, "ledger",
                    "--users anna,bo --seconds 900 --rate 200 --workers 24 --least 10")

    # ---- what the operator does

    def does(self, line):
        __tracebackhide__ = True
        return eventually(lambda: self.cluster.ctl(line)).stdout

    def order(self, line):
        """Confirms a dangerous command with its third word: order("member remove bj1")."""
        __tracebackhide__ = True
        self.cluster.change(f"{line} {LONG}", confirm=line.split()[2])

    def is_refused(self, line, reason):
        __tracebackhide__ = True

        def look():
            said = self.cluster.screen(line, code=EXIT_REFUSED)
            assert reason in said, said
            return True
        eventually(look)

    def invite(self, line, node):
        """Prepares the machine of `node` with a join file. Its old files go to NAME.old."""
        self.order(f"member {line} --ca {self.cluster.dir}/ca --out {self.lab.dir}")
        node.kill()
        shutil.rmtree(f"{node.dir}.old", ignore_errors=True)
        if node.dir.exists():
            node.dir.rename(f"{node.dir}.old")
        file = self.lab.dir / f"{node.name}.join"
        self.cluster.ctl(f"join {file} --out {node.dir}")
        file.unlink()
        with (node.dir / "mailquorumd.conf").open("a") as config:
            config.write(ini(self._settings))
        self.cluster.nodes[node.name] = node

    def add(self, name, site, options="", port=None):
        """Returns the new node, which does not run yet."""
        node = Node(self.cluster, name, site)
        node.port = port or node.port
        self.invite(f"add {name} --site {site} --address 127.0.0.1:{node.port} {options}", node)
        return node

    def joins(self, node):
        node.start()
        self.wait_for_change()
        return node

    def follow_hint(self, finding):
        """Runs the command that status prints for the finding."""
        eventually(lambda: self.cluster.ctl(
            self.cluster.findings()[finding]["hint"].removeprefix("clusterctl ")))

    def writes(self):
        self.does(f"dict set prefs probe {self.lab.random.random()} --user anna")

    # ---- what the operator sees

    def finding(self, name):
        """Waits until status has the finding, and returns it."""
        __tracebackhide__ = True
        return eventually(lambda: self.cluster.findings()[name])

    def shards(self):
        return self.cluster.ask("shards")["shards"]

    def leader(self, shard="mail", but=None):
        """Waits until the shard has a leader other than the node `but`, and returns it."""
        def look():
            names = {each["name"]: each["leader"] for each in self.shards()}
            node = self.cluster.nodes[names[shard]]
            return node is not but and node
        return eventually(look)

    def each_shard(self, condition):
        """Waits until the condition holds for each row of `shards`."""
        __tracebackhide__ = True
        eventually(lambda: [shard for shard in self.shards() if not condition(shard)], equals=[])

    def voters(self, count):
        __tracebackhide__ = True
        self.each_shard(lambda shard: shard["voters"] == count)

    def is_whole(self):
        """Each shard has a leader, at any site, and all its voters follow."""
        for shard in self.shards():
            assert shard["leader"] and shard["voters_up"] >= shard["voters"], shard
            assert all(each.get("state") in (None, "ok") for each in shard["replicas"]), shard
        return True

    def wait_for_change(self):
        self.cluster.ctl(f"member watch {LONG}")

    def wait_until_well(self):
        __tracebackhide__ = True
        eventually(self.is_whole)
        self.does("verify")
