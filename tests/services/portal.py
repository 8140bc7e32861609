"""A correct server with logins, forms, pages and GraphQL's errors. Arguments add quirks.

expires: tokens last a second. forgets: a restart loses the orders. lags: reads of notes come from a cache that is
refreshed every 300 ms. stuck: after a restart, that cache is never refreshed. broken: after a restart, /b fails.
closes: each connection is closed soon after its first response, without a header that says so.
strict: an order takes 1.5 s, its note must be unique, and an unknown id closes the connection.
moved: the description is below the path that / redirects to. graphql: there is none, but /graphql responds.
"""
import itertools
import json
import os
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

FILE = os.environ["CHAOS_DATA"] + "/state.json"
restarted = os.path.exists(FILE)
state = json.load(open(FILE)) if restarted else {"orders": [], "tokens": {}, "notes": {}, "carts": {}}
if "forgets" in sys.argv:
    state["orders"] = []
lock, writes, cache = threading.Lock(), itertools.count(1), [0, {}]
TEXT = {"content": {"application/json": {"schema": {"properties": {"id": {}, "note": {"type": "string"}}}}}}
LOGIN = {"content": {"application/json": {"schema": {"properties": {"username": {}, "password": {}}}}}}
DESCRIPTION = {
    "components": {"securitySchemes": {"a": {"scheme": "bearer"}}},
    "paths": {
        "/login": {"post": {"requestBody": LOGIN}},
        "/orders": {"post": {"requestBody": TEXT, "responses": {"201": TEXT}}},
        "/orders/{id}": {"get": {"responses": {"200": TEXT}}},
    },
}


def log_in():
    token = f"secret-{len(state['tokens'])}"
    state["tokens"][token] = time.time() + (1 if "expires" in sys.argv else 1e9)
    return token


def order(note):
    state["orders"].append(note)
    return len(state["orders"])


def public(request, body, cookies):
    match request.split("/"):
        case ["GET ", "openapi.json"] if not {"moved", "graphql"} & set(sys.argv):
            return 200, DESCRIPTION
        case ["GET ", ""] if "moved" in sys.argv:
            return 307, "", {"Location": "http://elsewhere/shop/"}
        case ["GET ", "shop", "swagger.json"] if "moved" in sys.argv:
            return 200, DESCRIPTION
        case ["POST ", "graphql"]:
            return 200, {"data": {"__typename": "Query"}}
        case ["GET ", "page"]:
            return 200, f"<html><head>{'<link>' * 200}</head>{'<p>no order</p>' * 200}</html>"
        case ["POST ", "login"]:
            return (403, "wrong password") if "wrong" in body else (200, {"access_token": log_in()})
        case ["GET ", "signin"]:
            return 200, '<input name="csrf" value="a+b&amp;c">', {"Set-Cookie": "seen=1"}
        case ["POST ", "signin"]:
            if parse_qs(body)["csrf"] != ["a+b&c"] or "seen" not in cookies:
                return 400, "CSRF"
            return 302, "", {"Location": "/", "Set-Cookie": f"session={log_in()}; HttpOnly"}
        case ["GET ", "a" | "b" as name]:
            return (500, "") if name == "b" and restarted and "broken" in sys.argv else (200, "")
        case ["PUT ", "notes", key]:
            if "errors" in sys.argv and next(writes) % 5 == 0:
                return 200, {"errors": ["unavailable"]}
            state["notes"][key] = body
            return 200, {}
        case ["GET ", "notes", key]:
            is_stuck = restarted and "stuck" in sys.argv and cache[0]
            if not is_stuck and ("lags" not in sys.argv or time.time() > cache[0]):
                cache[:] = time.time() + 0.3, dict(state["notes"])
            return 200, {"text": cache[1].get(key)}
        case ["POST ", "list"]:
            return 201, {"id": order(body)}
        case ["GET ", page] if page.startswith("list"):
            start = int(page.partition("=")[2] or 0)
            more = len(state["orders"]) > start + 4
            link = {"Link": f'<http://elsewhere/list?from={start + 4}>; rel="next"'} if more and "link" in sys.argv else {}
            return 200, {"items": state["orders"][start : start + 4], "cursor": start + 4 if more else None}, link


def private(request, body):
    match request.split("/"):
        case ["POST ", "orders"] if "strict" in sys.argv and json.loads(body)["note"] in state["orders"]:
            return 400, "taken"
        case ["POST ", "orders"]:
            return 202, {"id": order(json.loads(body)["note"])}
        case ["GET ", "orders", number] if int(number) <= len(state["orders"]) or "strict" in sys.argv:
            return 200, {"status": "paid", "note": state["orders"][int(number) - 1]}
        case ["POST ", "carts"]:
            state["carts"][cart := str(len(state["carts"]))] = None
            return 201, {"cart": cart}
        case ["PUT ", "carts", cart]:
            state["carts"][cart] = parse_qs(body)["item"][0]
            return 200, {}
        case ["POST ", "carts", cart, "checkout"]:
            return 303, "", {"Location": f"/orders/{order(state['carts'][cart])}"}
    return 404, ""


class Handler(BaseHTTPRequestHandler):
    def any(self):
        size = int(self.headers.get("Content-Length", 0))
        body, request = self.rfile.read(size).decode(), f"{self.command} {self.path}"
        if len(body) < size:
            return
        cookies = dict(it.split("=") for it in self.headers.get("Cookie", "none=").split("; "))
        token = cookies.get("session") or self.headers.get("Authorization", "").removeprefix("Bearer ")
        with lock:
            response = public(request, body, cookies)
            if not response and state["tokens"].get(token, 0) < time.time():
                response = (302, "", {"Location": "/signin"}) if "session" in cookies else (401, "log in")
            status, result, *more = response or private(request, body)
            with open(FILE + ".new", "w") as file:
                json.dump(state, file)
            os.replace(FILE + ".new", FILE)
        if "strict" in sys.argv and status == 202:
            time.sleep(1.5)
        data = (result if isinstance(result, str) else json.dumps(result)).encode()
        self.send_response(status)
        for name, value in {"Content-Length": len(data), **dict(*more)}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(data)
        if "closes" in sys.argv:
            time.sleep(0.002)
            self.close_connection = True

    protocol_version = "HTTP/1.1" if "closes" in sys.argv else "HTTP/1.0"
    do_GET = do_PUT = do_POST = any

    def log_message(self, *_):
        pass


server = ThreadingHTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler)
server.handle_error = lambda *_: None
server.serve_forever()
