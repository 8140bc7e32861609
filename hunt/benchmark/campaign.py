"""Runs a campaign within a budget of CPU time."""

import os
import signal
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from queue import SimpleQueue
from threading import Event, Thread
from typing import Any

from hunt.benchmark.bugs import ROOT, NotTried
from hunt.benchmark.saved import read_lines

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


def watch(command: list[str], out: Path, budget: float, stop: Event) -> Iterator[Completed]:
    with (out / "output").open("w") as log, subprocess.Popen(command, cwd=ROOT, stdout=log, stderr=log) as process:
        try:
            used, seen = 0.0, 0
            while used < budget and not stop.wait(POLL_SECONDS):
                used = max(used, cpu_seconds(process.pid))
                has_exited = process.poll() is not None
                for journal in out.glob("*/runs.jsonl"):
                    for entry in read_lines(journal)[seen:]:
                        seen += 1
                        yield Completed(entry, journal.parent, used)
                if has_exited:
                    raise NotTried(f"chaos exited with {process.returncode} before it had used its budget: see `{log.name}`")
        finally:
            process.send_signal(signal.SIGTERM)
            with suppress(subprocess.TimeoutExpired):
                process.wait(5)
            process.kill()


@contextmanager
def campaign(command: list[str], out: Path, budget: float) -> Iterator[Iterator[Completed]]:
    """The runs that complete within the budget. A thread measures them, so the caller may take long to judge one."""
    queue: SimpleQueue[Completed | Exception | None] = SimpleQueue()
    stop = Event()

    def produce() -> None:
        try:
            for run in watch(command, out, budget, stop):
                queue.put(run)
            queue.put(None)
        except Exception as error:
            queue.put(error)

    def consume() -> Iterator[Completed]:
        while item := queue.get():
            if isinstance(item, Exception):
                raise item
            yield item

    thread = Thread(target=produce)
    thread.start()
    try:
        yield consume()
    finally:
        stop.set()
        thread.join()
