"""Frames and protobuf messages, as far as a thief needs them (proto/frame.h)."""
import socket
import ssl
import struct

from lib.wait import TIMEOUT_SECONDS


def varint(n):
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def message(fields):
    """Packs {number: value}. A value is a number, a text, bytes, or a list of these."""
    def field(number, value):
        if isinstance(value, int):
            return varint(number << 3) + varint(value)
        value = value.encode() if isinstance(value, str) else value
        return varint(number << 3 | 2) + varint(len(value)) + value
    return b"".join(field(number, value) for number, values in fields.items()
                    for value in (values if isinstance(values, list) else [values]))


def fields_of(packed):
    """Unpacks a message into {number: [values]}."""
    def number():
        value, shift = 0, 0
        while (byte := next(stream)) > 127:
            value, shift = value | (byte & 127) << shift, shift + 7
        return value | byte << shift
    stream, found = iter(packed), {}
    while stream.__length_hint__():
        key = number()
        size = {0: None, 1: 8, 5: 4}[key & 7] if key & 7 != 2 else number()
        found.setdefault(key >> 3, []).append(
            number() if size is None else bytes(next(stream) for _ in range(size)))
    return found


def frame(kind, header=b"", payload=b""):
    return struct.pack("<IHH", len(header) + len(payload), kind, len(header)) + header + payload


def read_frame(stream):
    """Returns kind, header and payload. stream: socket.makefile("rb")."""
    if len(head := stream.read(8)) < 8:
        raise ConnectionError("The other side has closed the connection.")
    size, kind, header_size = struct.unpack("<IHH", head)
    body = stream.read(size)
    return kind, body[:header_size], body[header_size:]


def tls(certificate, key, alpn, protocol=ssl.PROTOCOL_TLS_CLIENT):
    context = ssl.SSLContext(protocol)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.load_cert_chain(certificate, key)
    context.set_alpn_protocols([alpn])
    return context


def dial(port, certificate, key, alpn):
    return tls(certificate, key, alpn).wrap_socket(
        socket.create_connection(("127.0.0.1", port), TIMEOUT_SECONDS))
