#!/usr/bin/env python3
"""Compares `chaos test` with a plain parallel loop of the same command, which is what dstest does, and prints a table.

    benches/flaky.py target/release/chaos -n 40 --workers 20 -- ./raft.test -test.run Figure8

They run one after the other, so the machine should be idle. The CPU time of chaos includes the second execution of each failure.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor


def loop(command: list[str], runs: int, workers: int) -> int:
    def fails(_: int) -> bool:
        return subprocess.run(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL).returncode != 0

    with ThreadPoolExecutor(workers) as pool:
        return sum(pool.map(fails, range(runs)))


def chaos(program: str, command: list[str], runs: int) -> int:
    with tempfile.TemporaryDirectory() as out:
        options = ["-n", str(runs), "--seed", "1", "--format", "json", "--out", out]
        ended = subprocess.run([program, "test", *options, "--", *command], capture_output=True, text=True)
    if ended.returncode not in (0, 1) or json.loads(ended.stdout)["world"] != "exact":
        sys.exit(f"chaos exited with {ended.returncode}: {ended.stderr}")
    return int(json.loads(ended.stdout)["runs"]["invalid"])


def row(name: str, runs: int, work: Callable[[], int]) -> None:
    before, began = os.times(), time.monotonic()
    failures = work()
    after, seconds = os.times(), time.monotonic() - began
    cpu = after.children_user + after.children_system - before.children_user - before.children_system
    print(f"| {name} | {failures} of {runs} | {runs / seconds * 3600:.0f} | {cpu / runs:.1f} s |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("chaos", help="the program to measure")
    parser.add_argument("-n", type=int, default=40, help="runs of each (default: 40)")
    parser.add_argument("--workers", type=int, default=20, help="of the loop (default: 20)")
    parser.add_argument("command", nargs="+")
    options = parser.parse_args()
    print("| | failures | runs per hour | CPU time per run |\n| --- | --- | --- | --- |")
    row(f"loop, {options.workers} workers", options.n, lambda: loop(options.command, options.n, options.workers))
    row("`chaos test`", options.n, lambda: chaos(options.chaos, options.command, options.n))


if __name__ == "__main__":
    main()
