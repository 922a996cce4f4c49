"""filter.py PORT ONWARD_PORT: a content filter that marks each message.

As Amavis does, it answers the end of a message only when Postfix has taken the message back.
"""
import contextlib
import socket
import socketserver
import sys
import threading


class Session(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with socket.create_connection(("127.0.0.1", int(sys.argv[2]))) as onward:
            threading.Thread(target=self.pass_answers, args=(onward,), daemon=True).start()
            previous = b""
            for line in self.rfile:
                onward.sendall(b"X-Filtered: yes\r\n" * (previous == b"DATA\r\n") + line)
                previous = line
            onward.shutdown(socket.SHUT_RDWR)

    def pass_answers(self, onward: socket.socket) -> None:
        with contextlib.suppress(OSError, ValueError):
            while data := onward.recv(4096):
                self.wfile.write(data)
            self.request.shutdown(socket.SHUT_RDWR)


socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[1])), Session).serve_forever()
