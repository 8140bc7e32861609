"""Serves the keys of the Redis master that redis-py finds through Sentinel, with a pool of ten connections."""

import os

from redis.backoff import NoBackoff
from redis.retry import Retry
from redis.sentinel import Sentinel

from benches.hunt.reported.libraries.serve import serve

# A request fails instead of retrying for longer than its client waits.
SETTINGS = {"socket_timeout": 1, "socket_connect_timeout": 1, "retry": Retry(NoBackoff(), 0)}
sentinel = Sentinel([(ip, 26379) for ip in os.environ["CHAOS_DB_IPS"].split(",")], sentinel_kwargs=SETTINGS, **SETTINGS)
master = sentinel.master_for("main", max_connections=10, decode_responses=True)


def get(key: str) -> str | None:
    value: str | None = master.get(key)
    return value


def put(key: str, value: str) -> None:
    master.set(key, value)


serve(get, put)
