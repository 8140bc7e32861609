"""A client of PostgreSQL whose reads also write, so that they wait for a standby. With an argument, it creates the table."""

import struct
import sys
import time

from benches.hunt.client import Elsewhere, Wire, serve


class Postgres(Wire):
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
        if b"\0C25006\0" in messages.get(b"E", b""):
            raise Elsewhere  # The node is a standby.
        # A commit whose wait for a standby was cancelled succeeds with a warning.
        if problem := messages.get(b"E") or messages.get(b"N"):
            raise RuntimeError(problem.decode())
        return messages.get(b"D", b"")[6:].decode() or None

    def query(self, statement: str) -> str | None:
        return self.exchange(b"Q", f"{statement}\0".encode())

    def get(self, key: str, _: None) -> str | None:
        return self.query(f"insert into kv values ('{key}') on conflict (k) do update set v = kv.v returning v")

    def put(self, key: str, value: str) -> None:
        self.query(f"insert into kv values ('{key}', '{value}') on conflict (k) do update set v = excluded.v")


def create_table() -> None:
    """Waits until the primary has two standbys."""
    monitor = Postgres("monitor", 5432, "autoctl_node", "pg_auto_failover")
    settled = "from pgautofailover.node where reportedstate = goalstate and goalstate"
    while monitor.query(f"select count(*) {settled} in ('primary', 'secondary')") != "3":
        time.sleep(1)
    primary = monitor.query(f"select nodehost {settled} = 'primary'")
    Postgres(str(primary), 5432).query("create table kv (k text primary key, v text)")


if len(sys.argv) > 1:
    create_table()
else:
    serve(Postgres)
