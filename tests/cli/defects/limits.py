"""A durable store with a quota or with tokens that expire. The arguments are its habits, or `token` to print one."""

import contextlib
import os
import socket
import sys
import time
from pathlib import Path

HABITS, sessions = sys.argv[1:], []


def new_token():
    return f"until-{int(time.time()) + 20}"


def serve(operation, token="", value=None):
    if operation in ("login", "hello"):
        sessions.append(new_token())
        return 200, sessions[-1]
    if "evicts" in HABITS and token not in sessions:
        return 401, "no such session"
    with open("used", "ab") as used:
        used.write(b".")
        is_exhausted = "quota" in HABITS and used.tell() > 150
    if is_exhausted or ("stuck" in HABITS and has_restarted):
        return (500 if "fails" in HABITS else 429), "no requests left"
    if "expires" in HABITS and int(token.removeprefix("until-")) < time.time():
        return 401, "token expired"
    if value:
        Path("new").write_text(value)
        os.replace("new", "value")
    return (200, Path("value").read_text()) if os.path.exists("value") else (404, "")


if HABITS == ["token"]:
    sys.exit(print(new_token()))
os.chdir(os.environ["CHAOS_DATA"])
has_restarted = os.path.exists("used")
if "forgets" in HABITS:
    Path("value").unlink(missing_ok=True)
server = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
while True:
    with server.accept()[0] as link, contextlib.suppress(OSError, IndexError):
        request = link.recv(9999).decode()
        status, body = serve(*request.split()[1].split("/")[1:])
        if "strict" in HABITS and request.startswith("GET /login") and "until-" in request:
            status, body = 401, "token expired"
        link.sendall(f"HTTP/1.0 {status} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
