"""Real mailquorumd nodes on loopback, and clusterctl as their administrator.

This file knows how clusterctl is called and how it frames its answers. Tests read its JSON, and
read a screen only where the screen is what they test.
"""
import json
import re
import shlex
import shutil
from datetime import datetime

from lib.lab import Process, run
from lib.wait import eventually

FIVE_NODES = {"bj1": "beijing", "bj2": "beijing", "sh1": "shanghai", "sh2": "shanghai",
              "wit1": "witness"}
THREE_NODES = {"bj1": "beijing", "sh1": "shanghai", "wit1": "witness"}
STANDBY = {"sg1": "singapore"}
ROLES = {"witness": "witness", "singapore": "standby"}  # of the nodes at these sites
SHARDS = """
[shard mail-beijing]
preference = beijing shanghai
shared_dict = yes
[shard mail-shanghai]
preference = shanghai beijing
[directory]
preference = beijing shanghai
"""
# Tests share two busy processors. Fewer heartbeats cost less, and cause fewer elections.
SETTINGS = {"raft.heartbeat": "150ms", "raft.election_timeout": "1s"}
ALL_MAIL_IS_TWICE = r"(\d+ users? (is|are) served, and )?all recorded mail exists at two sites"
OF_A_STALL = {"NO_QUORUM", "QUORUM_LOST", "QUORUM_MARGIN", "NO_LEADER", "UNCONFIRMED", "SITE_DOWN"}
EXIT_YELLOW, EXIT_RED, EXIT_NO_QUORUM = 10, 11, 12


def ini(settings):
    """Turns {"section.key": value} into the text of a configuration file."""
    return "".join("[{}]\n{} = {}\n".format(*name.split("."), value)
                   for name, value in settings.items())


def printed(screen, start):
    """Returns the commands of a screen that begin so, without the name of the program."""
    return re.findall(rf"^ *clusterctl ({start}.*)$", screen, re.MULTILINE)


class Node(Process):
    def __init__(self, cluster, name, site):
        super().__init__(cluster.lab, name)
        self.site, self.dir, self.port = site, cluster.dir / name, cluster.lab.port()

    def start(self):
        self.spawn(self.ours("mailquorumd"), "--config", self.dir / "mailquorumd.conf")

    def take_snapshot(self):
        self.freeze()
        run("cp", "-a", "--sparse=always", self.dir / "data", self.dir / "snapshot")
        self.thaw()

    def go_back(self):
        """Starts from the snapshot. The lock file keeps its inode, as on a virtual machine."""
        self.kill()
        (self.dir / "data/lock").replace(self.dir / "snapshot/lock")
        shutil.rmtree(self.dir / "data")
        (self.dir / "snapshot").rename(self.dir / "data")
        self.start()

    def ctl(self, line, code=0):
        """clusterctl as root runs it on the machine of this node."""
        __tracebackhide__ = True
        return run(self.ours("clusterctl"), "--config", self.dir / "mailquorumd.conf",
                   *shlex.split(line), code=code)

    def ask(self, line):
        return json.loads(self.ctl(f"-o json {line}").stdout)["data"]


