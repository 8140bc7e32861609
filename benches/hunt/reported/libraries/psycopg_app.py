"""Serves a table of PostgreSQL through the asyncio pool of Psycopg."""

import os

from psycopg_pool import AsyncConnectionPool

from benches.hunt.reported.libraries.loop import run
from benches.hunt.reported.libraries.serve import serve

pool = AsyncConnectionPool(os.path.expandvars("host=$CHAOS_DB_IPS port=$CHAOS_PORT user=postgres"), open=False)


async def query(statement: str, *values: str) -> str | None:
    async with pool.connection() as connection:
        cursor = await connection.execute(statement, values)
        row = await cursor.fetchone()
        return str(row[0]) if row else None


def get(key: str) -> str | None:
    return run(query("select v from kv where k = %s", key))


def put(key: str, value: str) -> None:
    run(query("insert into kv values (%s, %s) on conflict (k) do update set v = excluded.v returning k", key, value))


run(pool.open())
serve(get, put)
