"""n1 copies a write to its backups before it applies it, and every node serves reads."""

import os
import socket
import socketserver
import threading

values, lock = {}, threading.Lock()


def replicate(key, value):
    for peer in os.environ["CHAOS_PEERS"].split(","):
        with socket.create_connection(tuple(peer.split(":"))) as link:
            link.sendall(f"copy {key} {value}\n".encode())
            link.recv(9)


class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        reply = "OK"
        match self.rfile.readline().decode().split():
            case ["get", key]:
                reply = values.get(key, "none")
            case ["copy", key, value]:
                values[key] = value
            case ["put", key, value] if os.environ["CHAOS_ID"] == "n1":
                with lock:
                    replicate(key, value)
                    values[key] = value
            case _:
                reply = "backup"
        self.wfile.write(f"{reply}\n".encode())


socketserver.ThreadingTCPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
