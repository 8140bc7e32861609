"""The service of service.rs as a program. It reads its traits from traits.json.

The nodes share one store in CHAOS_SHARED. Each node also appends to a file of its own, so that its disk can be full.
"""

import contextlib
import json
import os
import socket
import threading
import time
from pathlib import Path

TRAITS = json.loads(Path("traits.json").read_text())
DEFECT, IS_FIRST = TRAITS["defect"], os.environ["CHAOS_ID"] == "n1"
SHARED, OWN = Path(os.environ["CHAOS_SHARED"]), Path(os.environ["CHAOS_DATA"])
LOG, SAVED = SHARED / "log", SHARED / "saved"
BEAT = SHARED / f"beat-{os.environ['CHAOS_ID']}"
READS = ("get", "read", "confirm")


class Service:
    def __init__(self):
        self.has_restarted = BEAT.exists()
        self.log = LOG.open("ab+", buffering=0)
        self.data, self.offset, self.last_job = {}, 0, None
        self.requests = self.writes = self.accepted = self.backs_off_until = self.banned_until = 0
        self.tokens, self.filled, self.saved_size = 100, time.monotonic(), 0
        self.seen = float(BEAT.read_text() or "inf") if self.has_restarted else time.monotonic()
        if self.has_restarted and IS_FIRST:
            self.recover()

    def append(self, *record):
        self.log.write(json.dumps(record).encode() + b"\n")

    def recover(self):
        if DEFECT == "Forgets":
            self.append("reset", 0)
        elif TRAITS["writes_behind"]:
            self.append("reset", int(SAVED.read_text()) if SAVED.exists() else 0)
        if TRAITS["lease"] or DEFECT == "KeepsLease":
            self.append("lease", time.time() + (1e9 if DEFECT == "KeepsLease" else TRAITS["lease"]))

    def catch_up(self):
        """Applies the records that any node has appended since the last call."""
        self.log.seek(self.offset)
        for line in self.log.read().splitlines(keepends=True):
            kind, *rest = json.loads(line)
            self.offset += len(line)
            if kind == "write":
                key, element, value, date = rest
                self.data.setdefault(key, {}).setdefault(element, []).append((self.offset, value, date))
                self.last_job, self.accepted = value, self.accepted + 1
            elif kind == "reset":
                for versions in (versions for elements in self.data.values() for versions in elements.values()):
                    versions[:] = [version for version in versions if version[0] <= rest[0]]
            elif kind == "confirmed":
                self.last_job = None
            else:
                self.data.setdefault("leases", {})[self.last_job] = [(0, None, rest[0])]

    def beat(self):
        """Notices outages, and saves if it writes behind."""
        is_saving = True
        while True:
            now = time.monotonic()
            if TRAITS["backoff"] and now - self.seen > 2:
                self.backs_off_until = 2 * now - self.seen
            self.seen = now
            BEAT.write_text(str(now))
            size = LOG.stat().st_size
            if TRAITS["writes_behind"] and IS_FIRST and is_saving and size != self.saved_size:
                if has_room():
                    (SHARED / "new").write_text(str(size))
                    (SHARED / "new").replace(SAVED)
                    self.saved_size = size
                else:
                    is_saving = DEFECT != "StopsSaving"
            if not (TRAITS["writes_behind"] or TRAITS["backoff"]):
                return
            time.sleep(0.2 if TRAITS["writes_behind"] else 1)

    def is_banned(self):
        now = time.monotonic()
        self.tokens, self.filled = min(100, self.tokens + (now - self.filled) * 400), now
        if self.tokens < 1 and now >= self.banned_until:
            self.banned_until = now + TRAITS["ban"]
        self.tokens = max(0, self.tokens - 1)
        return now < self.banned_until

    def read(self, operation, key, value):
        now, leases = time.time(), self.data.get("leases", {})
        lifetime, elements = TRAITS["expiry"] or 1e9, self.data.get(key, {})
        if operation == "confirm":
            if value in leases:
                return (200 if now >= leases[value][0][2] else 404), ""
            if value == self.last_job:
                self.append("confirmed")
            elements = {value: elements.get(value)}
        found = [versions[-1][1] for versions in elements.values() if versions and now < versions[-1][2] + lifetime]
        if operation == "read":
            return 200, json.dumps(found)
        return (200, found[0]) if found else (404, "")

    def serve(self, operation, key, value=None):
        self.requests += 1
        if DEFECT == "HangsUnderLoad" and IS_FIRST and self.writes >= 40:
            threading.Event().wait()
        if TRAITS["redirects"] and not IS_FIRST:
            with contextlib.suppress(OSError):
                socket.create_connection((os.environ["CHAOS_IPS"].split(",")[0], port), 0.05).close()
            return 421, "not the leader"
        if TRAITS["ban"] and self.is_banned():
            return 429, "slow down"
        if time.monotonic() < self.backs_off_until:
            return 500, "the database is down"
        self.catch_up()
        if operation in READS:
            return self.read(operation, key, value)
        self.writes += 1
        leases = self.data.get("leases", {}).values()
        is_leased = operation != "submit" and any(time.time() < lease[0][2] for lease in leases)
        if is_leased or (TRAITS["refuses_every"] and self.requests % TRAITS["refuses_every"] == 0):
            return 503, "busy"
        if TRAITS["quota"] and self.accepted >= TRAITS["quota"]:
            return 403, "no writes left"
        if DEFECT == "FailsMostWrites" and self.has_restarted and self.writes % 5:
            return 500, "internal error"
        if not TRAITS["writes_behind"] and not has_room():
            if DEFECT == "Deadlocks":
                threading.Event().wait()
            return 507, "disk full"
        self.append("write", key, "" if operation == "put" else value, value, time.time())
        return 200, ""


def has_room():
    try:
        (OWN / "block").unlink(missing_ok=True)
        return (OWN / "block").write_bytes(bytes(4096)) == 4096
    except OSError:
        return False


service, port = Service(), int(os.environ["CHAOS_PORT"])
threading.Thread(target=service.beat, daemon=True).start()
time.sleep((TRAITS["start"] or 0) * service.has_restarted)
server = socket.create_server(("", port), backlog=512)
while True:
    with server.accept()[0] as link, contextlib.suppress(OSError, IndexError):
        link.settimeout(2)
        request = b""
        while not request.endswith(b"\r\n\r\n") and (part := link.recv(1 << 16)):
            request += part
        status, body = service.serve(*request.decode().split()[1].split("/")[1:])
        link.sendall(f"HTTP/1.0 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
