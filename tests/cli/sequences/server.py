"""A store on the shared drive, whose nodes serve while two of them send heartbeats.

With `stuck`, a restarted node sends none, and with `stuck-n3` only that one.
With `standby TERM`, all nodes serve, and n2 leads once n1 was silent for 12 s.
"""

import os
import socket
import sys
import time

ME, SHARED, MODE = os.environ["CHAOS_ID"], os.environ["CHAOS_SHARED"], sys.argv[1]


def read(name: str) -> str:
    if not os.path.exists(f"{SHARED}/{name}"):
        return ""
    with open(f"{SHARED}/{name}") as file:
        return file.read()


def write(name: str, text: str) -> None:
    with open(f"{SHARED}/{ME}.new", "w") as file:
        file.write(text)
    os.rename(f"{SHARED}/{ME}.new", f"{SHARED}/{name}")


def silence(node: str) -> float:
    return time.monotonic() - float(read(node) or 0)


def respond(key: str, value: str) -> tuple[int, str]:
    asked = time.monotonic()
    while MODE != "standby" and sum(float(read(node) or 0) > asked for node in ("n1", "n2", "n3")) < 2:
        if time.monotonic() > asked + 0.15:
            return 503, ""
        beat()
        time.sleep(0.02)
    if value:
        write(key, value)
    found = read(key)
    return (200 if found else 404), found


def beat() -> None:
    if not is_stuck:
        write(ME, str(time.monotonic()))


is_stuck = MODE in ("stuck", f"stuck-{ME}") and bool(read(ME))
leads = False
server = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
server.settimeout(1 if MODE == "standby" else 0.05)
while True:
    beat()
    if MODE == "standby" and not leads and (ME == "n1" or (read("n1") and silence("n1") > 12)):
        print("leader of term", 1 if ME == "n1" else sys.argv[2], flush=True)
        leads = True
    try:
        with server.accept()[0] as client:
            for path in client.recv(999).decode().split()[1:2]:
                status, body = respond(*path.split("/")[1:])
                client.sendall(f"HTTP/1.1 {status} X\r\nConnection: close\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    except OSError:
        continue
