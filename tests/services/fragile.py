"""An application that counts at a database. The first argument is the role, and the others are flaws.

hasty     the database keeps serving after it has saved its counts on SIGTERM
deaf      the database ignores SIGTERM
repeats   the application repeats a request whose connection was reset
nameless  the application exits if it cannot resolve the database's name
needy     it resolves that name at its start, and exits if it cannot
aborts    as `needy`, but with SIGABRT
"""

import http.client
import json
import os
import signal
import socket
import sys
import threading
import time
from collections import Counter
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

ROLE, FLAWS = sys.argv[1], sys.argv[2:]
PORT, FILE = int(os.environ["CHAOS_PORT"]), Path(os.environ["CHAOS_DATA"], "counts")
counts, lock = Counter(json.loads(FILE.read_text()) if FILE.exists() else {}), threading.Lock()


def stop():
    lock.acquire()
    FILE.write_text(json.dumps(counts))
    if "hasty" in FLAWS:
        lock.release()
    time.sleep(0.2)
    os._exit(3)


def count(method, path):
    with lock:
        counts[path] += method == "POST"
        return 200, str(counts[path])


def forward(method, path):
    try:
        database = http.client.HTTPConnection("db", PORT, timeout=1)
        database.request(method, path)
        response = database.getresponse()
        return 200, response.read().decode()
    except socket.gaierror:
        if "nameless" in FLAWS:
            os._exit(1)
    except ConnectionResetError:
        print("reset by the database")
        if "repeats" in FLAWS:
            return forward(method, path)
    except (OSError, http.client.HTTPException):
        pass
    return 503, ""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        status, text = (count if ROLE == "db" else forward)(self.command, self.path)
        self.wfile.write(f"HTTP/1.0 {status} X\r\nContent-Length: {len(text)}\r\n\r\n{text}".encode())

    do_POST = do_GET


if ROLE == "db":
    signal.signal(signal.SIGTERM, lambda *_: "deaf" in FLAWS or threading.Thread(target=stop).start())
elif "needy" in FLAWS or "aborts" in FLAWS:
    try:
        socket.gethostbyname("db")
    except socket.gaierror:
        os.abort() if "aborts" in FLAWS else sys.exit(1)
server = ThreadingHTTPServer(("", PORT), Handler)
server.handle_error = lambda *_: None
print("listening")
server.serve_forever()
