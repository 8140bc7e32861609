"""A client of PostgreSQL that requests a checkpoint before each read."""

import struct
from contextlib import suppress

from benches.hunt.client import Wire, serve


class QueryError(Exception):
    pass


class Postgres(Wire):
    def __init__(self, host: str, port: int) -> None:
        super().__init__(host, port)
        self.exchange(b"", struct.pack("!hh", 3, 0) + b"user\0postgres\0\0")

    def exchange(self, kind: bytes, body: bytes) -> str | None:
        """The only column of the last row of the response."""
        self.socket.sendall(kind + struct.pack("!i", len(body) + 4) + body)
        messages: dict[bytes, bytes] = {}
        while b"Z" not in messages:
            kind, size = struct.unpack("!ci", self.file.read(5))
            messages[kind] = self.file.read(size - 4)
        if b"E" in messages:
            raise QueryError(messages[b"E"].decode())
        return messages[b"D"][6:].decode() if b"D" in messages else None

    def query(self, statement: str) -> str | None:
        return self.exchange(b"Q", f"{statement}\0".encode())

    def get(self, key: str, _: None) -> str | None:
        with suppress(QueryError):
            self.query("checkpoint")
        return self.query(f"select v from kv where k = '{key}'")

    def put(self, key: str, value: str) -> None:
        self.query(f"insert into kv values ('{key}', '{value}') on conflict (k) do update set v = excluded.v")


serve(Postgres)
