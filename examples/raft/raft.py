"""A key-value store on Raft, without snapshots, and with one bug: see docs/guides/YOUR_RAFT.md.

usage: raft.py PORT PEER_PORT,PEER_PORT DIRECTORY

Peers exchange JSON over UDP. A client sends `GET key` or `SET key value` over TCP, to the same port.
"""

import json
import os
import random
import select
import socket
import sys
import time
from typing import Any

HEARTBEAT = 0.1
BATCH = 20
MAX_COMMAND = 500  # so that a batch fits into a datagram

Message = dict[str, Any]


class Node:
    def __init__(self, port: int, peers: list[int], directory: str) -> None:
        self.port, self.peers, self.path = port, peers, f"{directory}/state.json"
        self.majority = (len(peers) + 1) // 2 + 1
        self.term, self.vote = 0, 0
        self.log: list[tuple[int, str]] = [(0, "")]
        if os.path.exists(self.path):
            with open(self.path) as file:
                self.term, self.vote, self.log = json.load(file)
        self.role, self.applied = "follower", 0
        self.votes: set[int] = set()
        self.next: dict[int, int] = {}
        self.match: dict[int, int] = {}
        self.data: dict[str, str] = {}
        self.waiting: dict[int, socket.socket] = {}
        self.udp = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.udp.bind(("127.0.0.1", port))
        self.reset_timer()

    def reset_timer(self) -> None:
        beats = 1 if self.role == "leader" else random.uniform(3, 6)
        self.deadline = time.monotonic() + HEARTBEAT * beats

    def save(self) -> None:
        """This survives a kill. A power cut would need fsync."""
        with open(self.path + ".new", "w") as file:
            file.write(json.dumps([self.term, self.vote, self.log]))
        os.replace(self.path + ".new", self.path)

    def send(self, peer: int, kind: str, **fields: Any) -> None:
        message = {"kind": kind, "term": self.term, "from": self.port, **fields}
        self.udp.sendto(json.dumps(message).encode(), ("127.0.0.1", peer))

    def last_entry(self) -> list[int]:
        return [self.log[-1][0], len(self.log)]

    def on_timeout(self) -> None:
        if self.role == "leader":
            for peer in self.peers:
                self.replicate(peer)
        else:
            self.role, self.term, self.vote, self.votes = "candidate", self.term + 1, self.port, {self.port}
            self.save()
            for peer in self.peers:
                self.send(peer, "request_vote", last=self.last_entry())
        self.reset_timer()

    def on_message(self, message: Message) -> None:
        if message["term"] > self.term:
            if self.role == "leader":
                print("stepping down")
            self.role, self.term, self.vote = "follower", message["term"], 0
            self.waiting.clear()
            self.save()
        if message["term"] == self.term:
            getattr(self, "on_" + message["kind"])(message["from"], message)

    def on_request_vote(self, peer: int, message: Message) -> None:
        if self.vote in (0, peer) and message["last"] >= self.last_entry():
            self.vote = peer
            self.save()
            self.reset_timer()
            self.send(peer, "vote")

    def on_vote(self, peer: int, _: Message) -> None:
        self.votes.add(peer)
        if self.role == "candidate" and len(self.votes) >= self.majority:
            print(f"became leader in term {self.term}")
            self.role = "leader"
            self.next, self.match = dict.fromkeys(self.peers, len(self.log)), dict.fromkeys(self.peers, 0)
            self.propose("")

    def propose(self, command: str) -> None:
        self.log.append((self.term, command))
        self.save()
        self.on_timeout()

    def replicate(self, peer: int) -> None:
        at = self.next[peer]
        self.send(peer, "append", at=at, entries=self.log[at : at + BATCH], after=self.log[at - 1][0], commit=self.applied)

    def on_append(self, peer: int, message: Message) -> None:
        self.role, at = "follower", message["at"]
        self.reset_timer()
        if at > len(self.log) or self.log[at - 1][0] != message["after"]:
            self.send(peer, "appended", match=self.applied)
            return
        for index, entry in enumerate(message["entries"], at):
            if index == len(self.log) or self.log[index][0] != entry[0]:
                self.log[index:] = [entry]
        if message["entries"]:
            self.save()
        match = at + len(message["entries"]) - 1
        self.apply(min(message["commit"], match))
        self.send(peer, "appended", match=match)

    def on_appended(self, peer: int, message: Message) -> None:
        if self.role != "leader":
            return
        has_advanced = message["match"] > self.match[peer]
        self.match[peer] = max(self.match[peer], message["match"])
        self.next[peer] = self.match[peer] + 1
        stored = sorted([len(self.log) - 1, *self.match.values()])[-self.majority]
        if self.log[stored][0] == self.term:
            self.apply(stored)
        if has_advanced and self.next[peer] < len(self.log):
            self.replicate(peer)

    def apply(self, commit: int) -> None:
        while self.applied < commit:
            self.applied += 1
            response = self.execute(self.log[self.applied][1])
            if client := self.waiting.pop(self.applied, None):
                respond(client, response)

    def execute(self, command: str) -> str:
        match command.split():
            case ["SET", key, value]:
                self.data[key] = value
                return "OK"
            case ["GET", key]:
                return self.data.get(key, "no such key")
        return "unknown command"

    def on_request(self, client: socket.socket, command: str) -> None:
        if self.role != "leader":
            respond(client, "not the leader")
        elif len(command) > MAX_COMMAND:
            respond(client, "too long")
        elif command.startswith("GET"):
            respond(client, self.execute(command))
        else:
            self.waiting[len(self.log)] = client
            self.propose(command)

    def serve(self) -> None:
        listener = socket.create_server(("127.0.0.1", self.port))
        sockets = [self.udp, listener]
        while True:
            for ready in select.select(sockets, [], [], max(0, self.deadline - time.monotonic()))[0]:
                if ready is self.udp:
                    self.on_message(json.loads(ready.recv(65536)))
                elif ready is listener:
                    sockets.append(listener.accept()[0])
                else:
                    sockets.remove(ready)
                    if command := read_line(ready):
                        self.on_request(ready, command)
            if time.monotonic() >= self.deadline:
                self.on_timeout()


def read_line(client: socket.socket) -> str:
    client.settimeout(HEARTBEAT)
    try:
        with client.makefile() as file:
            return file.readline().strip()
    except OSError:
        return ""


def respond(client: socket.socket, response: str) -> None:
    try:
        with client:
            client.sendall(f"{response}\n".encode())
    except OSError:
        pass


Node(int(sys.argv[1]), [int(port) for port in sys.argv[2].split(",")], sys.argv[3]).serve()
