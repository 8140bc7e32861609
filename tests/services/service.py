"""One service with every client API over HTTP. With the argument `broken`, each API has a bug."""

import collections
import itertools
import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

BROKEN = "broken" in sys.argv
ids = itertools.count(100)
writes = itertools.count(1)
notes, locks, taken = {}, {}, {}
items = collections.defaultdict(dict)
accounts = {str(name): 10 for name in range(1, 6)}
one_at_a_time = threading.Lock()


def forgets():
    return BROKEN and next(writes) % 3 == 0


def step(f, key, value):
    if f == "r":
        return [f, key, list(items[key].values())]
    if not forgets():
        items[key][next(ids)] = value
    return [f, key, value]


def route(request, body):
    match request:
        case ["POST", "notes"]:
            notes[id := str(next(ids))] = body
            return 201, {"id": id}
        case ["PUT", "notes", id] if id in notes:
            notes[id] = notes[id] if forgets() else body
            return 200, {}
        case ["GET", "notes", id] if id in notes:
            return 200, notes[id]
        case ["POST", "items", key]:
            id = str(next(ids))
            if not forgets():
                items[key][id] = body["sku"]
            return 201, {"id": id}
        case ["GET", "items", key]:
            return 200, {"count": len(items[key]), "all": [{"sku": sku} for sku in items[key].values()]}
        case ["DELETE", "items", key, id] if items[key].pop(id, None):
            return 200, {}
        case ["GET", "next", key]:
            for id, sku in items[key].items():
                if taken.get(id, 0) < time.monotonic():
                    taken[id] = time.monotonic() + 0.2
                    return 200, {"receipt": id, "sku": sku}
        case ["PUT", "locks", key, owner]:
            return (200, True) if locks.setdefault(key, owner) == owner or BROKEN else (409, {})
        case ["DELETE", "locks", key, owner] if locks.get(key) == owner:
            return 200, locks.pop(key)
        case ["POST", "accounts"]:
            accounts[body["from"]] -= body["amount"]
            accounts[body["to"]] += 0 if forgets() else body["amount"]
            return 200, {}
        case ["GET", "accounts"]:
            return 200, accounts
        case ["POST", "txn"]:
            return 200, [step(*one) for one in body]
    return 404, {}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        body = json.loads(body) if self.headers["Content-Type"] == "application/json" else None
        time.sleep(0.4 if "slow" in sys.argv else 0)
        with one_at_a_time:
            is_known = self.headers["Authorization"] == os.environ.get("TOKEN")
            status, result = route([self.command, *self.path.split("/")[1:]], body) if is_known else (401, {})
            text = json.dumps(result).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_PUT = do_POST = do_DELETE = answer


ThreadingHTTPServer(("", int(os.environ.get("PORT", os.environ["CHAOS_PORT"]))), Handler).serve_forever()
