"""A client of OVSDB. With the argument `leader`, reads are read-only transactions on a server that says it leads."""

import json
import os
import sys
from typing import Any

from benches.hunt.client import Elsewhere, Wire, serve


class Ovsdb(Wire):
    def receive(self) -> Any:
        """Messages have no separator."""
        text = ""
        while chunk := self.socket.recv(1 << 16).decode():
            text += chunk
            while text.count("{") == text.count("}") > 0:
                message, end = json.JSONDecoder().raw_decode(text)
                if message.get("method") != "echo":
                    return message
                self.send(json.dumps({"id": message["id"], "result": [], "error": None}))
                text = text[end:]
        raise ConnectionError("the server closed the connection")

    def transact(self, database: str, *steps: object) -> Any:
        self.send(json.dumps({"id": 0, "method": "transact", "params": [database, *steps]}))
        answer = self.receive()
        if answer["error"] or any("error" in result for result in answer["result"]):
            raise OSError(answer)
        return answer["result"]

    def write(self, *steps: object) -> Any:
        """A server may execute a transaction twice, unless a prerequisite forbids that."""
        return self.transact("db", *steps, {"op": "insert", "table": "requests", "row": {"id": os.urandom(6).hex()}})

    def put(self, key: str, value: str) -> None:
        self.write(step("delete", key), {"op": "insert", "table": "pairs", "row": {"key": key, "value": value}})

    def get(self, key: str, _: None) -> str | None:
        """Only transactions that write are linearizable on each server."""
        return value_in(self.write(step("select", key)))


class Leader(Ovsdb):
    def get(self, key: str, _: None) -> str | None:
        self.expect_leader()
        value = value_in(self.transact("db", step("select", key)))
        self.expect_leader()
        return value

    def expect_leader(self) -> None:
        leads = [["name", "==", "db"], ["leader", "==", True], ["connected", "==", True]]
        if not self.transact("_Server", {"op": "select", "table": "Database", "where": leads, "columns": ["name"]})[0]["rows"]:
            raise Elsewhere


def step(kind: str, key: str) -> object:
    return {"op": kind, "table": "pairs", "where": [["key", "==", key]]}


def value_in(results: Any) -> str | None:
    return next((row["value"] for row in results[0]["rows"]), None)


serve(Leader if "leader" in sys.argv else Ovsdb)
