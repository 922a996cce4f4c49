"""The mailfeed beside a Dovecot. A change of `settings` holds from its next start."""
from lib.cluster import ini
from lib.dovecot import with_hints
from lib.lab import Process, run


class Feed(Process):
    def __init__(self, cluster, site, dovecot):
        """The store has the name of its site, and the mail host is called mail-SITE."""
        super().__init__(cluster.lab, f"mail-{site}")
        self.cluster, self.site, self.dovecot = cluster, site, dovecot
        self.copy_port, hints_port = self.lab.port(), self.lab.port()
        self.config_file = self.lab.dir / f"{self.name}.conf"
        self._certificate = cluster.dir / f"hosts/{self.name}.crt"
        dovecot.config.append(lambda _: with_hints(dovecot, hints_port))
        self.settings = {
            "feed.user": "daemon",
            "feed.lease_ttl": "5s",  # a feed that was killed waits so long for its old lease
            "tls.ca": cluster.dir / "operator/ca.crt",
            "tls.certificate": self._certificate,
            "tls.key": self._certificate.with_suffix(".key"),
            "dovecot.config": dovecot.config_file,
            "dovecot.users_file": dovecot.users_file,
            "dovecot.hints": f"127.0.0.1:{hints_port}",
            "dovecot.sweep_interval": "2s",
            "postfix.enabled": "no",
            "copy.listen": f"127.0.0.1:{self.copy_port}",
        }

    def start(self):
        if not self._certificate.exists():
            run(self.lab.build / "bin/clusterctl", "cert", "issue", "host", self.name,
                "--site", self.site, "--store", self.site, "--ca", self.cluster.dir / "ca",
                "--out", self._certificate.parent)
        nodes = [f"{node.name}@127.0.0.1:{node.port}" for node in self.cluster.nodes_at(self.site)]
        self.config_file.write_text(ini({"feed.nodes": " ".join(nodes),
                                         "dovecot.doveadm": self.dovecot.program("doveadm"),
                                         **self.settings}))
        self.spawn(self.lab.build / "bin/mailfeed", self.config_file)

    def crash(self):
        """Sends kill -9 to the feed alone. Its helper must notice that by itself."""
        self.kill(children=False)

    def events(self, name):
        """Returns the lines of the log with this event."""
        return [line for line in self.log().splitlines() if f"event={name} " in f"{line} "]
