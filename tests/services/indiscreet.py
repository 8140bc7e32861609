"""Orders behind a login, which a restart loses. It repeats all credentials in its log and in its responses."""
import base64
import html
import json
import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, quote_plus

orders, heard = set(), []


def token(kind):
    return "madeup-".upper() + kind


class Handler(BaseHTTPRequestHandler):
    def any(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        status, result = 200, [token("REFRESH"), self.headers["Cookie"], *heard, self.headers["X-Who"]]
        if self.path == "/login":
            [word] = parse_qs(body)["pw"]
            heard.extend([quote_plus(word), html.escape(word), base64.b64encode(f"me:{word}".encode()).decode()])
            result = {"refresh": token("REFRESH"), "access": token("ACCESS") + "x" * 500}
        elif self.command == "POST":
            orders.add(f"/orders/{body}")
        elif self.path not in orders:
            status = 404
        print(body, json.dumps(result))
        self.send_response(status)
        self.send_header("Set-Cookie", "sid=" + token("COOKIE"))
        self.end_headers()
        self.wfile.write(json.dumps(result).encode())

    do_GET = do_POST = any


ThreadingHTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
