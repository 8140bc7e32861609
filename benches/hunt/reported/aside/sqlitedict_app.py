"""Serves a SqliteDict that commits each write."""

import os

from sqlitedict import SqliteDict

from benches.hunt.reported.libraries.serve import serve

store = SqliteDict(f"{os.environ['CHAOS_DATA']}/db", autocommit=True)


def get(key: str) -> str | None:
    value: str | None = store.get(key)
    return value


def put(key: str, value: str) -> None:
    store[key] = value


serve(get, put)
