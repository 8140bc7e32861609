"""A durable store with a limit. The arguments name the limit, and a defect if it has one."""

import os
import select
import socket
import sys
import time

LIMIT, DEFECT = sys.argv[1], sys.argv[2:]
PATH = os.environ["CHAOS_DATA"] + "/journal"
HAS_RESTARTED = os.path.exists(PATH)
os.write(os.open(PATH + ".starts", os.O_CREAT | os.O_WRONLY | os.O_APPEND), b".")
journal = os.open(PATH, os.O_CREAT | os.O_RDWR | os.O_APPEND)
records = [line.split() for line in os.read(journal, 1 << 26).decode().splitlines()]
if DEFECT == ["drops-old"]:
    records = [record for record in records if time.time() < float(record[2]) + 30]
if DEFECT == ["drops-stale"] and time.time() > os.path.getmtime(PATH) + 4:
    records = []
data = {key: (value, float(written)) for key, value, written in records}
BURST, RATE = (30, 30) if LIMIT.startswith("ban-early") else (100, 400)
writes, tokens, seen, banned_until = len(records), float(BURST), time.monotonic(), 0.0
leased_until = time.time() + (float("inf") if DEFECT == ["keeps-lease"] else 3600)


def is_banned():
    global tokens, seen, banned_until
    now = time.monotonic()
    if DEFECT == ["bans-the-silent"] and now - seen > 10:
        banned_until = float("inf")
    tokens, seen = min(BURST, tokens + (now - seen) * RATE), now
    if tokens < 1 and now >= banned_until:
        banned_until = now + (float("inf") if DEFECT == ["bans-for-good"] else 900)
    tokens -= now >= banned_until
    return now < banned_until


def serve(key, value=None):
    global writes
    if LIMIT.startswith("ban") and is_banned():
        return int(LIMIT[-3:]), "banned"
    if value is None:
        value, written = data.get(key, ("", 0))
        is_alive = time.time() < written + {"lifetime": 300, "brief-lifetime": 30}.get(LIMIT, float("inf"))
        return (200, value) if value and is_alive else (404, "")
    if DEFECT == ["locks-up"] and os.path.getsize(PATH + ".starts") > 3:
        return 422, "locked"
    if LIMIT == "quota" and (writes >= 100 or (DEFECT == ["always-full"] and HAS_RESTARTED)):
        return 422, "full"
    if LIMIT == "lease" and HAS_RESTARTED and time.time() < leased_until:
        return 503, "busy"
    os.write(journal, f"{key} {value} {time.time()}\n".encode())
    data[key], writes = (value, time.time()), writes + 1
    return 200, ""


server = socket.create_server(("", int(os.environ["CHAOS_PORT"])), backlog=512)
links = [server]
while True:
    for link in select.select(links, [], [])[0]:
        if link is server:
            links.append(server.accept()[0])
            continue
        try:
            status, body = serve(*link.recv(9999).decode().split()[1].split("/")[1:])
            link.sendall(f"HTTP/1.1 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        except (OSError, IndexError):
            links.remove(link)
            link.close()
