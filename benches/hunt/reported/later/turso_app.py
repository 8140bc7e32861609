"""Serves a table of Turso. `POST /checkpoint/db` takes a checkpoint, in the mode that the body names."""

import os

import turso

from benches.hunt.reported.libraries.serve import serve

connection = turso.connect(f"{os.environ['CHAOS_DATA']}/db", isolation_level=None)


def query(statement: str, *values: str) -> str | None:
    return next((row[0] for row in connection.execute(statement, values).fetchall()), None)


def get(key: str) -> str | None:
    return query("select v from kv where k = ?", key)


def put(key: str, value: str) -> None:
    query("insert into kv values (?, ?) on conflict (k) do update set v = excluded.v", key, value)


def checkpoint(_: str, mode: str) -> None:
    query(f"pragma wal_checkpoint({mode})")


query("pragma synchronous = full")
query("create table if not exists kv (k text primary key, v text)")
serve(get, put, checkpoint, concurrent=False)
