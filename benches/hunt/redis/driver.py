"""Counts with the driver redis-py, whose settings stay as they come."""

import redis

from benches.hunt.client import serve


class Counter:
    def __init__(self, host: str, port: int) -> None:
        self.redis = redis.Redis(host, port)

    def add(self, key: str, _: object) -> None:
        self.redis.incr(key)

    def read(self, key: str, _: None) -> int:
        return int(self.redis.get(key) or 0)


serve(Counter)
