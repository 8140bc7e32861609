"""A client of PostgreSQL that requests a checkpoint before each read."""

from contextlib import suppress

from benches.hunt.client import serve
from benches.hunt.postgres.wire import Connection, QueryError


class Postgres(Connection):
    def get(self, key: str, _: None) -> str | None:
        with suppress(QueryError):
            self.query("checkpoint")
        return self.query(f"select v from kv where k = '{key}'")


serve(Postgres)
