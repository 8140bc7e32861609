"""Decides from a saved run whether a violation has the signature of a known cause. known.toml explains the keys."""

import re
from dataclasses import dataclass

from benches.hunt.benchmark.saved import Failure
from benches.hunt.benchmark.shapes import SHAPES

# The end of a log that explains an exit, in characters. It has room for a Java stack trace.
LOG_TAIL = 4000


@dataclass
class Signature:
    flaw: str = ""
    holds: str = ""
    exits_with: str = ""
    after: str = ""
    between: str = ""
    not_between: str = ""
    shape: str = ""

    def __post_init__(self) -> None:
        if self.shape and self.shape not in SHAPES:
            raise ValueError(f"the shape `{self.shape}` is none of {', '.join(SHAPES)}")
        for pattern in self.after, self.between, self.not_between:
            try:
                re.compile(pattern)
            except re.error as error:
                raise ValueError(f"`{pattern}` is not a regular expression: {error}") from error

    def mismatch(self, failure: Failure) -> str | None:
        """The first key that the failure does not satisfy."""
        run = failure.run
        if self.flaw and failure.flaw != self.flaw:
            return "flaw"
        if self.holds and run.failures(self.holds):
            return "holds"
        # The output of the fault `command` is in the same log, and may follow the exit.
        own = {node: re.sub(r"(?m)^.*\[command\] .*\n", "", run.logs.get(node, "")) for node in run.crashed}
        exited = {node for node, log in own.items() if self.exits_with in log[-LOG_TAIL:]}
        if self.exits_with and not exited:
            return "exits_with"
        if self.after and not any(not self.exits_with or exited & set(it.victims) for it in run.faults(self.after, 0, failure.time)):
            return "after"
        if self.between and not failure.faults_between(self.between):
            return "between"
        if self.not_between and failure.faults_between(self.not_between):
            return "not_between"
        if self.shape and not SHAPES[self.shape](failure):
            return "shape"
        return None
