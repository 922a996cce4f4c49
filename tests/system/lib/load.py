"""The C clients of tests/tools, which write to a cluster with the key of its operator.

    ledger = Load(cluster, "ledger", "--users anna --seconds 3600 --rate 300")
    ledger.goes_on(100)
    ledger.holds()

The first comments of ledger.c and writer.c have their options.
"""
import os
import re
import signal

from lib.lab import Process, run
from lib.wait import eventually


def credentials(cluster):
    keys = cluster.dir / "operator"
    return ["--ca", keys / "ca.crt", "--cert", keys / "operator.crt",
            "--key", keys / "operator.key"]


def run_client(cluster, program, node, options):
    """Runs a client that talks to one node, and returns its output."""
    __tracebackhide__ = True
    return run(cluster.lab.build / program, "--node", f"127.0.0.1:{node.port}",
               *credentials(cluster), *options.split()).stdout


class Load(Process):
    def __init__(self, cluster, program, options, more_ports=()):
        """Starts `ledger` or `writer`. It dials all nodes but the witness."""
        super().__init__(cluster.lab, f"{program}{len(cluster.lab.processes)}")
        self._state = self.log_file.with_suffix(".state")
        ports = [node.port for node in cluster.nodes.values() if node.site != "witness"]
        self.spawn(self.lab.build / program, *credentials(cluster), "--state", self._state,
                   "--nodes", ",".join(f"127.0.0.1:{port}" for port in (*ports, *more_ports)),
                   *options.split())

    def acknowledged(self):
        return int(self._state.read_text().split()[0]) if self._state.exists() else 0

    def goes_on(self, writes):
        """Waits until the cluster has acknowledged so many more writes."""
        __tracebackhide__ = True
        goal = self.acknowledged() + writes
        eventually(lambda: self.acknowledged() >= goal or not self.is_running())
        assert self.is_running(), f"{self.name} has ended: {self.log()}"

    def finishes(self):
        """Waits until the program ends by itself. The ledger then has checked each answer."""
        __tracebackhide__ = True
        assert self.wait(seconds=300) == 0, self.log()

    def holds(self):
        """Ends the writing now. Otherwise it is like finishes()."""
        __tracebackhide__ = True
        assert self.is_running(), f"{self.name} has ended: {self.log()}"
        os.kill(self.pid, signal.SIGTERM)
        self.finishes()

    def number(self, pattern):
        return float(re.findall(pattern, self.log(), re.MULTILINE)[-1])
