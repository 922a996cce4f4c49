"""The network between sites, which a test can delay and cut (tests/tools/linkproxy.c).

The link has a route named FROM>TO for each program that dials another one, such as bj1>sh1 or
mail-beijing>mail-shanghai. A command takes a pattern of such names, and by default means all.
"""
import fcntl
import fnmatch
import termios

from lib.lab import Process
from lib.wait import eventually


class Link(Process):
    def __init__(self, lab):
        super().__init__(lab, "link")
        self._control = lab.dir / "link.control"
        self._routes = {}

    def route(self, source, target, target_port):
        """Before the start: returns the port that `source` dials instead of `target_port`."""
        port = self.lab.port()
        self.lab.doors[target].add(("127.0.0.1", port))
        self._routes[f"{source}>{target}"] = f"{port}:127.0.0.1:{target_port}"
        return port

    def start(self, delay_ms=0):
        """The delay holds for each direction."""
        routes = [f"{name}={ports}" for name, ports in self._routes.items()]
        self.spawn(self.lab.build / "linkproxy", "--control", self._control, "--delay", delay_ms,
                   *routes)
        eventually(lambda: "ready" in self.log())

    def routes(self):
        return list(self._routes)

    def cut(self, routes="*"):
        """Resets the connections, and refuses new ones."""
        self.command("cut", routes)

    def silence(self, routes="*"):
        """Swallows all bytes, like a pulled cable."""
        self.command("silent", routes)

    def heal(self, routes="*"):
        self.command("heal", routes)

    def command(self, command, routes="*"):
        """Sends any command of linkproxy.c, such as "rate 1000". It holds when this returns."""
        names = fnmatch.filter(self._routes, routes)
        assert names and self.is_running(), f"No running link has a route {routes}."
        with self._control.open("wb", buffering=0) as fifo:
            fifo.write("".join(f"{name} {command}\n" for name in names).encode())
            eventually(lambda: fcntl.ioctl(fifo, termios.FIONREAD, bytes(4)), equals=bytes(4))
