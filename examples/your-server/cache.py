"""Keeps values in files, and those that were read in memory. Its threads have a race that seldom matters."""
import http.server, os, pathlib

FOLDER = pathlib.Path(os.environ["CHAOS_DATA"])
cache: dict[str, bytes] = {}

class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        value = cache.get(self.path)
        if value is None and self.file().exists():
            value = self.file().read_bytes()
            cache[self.path] = value        # what if somebody wrote since the line above?
        self.answer(404 if value is None else 200, value or b"")

    def do_PUT(self) -> None:
        new = self.file().with_suffix(f".{self.client_address[1]}")
        new.write_bytes(self.rfile.read(int(self.headers["Content-Length"])))
        new.replace(self.file())
        cache.pop(self.path, None)
        self.answer(200, b"")

    def file(self) -> pathlib.Path:
        return FOLDER / self.path.strip("/")

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

address = os.environ["CHAOS_IP"], int(os.environ["CHAOS_PORT"])
http.server.ThreadingHTTPServer(address, Handler).serve_forever()
