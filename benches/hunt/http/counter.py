"""Counters by HTTP: POST adds 1, and GET reads. A file has a byte for each addition.

The client is under test, so the files are in the shared directory, which power cuts and disk errors spare.
"""

import os
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_GET(self) -> None:
        with open(os.environ["CHAOS_SHARED"] + self.path, "ab", buffering=0) as file:
            file.write(b"+" * (self.command == "POST"))
            body = str(file.tell()).encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_POST = do_GET


ThreadingHTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
