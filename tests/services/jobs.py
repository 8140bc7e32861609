"""A durable queue whose /get removes a message. With `drops`, a restart loses the three newest messages."""
import os
import sqlite3
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

db = sqlite3.connect(os.environ["CHAOS_DATA"] + "/jobs", isolation_level=None, check_same_thread=False)
db.executescript("pragma journal_mode=wal; pragma synchronous=full; create table if not exists jobs (body)")
if "drops" in sys.argv:
    db.execute("delete from jobs where rowid > (select max(rowid) - 3 from jobs)")
lock = threading.Lock()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with lock:
            if self.path == "/put":
                rows = db.execute("insert into jobs values (?) returning body", [body]).fetchall()
            else:
                rows = db.execute("delete from jobs where rowid = (select min(rowid) from jobs) returning body").fetchall()
        data = rows[0][0] if rows else b""
        self.send_response(200 if rows else 404)
        self.send_header("Content-Length", len(data))
        self.end_headers()
        self.wfile.write(data)

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler)
server.handle_error = lambda *_: None
server.serve_forever()
