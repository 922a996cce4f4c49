"""HAProxy in front of both sites: clients use one address. It needs routing, and so root."""
from types import SimpleNamespace

from lib.lab import Process


class FrontEnd(Process):
    """A client of the ledger takes it for a site. It uses the first site whose Dovecot greets."""

    def __init__(self, sites):
        super().__init__(sites.cluster.lab, "haproxy")
        self.dovecot, self.imap_port = SimpleNamespace(address="127.0.0.1"), self.lab.port()
        file = self.lab.dir / "haproxy.cfg"
        file.write_text(f"""global
    maxconn 1000
listen imap
    bind 127.0.0.1:{self.imap_port}
    timeout connect 3s
    timeout client 1h
    timeout server 1h
    option tcp-check
    tcp-check expect string "* OK"
    timeout check 10s
    default-server check inter 2s fall 2 rise 1
""" + "".join(f"    server {site.name} {site.dovecot.address}:143{' backup' * (n > 0)}\n"
              for n, site in enumerate(sites)))
        self.spawn("/usr/sbin/haproxy", "-db", "-f", file)
        self.wait_for_port(self.imap_port)
