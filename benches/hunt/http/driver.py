"""Counts with urllib3.future, with retries turned off."""

import urllib3_future

from benches.hunt.client import serve


class Counter:
    def __init__(self, host: str, port: int) -> None:
        self.pool = urllib3_future.HTTPConnectionPool(host, port, retries=False, timeout=0.5)

    def add(self, key: str, _: object) -> None:
        self.pool.request("POST", f"/{key}")

    def read(self, key: str, _: None) -> int:
        return int(self.pool.request("GET", f"/{key}").data)


serve(Counter)
