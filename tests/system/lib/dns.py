"""A name server (dnsmasq) on loopback, and the only one that clusterctl knows. It needs root.

Its records have addresses for documentation (RFC 5737), to which nothing is ever sent.
"""
from lib.lab import Process

DOMAINS = ("beijing.test", "shanghai.test")
HOSTS = {"beijing": "192.0.2.25", "shanghai": "198.51.100.25"}


class NameServer(Process):
    def __init__(self, cluster):
        super().__init__(cluster.lab, "dnsmasq")
        self.cluster = cluster
        resolver = self.lab.dir / "resolv.conf"
        resolver.write_text("nameserver 127.0.0.1\noptions timeout:5 attempts:1\n")
        cluster.wrapper = ("unshare", "--mount", "sh", "-c",
                           'mount --bind "$0" /etc/resolv.conf && exec "$@"', resolver)
        self.start()

    def tell_cluster(self):
        hosts = " ".join(f"{site}=mx.{site}.test" for site in HOSTS)
        self.cluster.change(f"config set mail.domains '{' '.join(DOMAINS)}'",
                            confirm="mail.domains")
        self.cluster.change(f"config set mail.hosts '{hosts}'", confirm="mail.hosts")

    def start(self, without=None, more=()):
        """Starts again with all records, but for those that contain the text `without`."""
        records = [f"txt-record=spf.beijing.test,v=spf1 ip4:{HOSTS['beijing']} -all", *more]
        for site, address in HOSTS.items():
            records += [f"host-record=mx.{site}.test,{address}",
                        f"txt-record={site}.test,v=spf1 include:spf.beijing.test "
                        "a:mx.shanghai.test -all",
                        *(f"mx-host={domain},mx.{site}.test,10" for domain in DOMAINS)]
        self.kill()
        self.spawn("/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null",
                   "--pid-file=", "--no-resolv", "--no-hosts", "--local=/#/", "--log-facility=-",
                   "--listen-address=127.0.0.1", "--bind-interfaces",
                   *(f"--{record}" for record in records if not without or without not in record))
        self.wait_for_port(53)
