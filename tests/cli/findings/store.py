"""A store with a log. The file `edit` selects a bug, or an attempt to fix one."""

import os
import socket
import time

with open("edit") as file:
    edit = file.read()
log = os.open(os.environ["CHAOS_DATA"] + "/log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
rows = os.read(log, 1 << 20).decode().splitlines()
data = dict(row.split() for row in rows)
last_request = time.monotonic()
# It happens once, as a rare race would.
is_stuck = edit == "stuck" and bool(data) and not os.path.exists("happened")
if is_stuck:
    os.mkdir("happened")
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    end, child = time.monotonic() + 1.5, os.fork()
    while time.monotonic() < end:
        pass
    if child == 0:
        os._exit(0)
# `crashes-or-hangs` has two bugs, and a short history has only the first.
if edit.startswith("crashes") and 0 < len(rows) < 6:
    raise KeyError
# After a restart, it never serves again, or only after a minute.
if edit.endswith(("hangs", "dawdles")) and data:
    time.sleep(60 if edit == "dawdles" else 10**6)


written = {}


def handle(key, value=None):
    global last_request
    if edit == "expires" and time.monotonic() - last_request > 100:
        data.clear()
    last_request = time.monotonic()
    if value is not None:
        written[key] = last_request
    elif edit == "ages" and last_request - written.get(key, 0) > 11:
        data.pop(key, None)
    if value is None:
        return "200 OK" if key in data else "404 Not Found", data.get(key, "")
    if is_stuck:
        return "500 Error", ""
    if edit == "rewrites":
        with open(os.environ["CHAOS_DATA"] + "/log", "w") as file:
            file.writelines(f"{key} {value}\n" for key, value in (data | {key: value}).items())
    elif edit != "volatile" and (edit != "inserts" or key not in data):
        os.write(log, f"{key} {value}\n".encode())
    data[key] = value
    return "200 OK", ""


server = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
while True:
    with server.accept()[0] as client:
        try:
            status, body = handle(*client.recv(4096).decode().split()[1].split("/")[1:])
            client.sendall(f"HTTP/1.0 {status}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        except (OSError, IndexError):
            continue
