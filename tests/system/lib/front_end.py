"""HAProxy in front of both sites: clients use one address. It needs routing, and so root."""
import http.client
import re
from pathlib import Path
from types import SimpleNamespace

from lib.lab import Process
from lib.wait import TIMEOUT_SECONDS

PAGE = Path(__file__).parents[3] / "docs/front-ends.md"
SERVING_PORT = 7413


def serving(site, path="/serving"):
    """Returns the code and the sentence of the answer."""
    connection = http.client.HTTPConnection(site.dovecot.address, SERVING_PORT, TIMEOUT_SECONDS)
    connection.request("GET", path)
    with connection.getresponse() as answer:
        return answer.status, answer.read().decode().strip()


class FrontEnd(Process):
    """A client of the ledger takes it for a site. Its configuration is that of the document."""

    def __init__(self, sites):
        super().__init__(sites.cluster.lab, "haproxy")
        self.dovecot, self.imap_port = SimpleNamespace(address="127.0.0.1"), self.lab.port()
        example = re.search(r"```haproxy\n(.*?)```", PAGE.read_text(), re.DOTALL)[1]
        file = self.lab.dir / "haproxy.cfg"
        file.write_text("global\n    maxconn 1000\n" + example
                        .replace("bind :143", f"bind 127.0.0.1:{self.imap_port}")
                        .replace("10.1.0.5", sites.beijing.dovecot.address)
                        .replace("10.2.0.5", sites.shanghai.dovecot.address))
        self.spawn("/usr/sbin/haproxy", "-db", "-f", file)
        self.wait_for_port(self.imap_port)
