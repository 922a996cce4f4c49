"""Readers of the console cost the nodes nothing, and hostile clients cannot fill its memory."""
import collections
import contextlib
import re
import select
import socket
import ssl
import threading
import time
from pathlib import Path

import pytest

from lib.cluster import THREE_NODES
from lib.console import Console, with_password
from lib.lab import run
from lib.routing import issue
from lib.wait import eventually

PASSWORD = "correct horse battery"
OF_A_CONSOLE = ("/v1/status", "/v1/metrics", "/v1/events", "/v1/history", "/v1/incident")
SENDS_A_SECOND_MAX = 15  # of all timers of the console together, with their handshakes


class Counter:
    """Stands between the console and the nodes, and counts how often the console sends."""

    def __init__(self, console):
        self.sends = 0
        for node in console.cluster.nodes.values():
            listener = socket.create_server(("127.0.0.1", 0))
            console.lab.cleanups.append(listener.close)
            console.node_ports[node.port] = listener.getsockname()[1]
            threading.Thread(target=self._accept, args=(listener, node), daemon=True).start()

    def _accept(self, listener, node):
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._relay, args=(listener.accept()[0], node),
                                 daemon=True).start()

    def _relay(self, client, node):
        with client, contextlib.suppress(OSError), \
                socket.create_connection(("127.0.0.1", node.port)) as server:
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(1 << 20):
                self.sends += ready is client
                (server if ready is client else client).sendall(data)


@pytest.mark.seconds(30, full=150)
def test_consoles_and_scrapes_add_no_request(cluster, full):
    def read_as_consoles_and_prometheus():
        connections = [console.connect() for _ in range(200)]
        for second in range(seconds):
            until = time.monotonic() + 1
            for n, connection in enumerate(connections):
                for path in OF_A_CONSOLE[:2 if second % 3 else None] + ("/metrics",) * (n < 17):
                    connection.request("GET", path, headers=console.login)
                    answer = connection.getresponse()
                    assert answer.status == 200 and answer.read()
            time.sleep(max(0, until - time.monotonic()))

    seconds = 60 if full else 6
    cluster.start(THREE_NODES)
    console, unread = Console(cluster), Console(cluster)  # their timers run in step
    unread.config_file = cluster.lab.dir / "unread.conf"
    counter, of_unread = Counter(console), Counter(unread)
    if full:
        unread.start()
    console.start()
    for path in *OF_A_CONSOLE, "/v1/doctor":
        eventually(lambda: console.get(path)[0], equals=200)
    began, counter.sends, of_unread.sends = time.monotonic(), 0, 0
    read_as_consoles_and_prometheus()
    busy, quiet = (each.sends / (time.monotonic() - began) for each in (counter, of_unread))
    print(f"The console sends {busy:.2f} times a second, and one without readers {quiet:.2f}.")
    assert busy <= (1.1 * quiet if full else 2 * SENDS_A_SECOND_MAX)

    print("Searches are limited.")
    began = time.monotonic()
    codes = collections.Counter(console.get(f"/v1/users?match=u{n}")[0] for n in range(60))
    assert set(codes) <= {200, 429} and codes[200] <= 11 + 5 * (time.monotonic() - began)
    answer = eventually(lambda: console.ask("home?user=--help"))
    assert answer["kind"] == "error" and "--help" in answer["summary"]
    assert [console.get(path)[0] for path in ("/v1/status?x=1", "/v1/../etc/passwd")] == [400, 404]
    with socket.create_connection(("127.0.0.1", console.port)) as client:
        client.sendall(b"HEAD /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n")
        head, _, body = client.makefile("rb").read().partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.0 200") and body == b""
    assert console.get("/v1/status", {"Host": "evil.example"})[0] == 403
    assert console.stop() == 0


def secure(console):
    """Returns the context of a client that trusts the console."""
    directory = console.lab.dir
    issue(directory / "web-ca")
    issue(directory / "web", "localhost", by=directory / "web-ca")
    (directory / "password").write_text(f"{PASSWORD}\n")
    (directory / "password").chmod(0o600)
    console.settings |= {"serve.certificate": directory / "web.crt",
                         "serve.key": directory / "web.key",
                         "serve.password_file": directory / "password"}
    context = ssl.create_default_context(cafile=directory / "web-ca.crt")
    context.check_hostname = False
    context.verify_flags &= ~ssl.VERIFY_X509_STRICT
    return context


