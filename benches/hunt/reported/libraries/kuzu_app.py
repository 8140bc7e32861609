"""Serves a Kuzu graph with a node for each key."""

import os

import kuzu

from benches.hunt.reported.libraries.serve import serve

# The size of the disk in an exact run, instead of a mapping of 8 TiB.
connection = kuzu.Connection(kuzu.Database(f"{os.environ['CHAOS_DATA']}/db", max_db_size=1 << 30))
connection.execute("create node table if not exists kv (k string primary key, v string)")


def get(key: str) -> str | None:
    rows = connection.execute("match (n:kv {k: $k}) return n.v", {"k": key})
    return str(rows.get_next()[0]) if rows.has_next() else None


def put(key: str, value: str) -> None:
    connection.execute("merge (n:kv {k: $k}) set n.v = $v", {"k": key, "v": value})


serve(get, put, concurrent=False)
