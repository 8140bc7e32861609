#!/usr/bin/env python3
"""Hunts with each workload for a while, with seeds that the ledger does not have, and adds the results to it.

The command at the head of a workload names its software and its world. Without workloads, this sums up the ledger
in a table. It exits with 1 if there was a violation, and else with the highest exit code of `chaos run`.
"""

import argparse
import csv
import fcntl
import json
import os
import re
import shutil
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path
from typing import TextIO

ROOT = Path(__file__).resolve().parents[2]
OUTCOMES = ["valid", "invalid", "unknown"]
COLUMNS = ["software", "workload", "world", "next seed", *OUTCOMES, "CPU seconds", "fault model"]
# Raise it when a fault changes so much that earlier runs say little. benches/hunt/README.md describes each.
FAULT_MODEL = 2


def ledger() -> list[dict[str, str]]:
    return list(csv.DictReader(options.ledger.read_text().splitlines())) if options.ledger.exists() else []


def record(*cells: object) -> None:
    with options.ledger.open("a") as file:
        csv.writer(file, lineterminator="\n").writerows([cells] if file.tell() else [COLUMNS, cells])


def seconds() -> float:
    times = os.times()
    return times.children_user + times.children_system


def campaign(software: str, workload: str, is_exact: bool) -> int:
    seed = max([1, *(int(row["next seed"]) for row in ledger() if row["workload"] == workload)])
    command = [options.chaos, "run", workload, "--seed", str(seed), "--budget", options.time, "--no-regressions"]
    command += ["--no-shrink", "--format", "json", *flags] + ["--exact"] * (is_exact and "--exact" not in flags)
    began = seconds()
    ended = subprocess.run([ROOT / "benches/hunt/with", software, *command], cwd=ROOT, stdout=subprocess.PIPE)
    if ended.returncode in (0, 1, 2):
        report = json.loads(ended.stdout)
        runs = [report["runs"][outcome] for outcome in OUTCOMES]
        record(software, workload, report["world"].split()[0], seed + sum(runs), *runs, int(seconds() - began), FAULT_MODEL)
        counts = (f"{count} {outcome}," for count, outcome in zip(runs, OUTCOMES))
        print(f"{workload}:", *counts, "see", report["out"], flush=True)
    return ended.returncode


def hunt(file: TextIO) -> int:
    head = re.search(r"benches/hunt/with '?([^\s']*)'? chaos run .*", file.read())
    if not head:
        return refuse(f"{file.name} has no line with `benches/hunt/with SOFTWARE chaos run`")
    software = options.software or head[1]
    with file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return refuse(f"another search has {file.name}, and this one would repeat its seeds")
        # Installing does not count.
        installed = subprocess.call([ROOT / "benches/hunt/with", software, "env", "true"])
        return installed or campaign(software, os.path.relpath(file.name, ROOT), "--exact" in head[0])


def refuse(reason: str) -> int:
    print(reason, file=sys.stderr)
    return 64


def table() -> None:
    sums: defaultdict[str, Counter[str]] = defaultdict(Counter)
    links: defaultdict[str, set[str]] = defaultdict(set)
    for row in ledger():
        system = row["software"].split(",")[0]
        sums[system].update({column: int(row[column]) for column in (*OUTCOMES, "CPU seconds")})
        sums[system]["current"] += int(row["CPU seconds"]) * (int(row["fault model"]) == FAULT_MODEL)
        links[system].add(f"[{Path(row['workload']).stem}](../../{row['workload']})")
    print("| software | workloads | valid / violated / unknown | CPU minutes | of those, with the full fault model |")
    print("| --- | --- | --- | --- | --- |")
    for system, counts in [*sorted(sums.items()), ("**all**", sum(sums.values(), Counter[str]()))]:
        runs = " / ".join(str(counts[outcome]) for outcome in OUTCOMES)
        minutes = " | ".join(str(counts[column] // 6 / 10) for column in ("CPU seconds", "current"))
        print(f"| {system} | {', '.join(sorted(links[system]))} | {runs} | {minutes} |")


split = [*sys.argv, "--"].index("--")
flags = sys.argv[split + 1 :]
parser = argparse.ArgumentParser(description=__doc__, epilog="What follows `--` goes to `chaos run`.")
parser.add_argument("workloads", nargs="*", type=argparse.FileType(errors="replace"))
parser.add_argument("--time", default="5m", help="for each workload: 5m by default")
parser.add_argument("--software", help="other versions, as benches/hunt/with names them")
parser.add_argument("--ledger", type=Path, default=ROOT / "benches/hunt/ledger.csv", help="benches/hunt/ledger.csv by default")
parser.add_argument("--chaos", default="chaos", help="the program")
options = parser.parse_args(sys.argv[1:split])
if not options.workloads:
    table()
    sys.exit()
options.chaos = os.path.abspath(shutil.which(options.chaos) or parser.error(f"`{options.chaos}` was not found: see --chaos"))
try:
    codes = [hunt(file) for file in options.workloads]
except KeyboardInterrupt:
    sys.exit(130)
sys.exit(1 if 1 in codes else max(codes))
