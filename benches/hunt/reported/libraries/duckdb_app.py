"""Serves a DuckDB table with a row for each write."""

import os

import duckdb

from benches.hunt.reported.libraries.serve import serve

connection = duckdb.connect(f"{os.environ['CHAOS_DATA']}/db")
connection.execute("create table if not exists writes (k ubigint, v text)")


def query(statement: str, *values: str) -> str | None:
    try:
        return next((row[0] for row in connection.execute(statement, values).fetchall()), None)
    except duckdb.FatalException as error:
        # DuckDB demands a restart.
        print(error, flush=True)
        os._exit(1)


def get(key: str) -> str | None:
    return query("select arg_max(v, rowid) from writes where k = hash(?)", key)


def put(key: str, value: str) -> None:
    query("insert into writes values (hash(?), ?)", key, value)


serve(get, put, concurrent=False)
