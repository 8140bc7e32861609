"""A client of Nomad's variables and their locks."""

import json
from typing import Any

from hunt.client import Elsewhere, Http, serve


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
        granted = self.call("PUT", f"{key}?lock-acquire", Items={"owner": str(owner)}, Lock={"TTL": "1h", "LockDelay": "10s"})
        if granted:
            locks[owner] = granted["Lock"]["ID"]
        return bool(granted)

    def release(self, key: str, owner: str) -> None:
        if not self.call("PUT", f"{key}?lock-release", Lock={"ID": locks[owner]}):
            raise OSError("refused")

    def holder(self, key: str, _: None) -> None:
        self.put("mark", key)


locks: dict[str, str] = {}
serve(Nomad)
