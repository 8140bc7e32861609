"""A client of PostgreSQL whose reads also write, so that they wait for a standby. With an argument, it creates the table."""

import sys
import time

from benches.hunt.client import Elsewhere, serve
from benches.hunt.postgres.wire import Connection, QueryError


class Postgres(Connection):
    def check(self, messages: dict[bytes, bytes]) -> None:
        if b"\0C25006\0" in messages.get(b"E", b""):
            raise Elsewhere  # The node is a standby.
        super().check(messages)
        # A commit whose wait for a standby was cancelled succeeds with a warning.
        if b"N" in messages:
            raise QueryError(messages[b"N"].decode())

    def get(self, key: str, _: None) -> str | None:
        return self.query(f"insert into kv values ('{key}') on conflict (k) do update set v = kv.v returning v")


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
