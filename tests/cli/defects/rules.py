"""A durable register. The arguments are its habits or defects."""

import contextlib
import itertools
import os
import random
import socket
import sys
import time
from pathlib import Path

HABITS, requests = sys.argv[1:], []
PORT = int(os.environ["CHAOS_PORT"])


def serve(operation, value=None):
    requests.append(time.monotonic())
    if operation == "renew" and has_restarted and "never-renews" in HABITS:
        return 500, "no such session"
    if "grants" in HABITS:
        return 200, "true"
    if "leads" in HABITS and os.environ["CHAOS_ID"] != "n1":
        return 421, "not the leader"
    if "hangs" in HABITS and len(requests) > 60:
        time.sleep(1e6)
    if "quota" in HABITS and len(requests) > 25:
        return 429, "no requests left"
    if "bans" in HABITS and any(later - earlier > 3 for earlier, later in itertools.pairwise(requests[20:])):
        return int(HABITS[-1]), "not now"
    if value and "fills" in HABITS and len(os.listdir()) > 40:
        return 507, "no space left in the plan"
    if value and "fills" in HABITS:
        Path(value).touch()
    if value and has_restarted and "fails" in HABITS and len(requests) % 5:
        return 500, "internal error"
    if value and time.time() < leased_until:
        return 500, "the old process holds the lock"
    if value:
        Path("new").write_text(value)
        os.replace("new", "value")
    return (200, Path("value").read_text()) if os.path.exists("value") else (404, "")


os.chdir(os.environ["CHAOS_DATA"])
has_restarted = os.path.exists("started")
os.makedirs("started", exist_ok=True)
leased_until = time.time() + 3600 * has_restarted * (("lease" in HABITS) + 1e6 * ("keeps" in HABITS))
if "forgets" in HABITS:
    Path("value").unlink(missing_ok=True)
if "exits" in HABITS or ("races" in HABITS and random.SystemRandom().random() < 0.5):
    sys.exit("the table exists already")
server = socket.create_server(("", PORT), backlog=99)
while True:
    with server.accept()[0] as link, contextlib.suppress(OSError, IndexError):
        status, body = serve(*link.recv(9999).decode().split()[1].split("/")[1:])
        link.sendall(f"HTTP/1.0 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
