"""A client of etcd that also does the work of an operator: it compacts and defragments."""

import json
from base64 import b64decode, b64encode
from typing import Any

from benches.hunt.client import Http, serve


def coded(text: str) -> str:
    return b64encode(text.encode()).decode()


class Etcd(Http):
    def call(self, path: str, **body: object) -> Any:
        status, answer = self.ask("POST", f"/v3/{path}", json.dumps(body))
        if status != 200:
            raise OSError(answer)
        return json.loads(answer)

    def get(self, key: str, _: None) -> str | None:
        found = self.call("kv/range", key=coded(key)).get("kvs")
        return b64decode(found[0]["value"]).decode() if found else None

    def put(self, key: str, value: str) -> None:
        revision = int(self.call("kv/put", key=coded(key), value=coded(value))["header"]["revision"])
        if revision % 20 == 0:
            self.call("kv/compaction", revision=revision)
        if revision % 20 == 5:
            self.call("maintenance/defragment")


if __name__ == "__main__":
    serve(Etcd)
