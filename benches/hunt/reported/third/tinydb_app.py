"""Serves a table of TinyDB. Operations run one at a time."""

import os

from tinydb import TinyDB, where

from benches.hunt.reported.libraries.serve import serve

db = TinyDB(f"{os.environ['CHAOS_DATA']}/db.json")


def get(key: str) -> str | None:
    found = db.get(where("key") == key)
    return str(found["value"]) if found else None


def put(key: str, value: str) -> None:
    db.upsert({"key": key, "value": value}, where("key") == key)


serve(get, put, concurrent=False)
