"""Shopping carts in PostgreSQL. A change reads the cart and writes it back, which loses concurrent changes.

With the argument `lock` it locks the cart first.
"""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import psycopg2

LOCK = "for update" if sys.argv[1:] == ["lock"] else ""


class Carts(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1
    database: Any = None

    def answer(self) -> None:
        _, _, cart, *item = self.path.split("/")
        try:
            self.database = self.database or psycopg2.connect(host=os.environ["CHAOS_DB_IPS"], user="postgres")
            status, body = 200, json.dumps({"items": self.change(cart, item)})
        except psycopg2.Error as error:
            self.database = None
            status, body = 503, str(error)
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body.encode())

    def change(self, cart: str, item: list[str]) -> list[str]:
        with self.database, self.database.cursor() as cursor:
            cursor.execute("insert into carts values (%s, '{}') on conflict do nothing", (cart,))
            cursor.execute(f"select items from carts where id = %s {LOCK}", (cart,))
            items = [other for other in cursor.fetchone()[0] if other not in item]
            if item:
                items += item if self.command == "PUT" else []
                cursor.execute("update carts set items = %s where id = %s", (items, cart))
            return items

    do_GET = do_PUT = do_DELETE = answer


ThreadingHTTPServer((os.environ["CHAOS_IP"], int(os.environ["CHAOS_PORT"])), Carts).serve_forever()
