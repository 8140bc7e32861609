"""Databases that live inside a program, each set to sync its commits and to tidy its files often."""

from collections.abc import Callable
from importlib import import_module
from typing import Any, Protocol


class Store(Protocol):
    def get(self, key: str) -> str | None: ...
    def put(self, key: str, value: str) -> None: ...


class Sql:
    def __init__(self, connection: Any, *settings: str, tidy: str) -> None:
        self.connection, self.tidy, self.writes = connection, tidy, 0
        for statement in (*settings, "create table if not exists kv (k text primary key, v text)"):
            self.rows(statement)

    def rows(self, statement: str, *values: str) -> Any:
        return self.connection.execute(statement, values).fetchall()

    def get(self, key: str) -> str | None:
        return next((row[0] for row in self.rows("select v from kv where k = ?", key)), None)

    def put(self, key: str, value: str) -> None:
        self.writes += 1
        if self.writes % 15 == 0:
            self.rows(self.tidy)
        self.rows("insert into kv values (?, ?) on conflict (k) do update set v = excluded.v", key, value)


class Lmdb:
    def __init__(self) -> None:
        self.lmdb = import_module("lmdb").open("db")

    def get(self, key: str) -> str | None:
        with self.lmdb.begin() as transaction:
            return transaction.get(key.encode(), b"").decode() or None

    def put(self, key: str, value: str) -> None:
        with self.lmdb.begin(write=True) as transaction:
            transaction.put(key.encode(), value.encode())


def turso() -> Store:
    connection = import_module("turso").connect("db", isolation_level=None)
    return Sql(connection, "pragma journal_mode = wal", "pragma synchronous = full", tidy="pragma wal_checkpoint(truncate)")


def rocksdb() -> Any:
    rocks = import_module("rocksdict")
    options, writes = rocks.Options(), rocks.WriteOptions()
    options.set_write_buffer_size(64 << 10)
    writes.sync = True
    store = rocks.Rdict("db", options)
    store.set_write_options(writes)
    return store


STORES: dict[str, Callable[[], Store]] = {
    "duckdb": lambda: Sql(import_module("duckdb").connect("db"), tidy="checkpoint"),
    "lmdb": Lmdb,
    "rocksdb": rocksdb,
    "turso": turso,
}
