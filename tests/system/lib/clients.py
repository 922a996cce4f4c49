"""Python's mail clients. They wait long for a slow server, and give up soon on a burnt machine.

The kernel of a living machine answers at once, however busy its programs are. So only a missing
answer of TCP counts for the short limits.
"""
import imaplib
import poplib
import smtplib
import socket

from lib.wait import TIMEOUT_SECONDS

CONNECT_SECONDS, SILENT_SECONDS = 4, 10


def dial(host: str, port: int) -> socket.socket:
    connection = socket.create_connection((host, port), CONNECT_SECONDS)
    connection.settimeout(TIMEOUT_SECONDS)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for option, value in ((socket.TCP_KEEPIDLE, 2), (socket.TCP_KEEPINTVL, 2),
                          (socket.TCP_USER_TIMEOUT, 1000 * SILENT_SECONDS)):
        connection.setsockopt(socket.IPPROTO_TCP, option, value)
    return connection


class Smtp(smtplib.SMTP):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port, "client.test")

    def _get_socket(self, host, port, timeout):
        return dial(host, port)


class Lmtp(Smtp):
    ehlo_msg = "lhlo"


class Imap(imaplib.IMAP4):
    def _create_socket(self, timeout):
        return dial(self.host, self.port)


class Pop3(poplib.POP3):
    def _create_socket(self, timeout):
        return dial(self.host, self.port)
