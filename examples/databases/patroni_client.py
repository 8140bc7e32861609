"""A client of PostgreSQL that talks to the primary."""

from typing import Any

import psycopg2
from requests_of_chaos import serve


def connect(host: str, port: int) -> Any:
    connection = psycopg2.connect(host=host, port=port, user="postgres", target_session_attrs="read-write")
    connection.autocommit = True
    connection.cursor().execute("create table if not exists kv (k text primary key, v text)")
    return connection.cursor()


def execute(cursor: Any, f: str, key: str, value: str) -> Any:
    # A read writes too. Otherwise a primary that is cut off would answer it without a replica.
    change = "on conflict (k) do update set v = coalesce(excluded.v, kv.v) returning v"
    cursor.execute(f"insert into kv values (%s, %s) {change}", (key, value))
    return cursor.fetchone()[0] if f == "get" else None


serve(connect, execute)
