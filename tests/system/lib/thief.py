"""Plays a thief who has the key of a mail host: it joins a doveadm of his with the other gate.

    doveadm backup -u USER python3 thief.py PORT CERTIFICATE CLUSTER_ID VICTIM

So the gate gets a real dsync stream that no feed has written. The last line on stderr says how the
gate has answered. proto/frame.h and proto/feed.proto describe the bytes.
"""
import contextlib
import os
import select
import socket
import ssl
import struct
import sys
import time

BEGIN, DATA, END = 15, 16, 17
SILENCE_SECONDS = 20


def frame(kind, header=b"", payload=b""):
    return struct.pack("<IHH", len(header) + len(payload), kind, len(header)) + header + payload


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def begin(user, cluster):
    """Also asks the copy to follow all deletions at once."""
    texts = {1: user.encode(), 7: bytes(16), 90: bytes.fromhex(cluster)}
    numbers = {60: int(time.time() * 1000), 61: 1}
    return frame(BEGIN, b"".join(varint(n << 3 | 2) + varint(len(text)) + text
                                 for n, text in texts.items())
                 + b"".join(varint(n << 3) + varint(value) for n, value in numbers.items()))


def relay(gate):
    """Returns whether the gate has let the run begin."""
    began, received, inputs = False, b"", [gate]
    while ready := [gate] if gate.pending() else select.select(inputs, [], [], SILENCE_SECONDS)[0]:
        if gate not in ready:
            data = os.read(0, 16384)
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
                began, inputs = True, [gate, 0]
            else:
                with contextlib.suppress(BrokenPipeError):  # doveadm may end first
                    os.write(1, payload.removeprefix(b"\n+\n"))
    return began


def main(port, certificate, cluster, victim):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(certificate, certificate.removesuffix(".crt") + ".key")
    context.set_alpn_protocols(["mailquorum-mail/2"])
    with context.wrap_socket(socket.create_connection(("127.0.0.1", int(port)))) as gate:
        gate.sendall(begin(victim, cluster))
        print("the gate has", "admitted" if relay(gate) else "refused", "it", file=sys.stderr)


if __name__ == "__main__":
    main(*sys.argv[1:5])
