"""`caller.py web FLAW` keeps notes in `caller.py store`. It is correct without a flaw.

cached    looks up the store's address only once
trusting  takes any response to a write for success
hasty     takes one `recv` for a whole response
ticket    never renews its ticket, which the store accepts for 10 minutes
layer     (of the store) keeps the notes outside its volume
"""

import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ROLE, FLAW = sys.argv[1], sys.argv[-1]
FOLDER = Path("/" if FLAW == "layer" else "/data")
lock = threading.Lock()
known = {}


def store(method, path, body):
    if path == "/ticket":
        return 200, b"%d" % (time.time() + 600)
    _, ticket, key = path.split("/")
    if time.time() > int(ticket):
        return 401, b""
    with lock:
        if method == "GET":
            return (200, (FOLDER / key).read_bytes()) if (FOLDER / key).exists() else (404, b"")
        (FOLDER / "new").write_bytes(body)
        (FOLDER / "new").rename(FOLDER / key)
        return 200, b""


def call(method, path, body=b""):
    if FLAW != "cached" or "address" not in known:
        known["address"] = socket.gethostbyname("store")
    with socket.create_connection((known["address"], 8000), 1) as peer:
        peer.sendall(f"{method} {path} HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body)
        response = peer.recv(4096)
        while FLAW != "hasty" and (more := peer.recv(4096)):
            response += more
    head, _, text = response.partition(b"\r\n\r\n")
    if len(head) < 12 or (FLAW != "hasty" and not head.endswith(b"Content-Length: %d" % len(text))):
        return 503, b""
    return int(head[9:12]), text


def web(method, path, body):
    if "ticket" not in known:
        status, ticket = call("GET", "/ticket")
        if status != 200 or len(ticket) != 10:
            return 503, b""
        known["ticket"] = ticket.decode()
    status, text = call(method, f"/{known.get('ticket', 0)}{path}", body)
    if status == 401 and FLAW != "ticket":
        known.pop("ticket", None)
    return (200 if method == "PUT" and FLAW == "trusting" else status), text


class Handler(BaseHTTPRequestHandler):
    def respond(self):
        size = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        try:
            status, text = globals()[ROLE](self.command, self.path, body) if len(body) == size else (400, b"")
        except OSError:
            status, text = 503, b""
        self.wfile.write(b"HTTP/1.1 %d -\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (status, len(text), text))

    do_GET = do_PUT = respond


ThreadingHTTPServer(("", 8000), Handler).serve_forever()
