"""Runs a campaign within a budget of CPU time."""

import os
import signal
import subprocess
import time
from collections import defaultdict
from collections.abc import Generator, Iterator
from contextlib import AbstractContextManager, closing, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benches.hunt.benchmark.bugs import ROOT, NotTried
from benches.hunt.benchmark.saved import read_lines

POLL_SECONDS = 0.5


@dataclass
class Completed:
    # The run's line in runs.jsonl.
    entry: Any
    campaign: Path
    cpu_seconds: float


def family(pid: int) -> dict[int, float]:
    """A running process and all its descendants, each with its CPU seconds."""
    children: defaultdict[int, list[int]] = defaultdict(list)
    ticks: dict[int, int] = {}
    for process in filter(str.isdigit, os.listdir("/proc")):
        with suppress(OSError, IndexError):
            fields = Path("/proc", process, "stat").read_bytes().rpartition(b")")[2].split()
            children[int(fields[1])].append(int(process))
            ticks[int(process)] = sum(map(int, fields[11:15]))
    members = [pid]
    for member in members:
        members += children[member]
    return {member: ticks.get(member, 0) / os.sysconf("SC_CLK_TCK") for member in members}


def cpu_seconds(pid: int) -> float:
    return sum(family(pid).values())


def watch(command: list[str], out: Path, budget: float) -> Generator[Completed, None, None]:
    with (out / "output").open("w") as log, subprocess.Popen(command, cwd=ROOT, stdout=log, stderr=log) as process:
        try:
            used, seen = 0.0, 0
            while used < budget:
                time.sleep(POLL_SECONDS)
                used = max(used, cpu_seconds(process.pid))
                has_exited = process.poll() is not None
                for journal in out.glob("*/runs.jsonl"):
                    for entry in read_lines(journal)[seen:]:
                        seen += 1
                        process.send_signal(signal.SIGSTOP)
                        yield Completed(entry, journal.parent, used)
                        process.send_signal(signal.SIGCONT)
                if has_exited:
                    raise NotTried(f"chaos exited with {process.returncode} before it had used its budget: see `{log.name}`")
        finally:
            process.send_signal(signal.SIGTERM)
            process.send_signal(signal.SIGCONT)
            with suppress(subprocess.TimeoutExpired):
                process.wait(5)
            process.kill()


def campaign(command: list[str], out: Path, budget: float) -> AbstractContextManager[Iterator[Completed]]:
    """The runs that complete within the budget. The campaign is stopped while the caller judges one."""
    return closing(watch(command, out, budget))
