"""Replicas of a store on a shared disk, each of which pings its peers before a write.

A dead peer refuses the connection. For a silent one it waits so many seconds, and then no longer pings it.
"""

import contextlib
import os
import pathlib
import socket
import socketserver
import sys

PORT = int(os.environ["CHAOS_PORT"])
peers = {peer.split(":")[0] for peer in os.environ["CHAOS_PEERS"].split(",")}
os.chdir(os.environ["CHAOS_SHARED"])


def ping(peer):
    try:
        with socket.create_connection((peer, PORT), float(sys.argv[1])) as connection:
            connection.sendall(b"\n")
            connection.recv(1)
    except TimeoutError:
        peers.discard(peer)
    except OSError:
        pass


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(OSError, ValueError):
            key, *value = self.rfile.readline().decode().split()
            for peer in sorted(peers) if value else []:
                ping(peer)
            with open(key, "a") as file:
                file.writelines(f"{word}\n" for word in value)
            last = ["missing", *pathlib.Path(key).read_text().split()][-1]
            self.wfile.write(b"OK\n" if value else f"{last}\n".encode())


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, request_queue_size = True, 999


Server(("", PORT), Handler).serve_forever()
