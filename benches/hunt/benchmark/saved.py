"""Reads the folder of a saved run. Times are nanoseconds since the run began."""

import json
import math
import re
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any


def read(file: Path) -> Any:
    return json.loads(file.read_text())


def read_lines(file: Path) -> list[Any]:
    """Leaves out a last line that is still being written."""
    return [json.loads(line) for line in file.read_bytes().split(b"\n")[:-1]] if file.exists() else []


def violations(outcomes: list[Any]) -> list[Any]:
    verdicts = [outcome["verdict"] for outcome in outcomes]
    return [verdict["invalid"] for verdict in verdicts if isinstance(verdict, dict) and "invalid" in verdict]


def has_served(entry: Any) -> bool:
    """Whether a line of runs.jsonl shows a working cluster. An election has no clients, so its verdict must tell."""
    verdicts = [outcome["verdict"] for outcome in entry["outcomes"] if outcome["property"] == "termination"]
    return entry["operations"]["ok"] > 0 or any(verdict == "valid" or "invalid" in verdict for verdict in verdicts)


@dataclass
class Operation:
    index: int
    f: str
    key: Any
    argument: Any
    began: float
    ended: float = math.inf
    outcome: str = "info"
    result: Any = None
    node: str = ""

    @property
    def is_read(self) -> bool:
        return self.f in ("get", "read")


@dataclass
class Fault:
    # The kind and the effect, such as `disk: 3 syncs failed`.
    text: str
    victims: list[str]
    began: float
    ended: float


@dataclass
class Role:
    time: float
    node: str
    leads: bool


class Run:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.verdict = read(folder / "verdict.json")

    @cached_property
    def operations(self) -> list[Operation]:
        operations, pending = [], {}
        for event in read_lines(self.folder / "history.jsonl"):
            if event["type"] == "invoke":
                operations.append(Operation(event["index"], event["f"], event.get("key"), event.get("value"), event["time"]))
                pending[event["process"]] = operations[-1]
            else:
                operation = pending.pop(event["process"])
                operation.ended, operation.outcome = event["time"], event["type"]
                operation.result, operation.node = event.get("value"), event.get("node", "")
        return operations

    @cached_property
    def acknowledged(self) -> list[Operation]:
        return [it for it in self.operations if it.outcome == "ok"]

    @cached_property
    def effective_faults(self) -> list[Fault]:
        return [
            Fault(f"{it['kind']}: {it['effect']}", [f"n{node}" for node in it["victims"]], it["applied"], it["ended"] or math.inf)
            for it in read_lines(self.folder / "faults.jsonl")
            if it["effect"] and it["applied"] is not None
        ]

    def faults(self, pattern: str, since: float, until: float) -> list[Fault]:
        """The effective faults that match and overlap this interval."""
        return [it for it in self.effective_faults if it.began <= until and it.ended >= since and re.search(pattern, it.text)]

    @cached_property
    def roles(self) -> list[Role]:
        events = [it for it in read_lines(self.folder / "trace.jsonl") if isinstance(it["observation"], dict)]
        roles = [it for it in events if "role" in it["observation"]]
        return [Role(it["time"], f"n{it['node']}", it["observation"]["role"]["role"] == "leader") for it in roles]

    @cached_property
    def logs(self) -> dict[str, str]:
        return {log.parent.name: log.read_text(errors="replace") for log in self.folder.glob("nodes/*/stderr.log")}

    @property
    def crashed(self) -> list[str]:
        return [f"n{number}" for number, node in enumerate(self.verdict["nodes"], 1) if node["crashed"]]

    def failures(self, violated: str) -> list["Failure"]:
        return [Failure(self, it) for it in violations(self.verdict["outcomes"]) if it["property"] == violated]


class Failure:
    """One violation of a run."""

    def __init__(self, run: Run, violation: Any) -> None:
        self.run = run
        self.flaw: str = violation["flaw"]
        # Several crashes are one violation, with the time of the first and a fact for each.
        self.time: float = max([violation.get("time") or math.inf, *(fact["time"] for fact in violation.get("facts", []))])
        self.counterexample = [it for it in run.acknowledged if it.index in violation.get("events", [])]

    @cached_property
    def wrong(self) -> Operation | None:
        """The operation whose result is impossible."""
        return next((it for it in self.counterexample if it.ended == self.time), None)

    @cached_property
    def missed(self) -> Operation | None:
        """The latest operation that `wrong` contradicts: that of the counterexample, or else the previous one of its key."""
        if not self.wrong:
            return None
        earlier = [it for it in self.run.acknowledged if it.key == self.wrong.key and it.ended <= self.wrong.began]
        return max([it for it in earlier if it in self.counterexample] or earlier, key=lambda it: it.ended, default=None)

    def faults_between(self, pattern: str) -> list[Fault]:
        return self.run.faults(pattern, self.missed.began if self.missed else 0, self.time)
