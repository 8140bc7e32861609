"""A store with two races, unless it is started with `fixed`.

It checks the stock before a slow payment, and reduces it afterwards. And it records an idempotency key only after the charge.
"""

import json
import os
import sys
import threading
import time
from collections import Counter, defaultdict
from contextlib import nullcontext
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

STOCK = 20
PAYMENT_SECONDS = 0.02

sold: Counter[str] = Counter()
charges: defaultdict[str, list[str]] = defaultdict(list)
requests: set[str] = set()
lock = threading.Lock() if "fixed" in sys.argv else nullcontext()


def sell(article: str) -> int:
    if sold[article] >= STOCK:
        return 409
    time.sleep(PAYMENT_SECONDS)
    sold[article] += 1
    if sold[article] > STOCK:
        print(f"ASSERTION FAILED: {sold[article]} of {article} are sold")
    return 200


def charge(account: str, order: str, request: str) -> int:
    if request not in requests:
        time.sleep(PAYMENT_SECONDS)
        charges[account].append(order)
        requests.add(request)
    return 200


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        _, kind, key = self.path.split("/")
        self.respond(200, sold[key] if kind == "sold" else charges[key])

    def do_POST(self) -> None:
        _, kind, key = self.path.split("/")
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        with lock:
            status = sell(key) if kind == "sold" else charge(key, body, self.headers["Idempotency-Key"])
            count = sold[key]
        self.respond(status, count)

    def respond(self, status: int, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


ThreadingHTTPServer.request_queue_size = 64
ThreadingHTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
