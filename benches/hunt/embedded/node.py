"""Serves the store that the argument names by HTTP. It goes on after an error, and ends if errors do not stop."""

import os
import select
import socket
import sys

from benches.hunt.embedded.stores import STORES, Store
from benches.hunt.padding import padded, unpadded

MOST_ERRORS = 12


def execute(store: Store, key: str, value: str = "") -> tuple[int, str]:
    if value:
        store.put(key, padded(value))
        return 200, ""
    found = unpadded(store.get(key))
    # Only writes are promised to last. So a read counts when a later write does.
    store.put("mark", os.urandom(4).hex())
    return (404, "") if found is None else (200, found)


def serve(store: Store) -> None:
    listener = socket.create_server(("", int(os.environ["CHAOS_PORT"])))
    sockets, errors = [listener], 0
    while errors < MOST_ERRORS:
        ready = select.select(sockets, [], [])[0][0]
        if ready is listener:
            sockets.append(listener.accept()[0])
            continue
        try:
            path = ready.recv(4096).decode().split()[1]
            try:
                status, body = execute(store, *path.split("/")[1:])
                errors = 0
            except Exception as error:
                print(path, repr(error), flush=True)
                status, body, errors = 500, "", errors + 1
            ready.sendall(f"HTTP/1.1 {status} \r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        except (OSError, IndexError):
            sockets.remove(ready)


os.chdir(os.environ["CHAOS_DATA"])
serve(STORES[sys.argv[1]]())
