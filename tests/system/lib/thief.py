"""Plays a thief who has the key of a mail host: he joins a doveadm of his with the other gate.

So the gate gets a real dsync stream that no feed has written. proto/frame.h and proto/feed.proto
describe the bytes.
"""
import contextlib
import re
import select
import socket
import ssl
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from lib.wait import TIMEOUT_SECONDS

BEGIN, DATA, END = 15, 16, 17


def sends_stream(site, other, command, victim):
    """Runs `doveadm COMMAND` against the other site. Returns whether its gate has let that in."""
    home, path = site.dovecot, site.dovecot.dir / "thief"
    cluster = re.search(r"cluster=(\w+)", site.feed.events("feed.bound")[0])[1]
    path.unlink(missing_ok=True)
    with socket.create_server(str(path), family=socket.AF_UNIX) as door, \
            ThreadPoolExecutor(1) as pool:
        path.chmod(0o777)
        door.settimeout(TIMEOUT_SECONDS)
        pool.submit(home.adm, f"{command} -u {victim} tcp:{path}", code=None)
        with door.accept()[0] as doveadm, _dial(site.feed, other.copy_port) as gate:
            _read_line(doveadm)  # as doveadm_server_imitate() does
            doveadm.sendall(b"+\n")
            _read_line(doveadm)
            gate.sendall(_begin(victim, cluster))
            return _relay(doveadm, gate)


def _read_line(connection):
    while connection.recv(1) not in (b"\n", b""):
        pass


def _dial(feed, port):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(feed.settings["tls.certificate"], feed.settings["tls.key"])
    context.set_alpn_protocols(["mailquorum-mail/2"])
    return context.wrap_socket(socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS))


def _frame(kind, header=b"", payload=b""):
    return struct.pack("<IHH", len(header) + len(payload), kind, len(header)) + header + payload


def _varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + _varint(n >> 7)


def _begin(user, cluster):
    """Also asks the copy to follow all deletions at once."""
    texts = {1: user.encode(), 7: bytes(16), 90: bytes.fromhex(cluster)}
    numbers = {60: int(time.time() * 1000), 61: 1}
    return _frame(BEGIN, b"".join(_varint(n << 3 | 2) + _varint(len(text)) + text
                                  for n, text in texts.items())
                  + b"".join(_varint(n << 3) + _varint(value) for n, value in numbers.items()))


def _relay(doveadm, gate):
    began, received, inputs = False, b"", [gate]
    while ready := [gate] if gate.pending() else select.select(inputs, [], [], TIMEOUT_SECONDS)[0]:
        if gate not in ready:
            data = b""
            with contextlib.suppress(ConnectionError):
                data = doveadm.recv(16384)
            gate.sendall(_frame(DATA, payload=data) if data else _frame(END))
            inputs = inputs if data else [gate]
            continue
        if not (data := gate.recv(65536)):
            break
        received += data
        while len(received) >= 8 and len(received) >= 8 + struct.unpack_from("<I", received)[0]:
            size, kind, header_size = struct.unpack_from("<IHH", received)
            payload, received = received[8 + header_size:8 + size], received[8 + size:]
            if kind == END:
                return began
            if kind == BEGIN:
                began, inputs = True, [gate, doveadm]
            with contextlib.suppress(ConnectionError):  # doveadm may end first
                doveadm.sendall(payload)
    raise AssertionError("The gate has not ended the run.")
