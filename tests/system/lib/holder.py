"""The holder of a certificate: he runs clusterctl, a tool of tests/tools, or a feed with it."""
import os
import re
import shlex

from lib.cluster import ini
from lib.lab import Process, run
from lib.wait import eventually

THREE_SITES = {"bj1": "beijing", "sh1": "shanghai", "sz1": "shenzhen"}
ONE_SHARD = "[shard mail]\npreference = beijing shanghai\nshared_dict = yes\n"
NO_POSTFIX = {"postfix.enabled": "no"}
NO_USERS = {"dovecot.doveadm": "/bin/true", "dovecot.users_file": "/dev/null"}


def start_one_shard(cluster, *users, nodes=THREE_SITES, settings=None):
    """Starts a cluster with the shard `mail` and these users. Returns the nodes."""
    cluster.create(nodes, settings, shards=ONE_SHARD)
    cluster.start_nodes()
    for user in users:
        eventually(lambda: cluster.ctl(f"user assign {user} mail"))
    return list(cluster.nodes.values())


def all_voters_follow(cluster):
    """A leader may be at any site."""
    return all(shard["leader"] and shard["voters_up"] == shard["voters"]
               and all(each.get("state") in (None, "ok") for each in shard["replicas"])
               for shard in cluster.ask("shards")["shards"])


def addresses(*nodes):
    return ",".join(f"127.0.0.1:{node.port}" for node in nodes)


def patient(seconds):
    """Returns a deadline in whole seconds, for a program that takes one."""
    return round(seconds * max(1, float(os.environ.get("MQ_PATIENCE", 1))))


def with_certificate(config, certificate, key):
    """Returns the text of a configuration file, with another certificate."""
    text = re.sub(r"(?m)^certificate = .*", f"certificate = {certificate}", config.read_text())
    return re.sub(r"(?m)^key = .*", f"key = {key}", text)


class Holder:
    def __init__(self, cluster, certificate=None):
        """Without a certificate, he is the administrator. The key lies beside the certificate."""
        self.cluster, self.lab, self.ca = cluster, cluster.lab, cluster.dir / "operator/ca.crt"
        self.certificate = certificate or cluster.dir / "operator/operator.crt"
        self.key = self.certificate.with_suffix(".key")
        self.config_file = self.certificate.with_suffix(".ctl")
        text = with_certificate(cluster.dir / "operator/clusterctl.conf", self.certificate,
                                self.key)
        self.config_file.write_text(text)
        self.cluster_id = re.search(r"(?m)^id = (.*)", text)[1]

    @classmethod
    def operator(cls, cluster, name, role, ca=None):
        return cls._issue(cluster, "operator", name, "--role", role, ca=ca)

    @classmethod
    def host(cls, cluster, name, store):
        return cls._issue(cluster, "host", name, "--site", "beijing", "--store", store)

    @classmethod
    def _issue(cls, cluster, kind, name, *options, ca=None):
        out = cluster.dir / ("foreign" if ca else "holders")
        run(cluster.lab.build / "bin/clusterctl", "cert", "issue", kind, name, *options,
            "--ca", ca or cluster.dir / "ca", "--out", out)
        return cls(cluster, out / f"{name}.crt")

    def ctl(self, line, code=0):
        __tracebackhide__ = True
        return run(self.lab.build / "bin/clusterctl", "--config", self.config_file,
                   *shlex.split(line), code=code)

    def is_refused(self, line):
        """The command must fail. Returns what it prints."""
        done = self.ctl(line, code=None)
        assert done.returncode != 0, f"{line}: {done.stdout}"
        return done.stdout + done.stderr

    def tool(self, line):
        """Runs a tool such as `hostile --mode http` to its end, and returns what it prints."""
        __tracebackhide__ = True
        return run(*self._tool_words(line)).stdout

    def background(self, line):
        """Starts a tool. The test must wait for the process, or kill it."""
        process = Process(self.lab, f"{line.split()[0]}-{len(self.lab.processes)}")
        process.spawn("env", "ASAN_OPTIONS=detect_leaks=0", *self._tool_words(line))
        return process

    def _tool_words(self, line):
        name, *options = line.split()
        return (self.lab.build / name, "--ca", self.ca, "--cert", self.certificate,
                "--key", self.key, *options)

    def feed(self, nodes, settings):
        """Starts a mailfeed with a log of its own. `nodes` has the port of each name."""
        feed = Process(self.lab, f"feed-{len(self.lab.processes)}")
        config = feed.log_file.with_suffix(".conf")
        config.write_text(ini({
            "feed.nodes": " ".join(f"{name}@127.0.0.1:{port}" for name, port in nodes.items()),
            "feed.user": "daemon", "tls.ca": self.ca, "tls.certificate": self.certificate,
            "tls.key": self.key, **settings}))
        feed.spawn(self.lab.build / "bin/mailfeed", config)
        return feed
