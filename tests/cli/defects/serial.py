"""A store that serves one connection after the other, and trusts each client to send a request or to close.

After a restart it is slow for a while, so its listen queue overflows."""

import contextlib
import os
import socket
import time

os.chdir(os.environ["CHAOS_DATA"])
slow_until = time.monotonic() + 9 * os.path.exists("started")
os.makedirs("started", exist_ok=True)
data, server = {}, socket.create_server(("", int(os.environ["CHAOS_PORT"])), backlog=8)
while True:
    with server.accept()[0] as link, contextlib.suppress(OSError, ValueError):
        key, *value = link.recv(999).split()
        if time.monotonic() < slow_until:
            time.sleep(0.3)
        if value:
            data[key] = value[0]
        link.sendall((b"OK" if value else data.get(key, b"missing")) + b"\n")
