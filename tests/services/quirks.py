"""A correct key/value store in memory. Its arguments add habits of real servers."""

import contextlib
import http.server
import os
import socket
import sys
import threading

HABITS = sys.argv[1:]
store = {}


class Handler(http.server.BaseHTTPRequestHandler):
    def handle(self):
        # On a busy machine clients time out and disconnect. That must not log a traceback.
        with contextlib.suppress(ConnectionError):
            super().handle()

    def respond(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        self.respond(200 if self.path in store else 404, store.get(self.path, b""))

    def do_PUT(self):
        store[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        self.respond(200)

    def log_message(self, *_):
        pass


def hold_connections():
    """The role `peer`: accepts connections, and never sends on them."""
    server, held = socket.create_server(("0.0.0.0", 7000)), []
    print("listening")
    while True:
        held.append(server.accept())


def watch(connection):
    """Logs what a peer that only listens learns of the other end."""
    try:
        connection.recv(1)
    except OSError:
        pass
    print("the connection was closed", flush=True)


if "peer" in HABITS:
    hold_connections()
if "watch" in HABITS:
    threading.Thread(target=watch, args=[socket.create_connection(("peer", 7000))]).start()
if "names" in HABITS:
    assert socket.gethostbyname("n1") == os.environ["CHAOS_IP"]
    assert socket.gethostbyname("peer") == os.environ["CHAOS_PEER_IPS"]
    socket.socket(socket.AF_INET6).bind(("::1", 0))
host = "127.0.0.1" if "localhost" in HABITS else "0.0.0.0"
port = 9001 if "fixed-port" in HABITS else int(os.environ["CHAOS_PORT"])
server = http.server.HTTPServer((host, port), Handler)
if "log" in HABITS:
    with open("log.txt") as log:
        print(log.read(), file=sys.stderr, flush=True)
print("listening")
server.serve_forever()
