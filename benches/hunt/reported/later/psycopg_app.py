"""Serves a table of PostgreSQL through the pool of Psycopg for threads."""

import os

from psycopg_pool import ConnectionPool

from benches.hunt.reported.libraries.serve import serve

pool = ConnectionPool(os.path.expandvars("host=$CHAOS_DB_IPS port=$CHAOS_PORT user=postgres"))


def query(statement: str, *values: str) -> str | None:
    with pool.connection() as connection:
        row = connection.execute(statement, values).fetchone()
        return str(row[0]) if row else None


def get(key: str) -> str | None:
    return query("select v from kv where k = %s", key)


def put(key: str, value: str) -> None:
    query("insert into kv values (%s, %s) on conflict (k) do update set v = excluded.v returning k", key, value)


serve(get, put)
