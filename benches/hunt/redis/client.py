"""A client of Redis and Valkey. With the argument `waitaof`, a write counts only when WAITAOF has confirmed it.

With `long`, each value has 16 KiB or more.
"""

import sys
from typing import Any

from benches.hunt.client import Elsewhere, Wire, serve
from benches.hunt.padding import padded, unpadded


class Redis(Wire):
    def call(self, *words: object) -> Any:
        self.send(f"*{len(words)}", *(f"${len(str(word))}\r\n{word}" for word in words))
        return self.answer()

    def answer(self) -> Any:
        line = self.line()
        kind, rest = line[0], line[1:]
        if kind == "-":
            raise (Elsewhere if rest.startswith(("MOVED", "CLUSTERDOWN", "LOADING")) else OSError)(rest)
        if kind == "*":
            return [self.answer() for _ in range(int(rest))]
        if kind == "$":
            return None if rest == "-1" else self.block(int(rest))
        return rest

    def get(self, key: str, _: None) -> Any:
        """Only writes are promised to last. So a read counts when a later write does."""
        value = self.call("GET", key)
        self.put("mark", "")
        return value

    def put(self, key: str, value: str) -> None:
        self.call("SET", key, value)


class Waiting(Redis):
    def put(self, key: str, value: str) -> None:
        self.call("SET", key, value)
        if self.call("WAITAOF", 1, 0, 2000)[0] != "1":
            raise TimeoutError("not on the disk")


class Long(Redis):
    def get(self, key: str, _: None) -> Any:
        return unpadded(super().get(key, None), 8192)

    def put(self, key: str, value: str) -> None:
        super().put(key, padded(value, 8192))


if __name__ == "__main__":
    kind = Long if "long" in sys.argv else Redis
    serve(lambda host, port: Waiting(host, port, 2.5) if "waitaof" in sys.argv else kind(host, port))
