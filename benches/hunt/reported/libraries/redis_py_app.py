"""Serves the keys of Redis through the asyncio client of redis-py."""

import os

from redis.asyncio import Redis

from benches.hunt.reported.libraries.loop import run
from benches.hunt.reported.libraries.serve import serve

client = Redis(host=os.environ["CHAOS_DB_IPS"], port=int(os.environ["CHAOS_PORT"]), decode_responses=True)


def get(key: str) -> str | None:
    value: str | None = run(client.get(key))
    return value


def put(key: str, value: str) -> None:
    run(client.set(key, value))


serve(get, put)
