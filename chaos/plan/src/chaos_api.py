"""Scenarios and models for chaos: see `chaos help scenarios`. It needs only Python's standard library."""

from __future__ import annotations

import json
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any, ClassVar


class Unmet(AssertionError):
    """A step did not do what it says, or its expectation does not hold."""


class Result:
    """How an operation ended. `outcome` is "ok", "fail" (it had no effect) or "info" (it may have had one)."""

    def __init__(self, found: dict[str, Any]) -> None:
        self.outcome: str = found["outcome"]
        self.value: Any = found["value"]
        self.node: str = found["node"]
        self.reason: str | None = found["reason"]

    def __repr__(self) -> str:
        return f"<{self.outcome} at {self.node}: {self.reason or repr(self.value)}>"


class Node:
    """A node as `GET /nodes` lists it."""

    def __init__(self, listed: dict[str, Any]) -> None:
        self.id: str = listed["id"]
        self.name: str = listed["name"]
        self.role: str | None = listed["role"]
        self.address: str = listed["address"]
        self.port: int = listed["port"]
        self.running: bool = listed["running"]
        self.leader: bool = listed["leader"]

    def __repr__(self) -> str:
        return f"<{self.name} at {self.address}:{self.port}>"


class Fault:
    """An injected fault. It lasts until `end()`, or until its `with` block ends."""

    def __init__(self, cluster: Cluster, name: str, victims: list[str]) -> None:
        self._cluster, self._name = cluster, name
        self.victims = victims

    def end(self) -> None:
        self._cluster.step({"end": self._name})

    def __enter__(self) -> Fault:
        return self

    def __exit__(self, *_: object) -> None:
        self.end()


class Cluster:
    """The cluster of the current run. Nodes are named as in `steps`: "n1", "leader", or the name of a role or service."""

    _faults = 0
    _victims: ClassVar[set[str]] = set()

    def __init__(self) -> None:
        from http.client import HTTPConnection

        if "CHAOS_CONTROL" not in os.environ:
            raise RuntimeError("CHAOS_CONTROL is not set: run this as the `scenario` of a chaos workload")
        self._connection = HTTPConnection(os.environ["CHAOS_CONTROL"].removeprefix("http://"))

    def _request(self, method: str, path: str, body: bytes | None = None) -> Any:
        self._connection.request(method, path, body)
        response = self._connection.getresponse()
        found = json.loads(response.read())
        if response.status != 200:
            raise (Unmet if response.status == 409 else ValueError)(found["error"])
        return found

    def step(self, step: dict[str, Any] | str) -> dict[str, Any]:
        """Executes any step, and returns what it found. Raises `Unmet`, or `ValueError` if the step is malformed."""
        found: dict[str, Any] = self._request("POST", "/steps", json.dumps(step, ensure_ascii=False).encode())
        Cluster._victims.update(found.get("victims", ()))
        return found

    def nodes(self) -> list[Node]:
        return [Node(listed) for listed in self._request("GET", "/nodes")]

    def node(self, name: str) -> Node:
        """The first node with this id, name or role."""
        for node in self.nodes():
            if name in (node.id, node.name, node.role):
                return node
        raise ValueError(f"no node has the id, name or role `{name}`")

    def leader(self, other_than: str | None = None, within: str = "30s") -> str:
        """Waits for a leader that can reach a majority."""
        return str(self.step({"await-leader": {"within": within, "not": [other_than] if other_than else []}})["leader"])

    def send(self, op: str, key: str | None = None, value: Any = None, at: str | None = None, within: str | None = None) -> Result:
        """Sends an operation. Without `at`, it is retried at all nodes, and raises `Unmet` if none serves it."""
        keys = {"op": op, "key": key, "value": value, "to": at, "within": within}
        return Result(self.step({"send": {name: given for name, given in keys.items() if given is not None}}))

    def get(self, key: str, at: str | None = None) -> Result:
        return self.send("get", key, at=at)

    def put(self, key: str, value: str, at: str | None = None) -> Result:
        return self.send("put", key, value, at=at)

    def _inject(self, step: str, nodes: tuple[str, ...], **keys: Any) -> Fault:
        Cluster._faults += 1
        name = f"fault-{Cluster._faults}"
        return Fault(self, name, self.step({step: {"nodes": nodes, "as": name, **keys}})["victims"])

    def inject(self, fault: dict[str, Any], *nodes: str) -> Fault:
        """Injects any entry of `faults`, such as `{"disk": {"kinds": ["full"]}}`."""
        return self._inject("inject", nodes, fault=fault)

    def partition(self, *nodes: str) -> Fault:
        """Separates these nodes from the others. Clients still reach all nodes."""
        return self._inject("split", nodes)

    def kill(self, *nodes: str) -> Fault:
        """Kills these nodes. They restart when the fault ends."""
        return self._inject("kill", nodes)

    def pause(self, *nodes: str) -> Fault:
        return self.inject({"pause": {}}, *nodes)

    def await_listening(self, *nodes: str, within: str = "30s") -> None:
        self.step({"await": {"for": "listening", "nodes": nodes, "within": within}})

    def heal(self) -> None:
        """Ends all faults, restarts the nodes that were killed, and waits until they listen again."""
        self.step("heal")
        self.step({"start": {"nodes": ["down"]}})
        if Cluster._victims:
            self.step({"await": {"for": "listening", "nodes": sorted(Cluster._victims), "within": "10s", "optional": True}})
            Cluster._victims.clear()


class Operation:
    """An operation of a history. If `unknown` is true, it may have had any `result`, as after a timeout."""

    def __init__(self, f: str, key: Any, value: Any, result: Any, unknown: bool) -> None:
        self.f, self.key, self.value, self.result, self.unknown = f, key, value, result, unknown

    def __repr__(self) -> str:
        return f"<{self.f} {self.key!r} {self.value!r}: {'unknown' if self.unknown else repr(self.result)}>"


def model(initial: Callable[[], Any], step: Callable[[Any, Operation], tuple[bool, Any]], per_key: bool = False) -> None:
    """Answers the questions of chaos's checker, until that exits.

    `step(state, operation)` returns whether the operation is possible in that state, and the next state. It gets a copy of the
    state, which it may change. Two states are the same if their `repr` is. With `per_key`, each key has a state of its own.
    """
    import pickle

    states: dict[str, bytes] = {}
    # What the model prints goes to its log.
    answers, sys.stdout = sys.stdout, sys.stderr

    def name(state: Any) -> str:
        text = repr(state)
        if text not in states:
            if " object at 0x" in text:
                raise TypeError(f"the `repr` of the state {text} does not show its content: use a dataclass")
            states[text] = pickle.dumps(state)
        return text

    print(json.dumps({"initial": name(initial()), "per_key": per_key}), file=answers, flush=True)
    for line in sys.stdin.buffer:
        question = json.loads(line)
        answer = step(pickle.loads(states[question["state"]]), Operation(**question["op"]))
        if not (isinstance(answer, tuple) and len(answer) == 2 and isinstance(answer[0], bool)):
            raise TypeError(f"`step` must return (True or False, state), but returned {answer!r}")
        print(json.dumps([name(answer[1])] if answer[0] else []), file=answers, flush=True)


if "pytest" in sys.modules:
    import pytest

    def _cluster() -> Iterator[Cluster]:
        """All tests share the cluster and its data. The faults of a test end with it."""
        own = Cluster()
        yield own
        own.heal()

    cluster = pytest.fixture(_cluster, name="cluster")
