"""A deposed leader of Consul serves a stale `?consistent` read, because old responses of its followers arrive late.

Three servers run on loopback, each behind a relay for its RPC port. The relays delay bytes, and never alter, repeat or
reorder those of a connection. With the argument `control`, the late responses stop just before the read.
"""

import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from threading import Event, Thread

NODES = [1, 2, 3]
RPC_PORT = 8300
HTTP_PORT = 8500
BYTES_PER_SECOND = 300  # About five responses to AppendEntries.

# Responses to a `held` node wait. Requests from and to an `isolated` node wait, and responses reach it slowly.
held: set[str] = set()
isolated: set[str] = set()


def address(node: int) -> str:
    return f"127.0.77.{node}"


def advertised(node: int) -> str:
    return f"127.0.78.{node}"


def forward_requests(client: socket.socket, server: socket.socket, hosts: set[str]) -> None:
    with suppress(OSError):
        while data := client.recv(65536):
            if hosts & isolated:
                Event().wait()
            server.sendall(data)


def forward_responses(client: socket.socket, server: socket.socket, caller: str) -> None:
    with suppress(OSError):
        while data := server.recv(30):
            while caller in held:
                time.sleep(0.01)
            client.sendall(data)
            if caller in isolated:
                time.sleep(len(data) / BYTES_PER_SECOND)


def relay(node: int) -> None:
    listener = socket.create_server((advertised(node), RPC_PORT))
    while True:
        client, (caller, _) = listener.accept()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        server = socket.create_connection((address(node), RPC_PORT))
        Thread(target=forward_requests, args=(client, server, {caller, address(node)}), daemon=True).start()
        Thread(target=forward_responses, args=(client, server, caller), daemon=True).start()


def start(node: int, data: str) -> subprocess.Popen[bytes]:
    command = ["consul", "agent", "-server", "-bootstrap-expect=3", f"-node=n{node}", f"-data-dir={data}"]
    command += [f"-{flag}={address(node)}" for flag in ("bind", "client")]
    command += [f"-{flag}={advertised(node)}" for flag in ("advertise", "serf-lan-bind", "serf-wan-bind")]
    command += [f"-retry-join={advertised(peer)}" for peer in NODES if peer != node]
    command += ["-retry-interval=1s", "-hcl", "disable_update_check = true, performance { raft_multiplier = 1 }"]
    return subprocess.Popen(command, stdout=subprocess.DEVNULL)


def send(node: int, method: str, path: str, body: str | None = None) -> HTTPConnection:
    connection = HTTPConnection(address(node), HTTP_PORT, timeout=20)
    connection.request(method, f"/v1/{path}", body)
    return connection


def request(node: int, method: str, path: str, body: str | None = None) -> str:
    with closing(send(node, method, path, body)) as connection:
        response = connection.getresponse()
        return f"{response.status} {response.read().decode().strip()}"


def wait_for_leader(nodes: list[int]) -> int:
    for _ in range(600):
        for node in nodes:
            with suppress(OSError):
                if advertised(node) in request(node, "GET", "status/leader"):
                    return node
        time.sleep(0.1)
    sys.exit("no leader was elected")


def main(cleanup: ExitStack) -> None:
    for node in NODES:
        Thread(target=relay, args=(node,), daemon=True).start()
        data = cleanup.enter_context(tempfile.TemporaryDirectory())
        cleanup.callback(cleanup.enter_context(start(node, data)).kill)
    old = wait_for_leader(NODES)
    time.sleep(2)
    print(f"put old at the leader n{old}:", request(old, "PUT", "kv/k", "old"))

    # Writes of another key build a backlog of responses, in less than the leader's lease of 500 ms.
    held.add(address(old))
    deadline = time.monotonic() + 0.3
    while time.monotonic() < deadline:
        cleanup.callback(send(old, "PUT", "kv/other", "x").close)
        time.sleep(0.004)
    isolated.add(address(old))
    held.clear()

    new = wait_for_leader([node for node in NODES if node != old])
    print(f"put new at the leader n{new}:", request(new, "PUT", "kv/k", "new"))
    if sys.argv[1:] == ["control"]:
        held.add(address(old))
        time.sleep(0.05)
    print(f"consistent get at n{old}:", request(old, "GET", "kv/k?raw&consistent"))


if __name__ == "__main__":
    with ExitStack() as stack:
        main(stack)
