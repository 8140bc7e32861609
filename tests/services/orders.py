"""A list of orders behind HTTP. The arguments name its quirks."""
import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

FILE = os.environ["CHAOS_DATA"] + "/orders"
was_restarted = os.path.exists(FILE)
with open(FILE, "a") as file:
    file.write("" if was_restarted else "sample\n")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        with open(FILE) as file:
            orders = file.read().split()
        if was_restarted and "forgets" in sys.argv:
            orders.remove("sample")
        page = orders[:6] if "pages" in sys.argv else orders
        self.respond(200, {"orders": page, "user": self.headers["Authorization"]})

    def do_POST(self):
        order = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if was_restarted and "read-only" in sys.argv:
            return self.respond(500, "channel closed")
        with open(FILE, "a") as file:
            file.write(order + "\n")
        self.respond(201, {})

    def respond(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def log_message(self, *_):
        pass


HTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
