"""Small programs, chosen by the first argument. The stores read `KEY` or `KEY VALUE`, one request for each connection."""

import contextlib
import os
import socket
import sys
import threading
import time
from pathlib import Path

PORT, NUMBER = int(os.environ["CHAOS_PORT"]), int(os.environ["CHAOS_NUMBER"])
HAS_BUG = "bug" in sys.argv
os.chdir(os.environ["CHAOS_DATA"])


def serve(respond):
    server = socket.create_server(("", PORT), backlog=128)
    print("listening", flush=True)
    while True:
        with server.accept()[0] as link, contextlib.suppress(OSError):
            link.settimeout(1)
            if (line := link.makefile().readline()).endswith("\n") and (response := respond(*line.split())):
                link.sendall(response.encode() + b"\n")


def ask(host, *words):
    with socket.create_connection((host, PORT), 5) as link:
        link.sendall(" ".join(words).encode() + b"\n")
        return link.makefile().readline().strip()


def in_files(key, value=None):
    if value is None:
        return Path(key).read_text() if Path(key).exists() else "none"
    Path(f"new{NUMBER}").write_text(value)
    Path(f"new{NUMBER}").replace(key)
    return "OK"


def standby():
    """It leads while no node before it responds. The bug: a name that does not resolve counts as a node that is up."""

    def is_up(name):
        try:
            return bool(ask(name, "ping"))
        except OSError as error:
            return HAS_BUG and isinstance(error, socket.gaierror)

    threading.Thread(target=serve, args=(str,), daemon=True).start()
    leads = False
    while True:
        time.sleep(0.5)
        if leads == any(is_up(f"n{number}") for number in range(1, NUMBER)):
            leads = not leads
            print("I lead" if leads else "I follow", flush=True)


def registry():
    serve(lambda key, *value: "exists" if key == "schema" and value and Path(key).exists() else in_files(key, *value))


def app():
    """It creates the schema if that is missing. The bug: it exits if another node was faster."""
    database = os.environ["CHAOS_DB_IPS"]
    time.sleep(0.4 * NUMBER)
    if ask(database, "schema") == "none" and ask(database, "schema", "1") == "exists" and HAS_BUG:
        sys.exit("the schema exists already")
    serve(lambda *words: ask(database, *words))


def replica():
    """It waits for its peer when it starts. The bug: after five seconds it gives up, and never serves."""
    os.chdir(os.environ["CHAOS_SHARED"])
    has_given_up, began = False, time.monotonic()
    threading.Thread(target=serve, args=(lambda *words: None if has_given_up else in_files(*words),)).start()
    while not has_given_up:
        with contextlib.suppress(OSError):
            ask(f"n{3 - NUMBER}", "ping")
            return
        time.sleep(0.2)
        has_given_up = HAS_BUG and time.monotonic() > began + 5


def hoarder():
    """It takes 100 MB for each key, and exits when its disk is full."""

    def respond(key, value=None):
        try:
            with Path(f"{key}.reserve").open("a") as reserve:
                os.posix_fallocate(reserve.fileno(), 0, 100_000_000)
        except OSError:
            sys.exit("the disk is full")
        return in_files(key, value)

    serve(respond)


def log():
    """At 64 MB it rewrites its log in place."""
    file = Path("log").open("a+")  # noqa: SIM115
    file.seek(0)
    lines = [line for line in file if line.endswith("\n")]
    file.truncate(sum(map(len, lines)))
    data = dict(map(str.split, lines))

    def respond(key, value=None):
        if value is None:
            return data.get(key, "none")
        if os.fstat(file.fileno()).st_size > 64_000_000:
            file.truncate(0)
            file.writelines(f"{name} {old}\n" for name, old in data.items())
        print(key, value, file=file, flush=True)
        data[key] = value
        return "OK"

    serve(respond)


def stuck():
    """After a restart with data it accepts connections, and closes them."""
    serve((lambda *_: None) if Path("k1").exists() else in_files)


globals()[sys.argv[1]]()
