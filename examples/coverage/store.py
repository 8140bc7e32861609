"""A store with a log, which it compacts when it has more old records than its argument says."""

import contextlib
import os
import socket
import sys
from typing import TextIO

LIMIT = int(sys.argv[1])


def compact(log: TextIO, values: dict[str, str]) -> None:
    log.truncate(0)  # The bug: a crash before the next lines loses everything.
    for key, value in values.items():
        log.write(f"{key} {value}\n")


def serve(log: TextIO) -> None:
    log.seek(0)
    values: dict[str, str] = {}
    records = 0
    for line in log:
        key, value = line.split()
        values[key], records = value, records + 1
    listener = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
    while True:
        with listener.accept()[0] as client, contextlib.suppress(OSError, ValueError):
            key, *written = client.makefile().readline().split()
            if written:
                log.write(f"{key} {written[0]}\n")
                values[key], records = written[0], records + 1
            if records >= LIMIT + len(values):
                compact(log, values)
                records = len(values)
            client.sendall(b"OK\n" if written else f"{values.get(key, 'none')}\n".encode())


with open(os.environ["CHAOS_DATA"] + "/log", "a+", buffering=1) as file:
    serve(file)