def attack(console, tls, attempts):
    """Each connection stays open until 800 newer ones exist."""
    login = with_password(PASSWORD) if tls else console.login
    headers = "".join(f"{key}: {value}\r\n" for key, value in login.items())
    ways = [b"", b"GET / HTTP/1.1\r\nX: " + b"x" * 8000, b"GET / HTTP/1.1\r\n" + b"a:\n" * 2700,
            f"GET /console.js HTTP/1.1\r\n{headers}\r\n".encode() * 1000]
    hello = b"\x16\x03\x01\x40\x00\x01\x01\xff\xff" + bytes(16380)  # it announces 128 KiB
    open_ones = collections.deque()
    for n in range(attempts):
        with contextlib.suppress(OSError):
            open_ones.append(client := socket.socket())
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.settimeout(10)
            client.bind(("127.0.0.7", 0))
            client.connect(("127.0.0.1", console.port))
            if tls and n < attempts // 10:
                open_ones.append(client := tls.wrap_socket(client))
            client.setblocking(False)
            client.send(hello + (b"\x16\x03\x01\x40\x00" + bytes(16384)) * 6
                        if tls and n >= attempts // 10 else ways[n * 40 // attempts % len(ways)])
        while len(open_ones) > 800:
            open_ones.popleft().close()
    for client in open_ones:
        client.close()


@pytest.mark.parametrize("scheme", ["http", "https"])
@pytest.mark.seconds(20, full=40)
def test_a_flood_leaves_room_for_an_honest_client(cluster, build, scheme, full):
    cluster.create(THREE_NODES)
    console = Console(cluster)
    console.build = build.release  # a sanitizer has memory of its own
    tls = secure(console) if scheme == "https" else None
    console.start()
    flood = threading.Thread(target=attack, args=(console, tls, 10000 if full else 3000))
    flood.start()
    answers = 0
    while flood.is_alive():
        code, text = console.get("/metrics", with_password(PASSWORD), tls=tls)
        assert (code, text.splitlines()[-1]) == (200, "mailquorum_up 0")
        answers += 1
        time.sleep(0.05)
    kib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{console.pid}/status").read_text())[1])
    print(f"{answers} honest answers; the console had at most {kib / 1024:.1f} MiB.")
    assert answers > 0 and kib < 64 * 1024


@pytest.mark.seconds(15)
def test_other_addresses_need_tls_and_a_login_of_their_own(cluster):
    def refusal(config=None):
        return run(*config or console.command(), "serve", code=78).stderr

    cluster.create(THREE_NODES)
    console, directory = Console(cluster), cluster.lab.dir
    assert "viewer's certificate" in refusal([cluster.lab.build / "bin/clusterctl", "--config",
                                              cluster.dir / "operator/clusterctl.conf"])
    loopback, console.settings["serve.listen"] = console.settings["serve.listen"], "0.0.0.0:7480"
    assert "other machines can reach" in refusal()
    tls = secure(console)
    password_file = console.settings.pop("serve.password_file")
    assert "other machines can reach" in refusal()
    console.settings["serve.client_ca"] = cluster.dir / "console/ca.crt"
    assert "must not be the cluster's CA" in refusal()
    console.settings |= {"serve.listen": loopback, "serve.client_ca": directory / "web-ca.crt",
                         "serve.password_file": password_file}
    console.start()

    for path in "/", "/metrics", "/v1/status", "/v1/users?match=a":
        for headers in {}, console.login, *map(with_password, ("", PASSWORD[:-1], PASSWORD + "x")):
            assert console.get(path, headers, tls=tls)[0] == 401
    assert console.get("/", with_password(PASSWORD), tls=tls)[0] == 200
    with pytest.raises(OSError):
        console.get("/", with_password(PASSWORD))
    attack(console, tls, attempts=600)
    issue(directory / "li", "li", by=directory / "web-ca")
    tls.load_cert_chain(directory / "li.crt", directory / "li.key")
    assert console.get("/metrics", tls=tls)[0] == 200
    tls.load_cert_chain(cluster.dir / "wit1/node.crt", cluster.dir / "wit1/node.key")
    with pytest.raises(OSError):
        console.get("/metrics", tls=tls)
    assert console.stop() == 0
