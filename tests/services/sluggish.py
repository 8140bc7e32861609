"""A durable set of orders that is slow after a restart. The arguments say what is slow, and for how many seconds.

reads    every request gets 503
writes   every write gets 503
refuses  every write gets 422
hangs    a request never gets a response
jobs     no order is done, before the restart either
full     without any restart, it refuses with 422 when it has that many orders
"""

import json
import os
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

QUIRK, AMOUNT = sys.argv[1], float(sys.argv[2])
FILE = Path(os.environ["CHAOS_DATA"], "orders")
was_restarted, began = FILE.exists(), time.monotonic()
FILE.touch()


def has(quirk):
    return quirk == QUIRK and was_restarted and time.monotonic() < began + AMOUNT


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        orders = FILE.read_text().split()
        if has("hangs"):
            time.sleep(999)
        if self.path == "/":
            return self.respond(503 if has("reads") else 200, orders)
        # The first one shows chaos that its rules work.
        done = orders if was_restarted and not has("jobs") else orders[:1]
        self.respond(200 if self.path[1:] in done else 404, {})

    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if has("reads") or has("writes"):
            return self.respond(503, "not connected")
        if has("refuses") or (QUIRK == "full" and len(FILE.read_text().split()) >= AMOUNT):
            return self.respond(422, "the cart is full")
        with FILE.open("a") as file:
            file.write(order + "\n")
        self.respond(201, {})

    def respond(self, status, body):
        self.wfile.write(f"HTTP/1.0 {status} X\r\n\r\n{json.dumps(body)}".encode())


ThreadingHTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
