"""Plays a thief who has the key of a mail host: he joins a doveadm of his with the other gate.

So the gate gets a real dsync stream that no feed has written. proto/frame.h and proto/feed.proto
describe the bytes.
"""
import contextlib
import re
import select
import socket
import struct
import time
from concurrent.futures import ThreadPoolExecutor

from lib.wait import TIMEOUT_SECONDS
from lib.wire import dial, frame, message

BEGIN, DATA, END = 15, 16, 17


def sends_stream(site, other, command, victim):
    """Runs `doveadm COMMAND` against the other site. Returns whether its gate has let that in."""
    home, path = site.dovecot, site.dovecot.dir / "thief"
    cluster = re.search(r"cluster=(\w+)", site.feed.events("feed.bound")[0])[1]
    files = site.feed.settings["tls.certificate"], site.feed.settings["tls.key"]
    path.unlink(missing_ok=True)
    with socket.create_server(str(path), family=socket.AF_UNIX) as door, \
            ThreadPoolExecutor(1) as pool:
        path.chmod(0o777)
        door.settimeout(TIMEOUT_SECONDS)
        pool.submit(home.adm, f"{command} -u {victim} tcp:{path}", code=None)
        with (door.accept()[0] as doveadm,
              dial(other.copy_port, *files, "mailquorum-mail/2") as gate):
            _read_line(doveadm)  # as doveadm_server_imitate() does
            doveadm.sendall(b"+\n")
            _read_line(doveadm)
            gate.sendall(_begin(victim, cluster))
            return _relay(doveadm, gate)


def _read_line(connection):
    while connection.recv(1) not in (b"\n", b""):
        pass


def _begin(user, cluster):
    """Also asks the copy to follow all deletions at once."""
    return frame(BEGIN, message({1: user, 7: bytes(16), 60: int(time.time() * 1000), 61: 1,
                                 90: bytes.fromhex(cluster)}))


def _relay(doveadm, gate):
    began, received, inputs = False, b"", [gate]
    while ready := [gate] if gate.pending() else select.select(inputs, [], [], TIMEOUT_SECONDS)[0]:
        if gate not in ready:
            data = b""
            with contextlib.suppress(ConnectionError):
                data = doveadm.recv(16384)
            gate.sendall(frame(DATA, payload=data) if data else frame(END))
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
