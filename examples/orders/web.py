"""A shop: users log in and place orders, which worker.py charges later."""

import hashlib
import json
import os
import secrets
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any

import psycopg2

Response = tuple[int, dict[str, Any]]
idle: list[Any] = []


def query(sql: str, *values: object) -> tuple[Any, ...] | None:
    """Commits a statement, and returns its first row."""
    try:
        database = idle.pop()
    except IndexError:
        database = psycopg2.connect(host="db", user="postgres", connect_timeout=2)
        database.autocommit = True
    with database.cursor() as cursor:
        cursor.execute(sql, values)
        row: tuple[Any, ...] | None = cursor.fetchone()
    # A connection that failed is dropped.
    idle.append(database)
    return row


def account(path: str, name: str, password: str) -> Response:
    hashed = hashlib.pbkdf2_hmac("sha256", password.encode(), name.encode(), 1000).hex()
    if path == "/users":
        created = query("insert into users values (%s, %s) on conflict do nothing returning name", name, hashed)
        return (201, {"name": name}) if created else (409, {"error": "the name is taken"})
    login = "insert into sessions select %s, name from users where name = %s and password = %s returning token"
    session = query(login, secrets.token_hex(16), name, hashed)
    return (200, {"access_token": session[0]}) if session else (401, {"error": "wrong name or password"})


def route(request: str, token: str, body: dict[str, Any]) -> Response:
    if request in ("POST /users", "POST /login"):
        return account(request.split()[1], body["name"], body["password"])
    user = query("select name from sessions where token = %s", token)
    if not user:
        return 401, {"error": "log in first"}
    if request == "POST /orders":
        order = query("insert into orders (name, note) values (%s, %s) returning id", user[0], body["note"])
        return 201, {"id": order and order[0]}
    order = query("select note, status from orders where 'GET /orders/' || id = %s and name = %s", request, user[0])
    return (200, {"note": order[0], "status": order[1]}) if order else (404, {"error": "no such order"})


class Shop(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def respond(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "{}")
        token = self.headers.get("Authorization", "").removeprefix("Bearer ")
        try:
            status, result = route(f"{self.command} {self.path}", token, body)
        except psycopg2.Error:
            status, result = 503, {"error": "the database is down"}
        data = json.dumps(result).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_GET = do_POST = respond


class Server(ThreadingHTTPServer):
    def handle_error(self, *_: object) -> None:
        """Clients that give up close their connections."""


Server(("", int(os.environ["CHAOS_PORT"])), Shop).serve_forever()
