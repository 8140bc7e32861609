"""A client of Nomad's variables and their locks."""

import json
from typing import Any

from benches.hunt.client import Elsewhere, Failed, Http, serve


class Nomad(Http):
    def call(self, method: str, path: str, **body: object) -> Any:
        """None for a variable that is missing, and for a conflict."""
        status, answer = self.ask(method, f"/v1/var/{path}", json.dumps(body))
        if status not in (200, 404, 409):
            raise OSError(answer)
        return json.loads(answer) if status == 200 else None

    def put(self, key: str, value: str) -> None:
        if not self.call("PUT", key, Items={"value": value}):
            raise OSError("refused")

    def get(self, key: str, _: None) -> str | None:
        """A deposed leader may answer. So a read writes the value again, unless it has changed."""
        found = self.call("GET", key) or {"ModifyIndex": 0, "Items": {"value": ""}}
        if not self.call("PUT", f"{key}?cas={found['ModifyIndex']}", Items=found["Items"]):
            raise Elsewhere
        return found["Items"]["value"] or None

    def acquire(self, key: str, owner: str) -> bool:
        lock = {"TTL": "1h", "LockDelay": "10s"}
        return bool(self.call("PUT", f"{key}?lock-acquire", Items={"owner": str(owner)}, Lock=lock))

    def release(self, key: str, owner: str) -> None:
        """The answer that told the id of the lock may have been lost."""
        found = self.call("GET", key) or {}
        if not found.get("Lock") or found["Items"]["owner"] != str(owner):
            raise Failed("not the holder")
        if not self.call("PUT", f"{key}?lock-release", Lock={"ID": found["Lock"]["ID"]}):
            raise OSError("refused")

    def holder(self, key: str, _: None) -> None:
        self.put("mark", key)


serve(Nomad)
