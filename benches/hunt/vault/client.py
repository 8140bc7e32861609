"""A client of Vault's versioned secrets."""

import json
from typing import Any

from benches.hunt.client import Http, serve


class Vault(Http):
    token = "chaos"

    def call(self, method: str, path: str, **body: object) -> Any:
        status, answer = self.ask(method, f"/v1/{path}", json.dumps(body), f"X-Vault-Token: {self.token}")
        if status not in (200, 204) and answer.strip() != '{"errors":[]}':
            raise OSError(answer)
        return json.loads(answer or "{}")

    def put(self, key: str, value: str) -> None:
        self.call("PUT", f"kv/data/{key}", data={"value": value})["data"]

    def get(self, key: str, _: None) -> str | None:
        """A deposed leader may answer. So a read writes the value again, unless it has changed."""
        found = self.call("GET", f"kv/data/{key}").get("data", {"data": {}, "metadata": {"version": 0}})
        self.call("PUT", f"kv/data/{key}", data=found["data"], options={"cas": found["metadata"]["version"]})["data"]
        value: str | None = found["data"].get("value")
        return value


if __name__ == "__main__":
    serve(Vault)
