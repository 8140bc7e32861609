"""GET and PUT /notes/NAME, stored in Redis."""

import os
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


def redis(*words: bytes) -> bytes | None:
    with socket.create_connection((os.environ["REDIS_HOST"], 6379), timeout=2) as connection:
        parts = b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
        connection.sendall(b"*%d\r\n%s" % (len(words), parts))
        response = connection.makefile("rb")
        line = response.readline().strip()
        if line[:1] not in (b"$", b"+"):
            raise OSError(f"Redis responded with {line!r}")
        if line == b"$-1":
            return None
        return response.read(int(line[1:])) if line.startswith(b"$") else b""


class Notes(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        self.forward(b"GET", self.path.encode())

    def do_PUT(self) -> None:
        self.forward(b"SET", self.path.encode(), self.rfile.read(int(self.headers["Content-Length"])))

    def forward(self, *words: bytes) -> None:
        try:
            note = redis(*words)
            status = 404 if note is None else 200
        except OSError:
            status, note = 503, None
        try:
            self.send_response(status)
            self.send_header("Content-Length", str(len(note or b"")))
            self.end_headers()
            self.wfile.write(note or b"")
        except ConnectionError:
            self.close_connection = True


ThreadingHTTPServer(("", 8000), Notes).serve_forever()
