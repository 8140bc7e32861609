#!/usr/bin/env python3
"""Counts the buggy programs in which `chaos test` finds a failure, and those in which a plain loop does.

    benches/races.py target/release/chaos PROGRAM...

Each program has one bug, and shows it by a non-zero exit or a hang. chaos stops at its first failure. The loop then gets as much
CPU time as chaos has used for that program, boots and second executions included. Programs at odd and at even places in the
sorted list are counted apart, so that one half can be kept out of tuning.
"""

import argparse
import json
import resource
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def chaos(program: Path, options: argparse.Namespace) -> tuple[bool, int]:
    """Whether it failed, and the number of runs."""
    with tempfile.TemporaryDirectory() as out:
        flags = f"-n {options.n} --seed {options.seed} --timeout 60s -j 1 --fail-fast --no-shrink --format json".split()
        command = [options.chaos, "test", *flags, "--out", out, "--", str(program)]
        ended = subprocess.run(command, capture_output=True, text=True)
    if ended.returncode > 2 or json.loads(ended.stdout)["world"] != "exact":
        sys.exit(f"chaos exited with {ended.returncode}: {ended.stderr}")
    runs = json.loads(ended.stdout)["runs"]
    return runs["invalid"] > 0, sum(runs.values())


def loop(program: Path, seconds: float, options: argparse.Namespace) -> tuple[bool, int]:
    end, failed = cpu() + seconds, threading.Event()

    def work(_: int) -> int:
        runs = 0
        while cpu() < end and not failed.is_set():
            runs += 1
            try:
                subprocess.run([program], capture_output=True, timeout=options.hang, check=True)
            except subprocess.SubprocessError:
                failed.set()
        return runs

    with ThreadPoolExecutor(options.workers) as pool:
        runs = sum(pool.map(work, range(options.workers)))
    return failed.is_set(), runs


def cell(found: bool, runs: int) -> str:
    return f"{'found' if found else 'missed'} in {runs}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("chaos", help="the program to measure")
    parser.add_argument("programs", nargs="+", type=Path)
    parser.add_argument("-n", type=int, default=100, help="the most runs of chaos (default: 100)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--workers", type=int, default=4, help="of the loop (default: 4)")
    parser.add_argument("--hang", type=float, default=30, help="the loop's timeout in seconds (default: 30)")
    parser.add_argument("--least", type=float, default=0, help="give the loop at least so many CPU seconds")
    options = parser.parse_args()
    print("| program | chaos | CPU time | loop |\n| --- | --- | --- | --- |")
    rows: list[tuple[bool, float, bool]] = []
    for program in sorted(path.resolve() for path in options.programs):
        before = cpu()
        ours = chaos(program, options)
        seconds = cpu() - before
        plain = loop(program, max(seconds, options.least), options)
        print(f"| {program.name} | {cell(*ours)} | {seconds:.1f} s | {cell(*plain)} |", flush=True)
        rows.append((ours[0], seconds, plain[0]))
    for name, half in ("odd", rows[::2]), ("even", rows[1::2]):
        sums = [sum(row[column] for row in half) for column in range(3)]
        print(f"| {len(half)} at {name} places | {sums[0]} | {sums[1]:.1f} s | {sums[2]} |")


if __name__ == "__main__":
    main()