class Cluster:
    def __init__(self, lab):
        self.lab, self.dir = lab, lab.dir / "cluster"
        self.nodes = {}
        self.wrapper = ()  # the words that stand before clusterctl; lib/dns.py has some

    def start(self, nodes=FIVE_NODES, settings=None):
        self.create(nodes, settings)
        self.start_nodes()

    def create(self, nodes=FIVE_NODES, settings=None, link=None, more="", roles=None,
               shards=SHARDS):
        """Writes the files. The topology ends with the text `more`.

        With a link, the nodes of different sites dial each other by it. The site gives a node its
        role, unless `roles` has one for its name.
        """
        self.nodes = {name: Node(self, name, site) for name, site in nodes.items()}
        topology = self.lab.dir / "topology.ini"
        topology.write_text("[cluster]\nname = mail-test\n" + "".join(
            f"[node {node.name}]\nsite = {node.site}\naddress = 127.0.0.1:{node.port}\n"
            f"role = {(roles or {}).get(node.name) or ROLES.get(node.site, 'data')}\n"
            f"socket = {node.dir}/sock\n" for node in self.nodes.values()) + shards + more)
        run(self.lab.program("clusterctl"), "init", "--from", topology, "--out", self.dir)
        self.tune_nodes(settings)
        for node in self.nodes.values():
            if link:
                self._dial_by(link, node)

    def tune_nodes(self, settings=None):
        for node in self.nodes.values():
            with (node.dir / "mailquorumd.conf").open("a") as config:
                config.write(ini(SETTINGS | self.lab.node_settings | (settings or {})))

    def _dial_by(self, link, node):
        # All ports have five digits, so the strings in the protobuf file keep their lengths.
        file = node.dir / "bootstrap.pb"
        for other in self.nodes.values():
            if other.site != node.site:
                port = link.route(node.name, other.name, other.port)
                file.write_bytes(file.read_bytes().replace(b"127.0.0.1:%d" % other.port,
                                                           b"127.0.0.1:%d" % port))

    def start_nodes(self):
        for node in self.nodes.values():
            node.start()
        self.wait_until_whole()

    def rebuild(self, node):
        """Puts a new machine in the place of a node that has ended."""
        self._join(node, f"replace {node.name}")

    def add(self, name, site, role="data"):
        node = self.nodes[name] = Node(self, name, site)
        self._join(node, f"add {name} --site {site} --role {role} --address 127.0.0.1:{node.port}")
        self.ctl("member watch")
        return node

    def add_again(self, line):
        """Runs a `member add` that `recover` has printed. The machine keeps what is on its disk."""
        node = self.nodes[line.split()[2]]
        if node.is_running():
            node.stop()
        self.change(line.replace("--ca CA", f"--ca {self.dir}/ca --out {self.lab.dir}"), node.name)
        self.ctl(f"join {self.lab.dir}/{node.name}.join --out {node.dir}")
        node.start()
        self.ctl("member watch")

    def bind(self, screen):
        """Puts the lines that `recover` has printed into the operator's file."""
        file = self.dir / "operator/clusterctl.conf"
        id_line, node_line = re.findall(r"^ *((?:id|node) = .*)$", screen, re.MULTILINE)
        text, n = re.subn(r"(?m)^id = .*", id_line, file.read_text())
        assert n == 1
        file.write_text(text if node_line in text else text.replace(id_line,
                                                                    f"{id_line}\n{node_line}"))

    def _join(self, node, line):
        self.change(f"member {line} --ca {self.dir}/ca --out {self.lab.dir}", confirm=node.name)
        shutil.rmtree(node.dir, ignore_errors=True)
        self.ctl(f"join {self.lab.dir}/{node.name}.join --out {node.dir}")
        with (node.dir / "mailquorumd.conf").open("a") as config:
            config.write(ini(SETTINGS | self.lab.node_settings))
        node.start()

    def nodes_at(self, site):
        return [node for node in self.nodes.values() if node.site == site]

    def wait_until_whole(self):
        """Waits until each shard is led from its preferred site, and all its voters follow."""
        eventually(self.shards_not_whole, equals=[])

    def shards_not_whole(self):
        def is_whole(shard):
            return (shard["leader"] and shard["site"] == shard["preference"][0]
                    and shard["voters_up"] == shard["voters"]
                    and all(each.get("state") in (None, "ok") for each in shard["replicas"]))
        return [shard for shard in self.ask("shards")["shards"] if not is_whole(shard)]

    # ---- clusterctl: `line` is what an operator types after the name of the program

    def ctl(self, line, code=0):
        """Returns the finished program. Its exit code must be `code`; None accepts each one."""
        __tracebackhide__ = True
        return run(*self.wrapper, self.lab.program("clusterctl"), "--config",
                   self.dir / "operator/clusterctl.conf", *shlex.split(line), code=code)

    def background(self, line):
        process = Process(self.lab, "clusterctl")
        process.spawn(self.lab.program("clusterctl"), "--config",
                      self.dir / "operator/clusterctl.conf", *shlex.split(line))
        return process

    def screen(self, line, code=None):
        """Returns what the operator reads, as one line with single blanks."""
        done = self.ctl(line, code)
        return " ".join((done.stdout + done.stderr).split())

    def details(self, code=None):
        """Returns the long screen of `status`, which has all findings."""
        return self.screen("status -o wide", code)

    def answer(self, line):
        """Returns the whole JSON answer. It may report a problem, but the command must work."""
        done = self.ctl(f"-o json {line}", code=None)
        works = (0, EXIT_YELLOW, EXIT_RED) + (EXIT_NO_QUORUM,) * line.startswith("status")
        assert done.returncode in works, f"{line}: {done.stdout}{done.stderr}"
        answer = json.loads(done.stdout)
        assert answer["kind"] != "error", f"{line}: {answer['summary']}"
        return answer

    def ask(self, line):
        return self.answer(line)["data"]

    def change(self, line, confirm):
        """Applies a change. It tries again, because an election or a new feed can delay it."""
        __tracebackhide__ = True
        eventually(lambda: self.ctl(f"{line} --confirm {confirm} --reason test"))

    def apply_plan(self, line):
        """Asks for the plan of a change, and applies exactly this plan."""
        plan = self.ask(f"{line} --plan")
        return self.ctl(f"{line} --apply {plan['hash']} --reason test")

    # ---- what the product reports

    def show_status(self):
        """After a failure: a log has only events, and this has the state in which they ended."""
        if any(node.is_running() for node in self.nodes.values()):
            for line in ("status -o wide", "copy status"):
                done = self.ctl(line, code=None)
                print(f"---- clusterctl {line}\n{done.stdout}{done.stderr}")

    def severity(self):
        return self.answer("status")["severity"]

    def severity_without_elections(self):
        """Returns that of the first answer in which no stall of a node plays a part."""
        def look():
            status = self.answer("status")
            assert not OF_A_STALL & {message["id"] for message in status["messages"]}, status
            return status["severity"]
        return eventually(look)

    def findings(self):
        """Returns the messages of `status` by their ids."""
        return {message["id"]: message for message in self.answer("status")["messages"]}

    def says_all_mail_is_twice(self):
        status = self.answer("status")
        return (status["severity"] in ("ok", "blue")
                and re.match(ALL_MAIL_IS_TWICE, status["summary"]) is not None)

    def held_users(self):
        return {row["user"] for row in self.ask("held list")["held"]}

    def copy_status(self, store):
        rows = [row for row in self.ask("copy status")["stores"] if row["store"] == store]
        assert rows, f"copy status has no row for {store}."
        return rows[0]

    def reported_up_to(self, site):
        """The loss report says that it knows nothing of this site's mail after this Unix time."""
        return min(datetime.fromisoformat(window["reported_up_to"]).timestamp()
                   for window in self.ask(f"report lost-site {site}")["windows"]
                   if window["at_lost_site"])

    def home_of(self, user):
        """Returns the store that is the user's home, or None during a move."""
        home = self.ask(f"home show {user}")
        return None if home["next"] else home["home"]

    def is_led_by(self, store, user, mailbox):
        """Returns whether the record follows this store, which has reported the whole mailbox."""
        stores = self.ask(f"mailbox show {user} {mailbox}")["mailbox"]["stores"]
        return any(row["store"] == store and row["lead"] and int(row["modseq"]) > 0
                   for row in stores)
