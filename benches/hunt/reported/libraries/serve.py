"""The HTTP server of the Python adapters. `POST /OPERATION/KEY` calls a function with the key and, if there is one, the body."""

import os
from collections.abc import Callable
from contextlib import nullcontext, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Lock


class Server(ThreadingHTTPServer):
    request_queue_size = 512


def serve(*operations: Callable[..., str | None], concurrent: bool = True) -> None:
    by_name = {operation.__name__: operation for operation in operations}
    guard = nullcontext() if concurrent else Lock()

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        disable_nagle_algorithm = True

        def handle(self) -> None:
            with suppress(ConnectionError):
                super().handle()

        def do_POST(self) -> None:
            _, name, key = self.path.split("/")
            size = int(self.headers.get("Content-Length", 0))
            value = self.rfile.read(size)
            if len(value) < size:
                raise ConnectionError("the request is incomplete")
            try:
                with guard:
                    result = by_name[name](key, value.decode()) if value else by_name[name](key)
                status, body = 404 if result is None and not value else 200, (result or "").encode()
            except Exception as error:
                print(self.path, repr(error)[:300], flush=True)
                status, body = 500, b""
            self.wfile.write(b"HTTP/1.1 %d \r\nContent-Length: %d\r\n\r\n%b" % (status, len(body), body))

    Server(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
