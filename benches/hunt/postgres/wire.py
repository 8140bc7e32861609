"""The simple query protocol of PostgreSQL."""

import struct

from benches.hunt.client import Wire


class QueryError(Exception):
    pass


class Connection(Wire):
    def __init__(self, host: str, port: int, user: str = "postgres", database: str = "postgres") -> None:
        super().__init__(host, port)
        self.exchange(b"", struct.pack("!hh", 3, 0) + f"user\0{user}\0database\0{database}\0\0".encode())

    def exchange(self, kind: bytes, body: bytes) -> str | None:
        """Returns the only column of the last row of the response."""
        self.socket.sendall(kind + struct.pack("!i", len(body) + 4) + body)
        messages: dict[bytes, bytes] = {}
        while b"Z" not in messages:
            kind, size = struct.unpack("!ci", self.file.read(5))
            messages[kind] = self.file.read(size - 4)
        self.check(messages)
        return messages.get(b"D", b"")[6:].decode() or None

    def check(self, messages: dict[bytes, bytes]) -> None:
        if b"E" in messages:
            raise QueryError(messages[b"E"].decode())

    def query(self, statement: str) -> str | None:
        return self.exchange(b"Q", f"{statement}\0".encode())

    def put(self, key: str, value: str) -> None:
        self.query(f"insert into kv values ('{key}', '{value}') on conflict (k) do update set v = excluded.v")
