#!/usr/bin/env python3
"""Compares the CPU time of exact campaigns of two chaos programs, and prints a table.

    benches/exact.py target/release/chaos OLD/chaos --other-kernel OLD/linux
    benches/exact.py target/release/chaos target/release/chaos --other-env CHAOS_SNAPSHOT_MB=0 etcd-stale:10

Both run the same seeds at the same time, with one job each, and the faster repeats its campaign until the slower has
finished. So other load affects them alike. The mean time includes all their processes, and the second execution of each
failure. With --once the faster does not repeat, for a machine whose cores are all busy anyway. It exits with 1 if a run has no verdict.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import mean
from threading import Event

ROOT = Path(__file__).resolve().parent.parent
CAMPAIGNS = ["redis-failover:40", "zookeeper-stale:40", "rabbitmq-lost:8", "etcd-stale:40", "postgres-lost-update:40"]


@dataclass
class Program:
    path: Path
    environment: dict[str, str]


@dataclass
class Result:
    seconds: float
    violations: int
    unknown: int

    def cells(self) -> list[str]:
        return [f"{self.seconds:.1f} s", str(self.violations) + f" ({self.unknown} unknown)" * bool(self.unknown)]


def campaign(program: Program, workload: Path, runs: int, seed: int) -> Result:
    with tempfile.TemporaryDirectory() as out:
        command = [program.path, "run", workload, "--exact", "--seed", seed, "-n", runs, "-j", 1, "--out", out]
        command += ["--no-shrink", "--no-regressions", "--format", "json"]
        with tempfile.TemporaryFile() as report, tempfile.TemporaryFile() as errors:
            words = [str(word) for word in command]
            child = subprocess.Popen(words, cwd=ROOT, env=program.environment, stdout=report, stderr=errors)
            _, status, used = os.wait4(child.pid, 0)
            child.returncode = os.waitstatus_to_exitcode(status)
            report.seek(0)
            errors.seek(0)
            if child.returncode not in (0, 1, 2):
                sys.exit(f"{program.path} exited with {child.returncode}: {errors.read().decode()}")
            counts = json.load(report)["runs"]
    return Result(used.ru_utime + used.ru_stime, counts["invalid"], runs - counts["valid"] - counts["invalid"])


def side_by_side(programs: list[Program], workload: Path, runs: int, seed: int, once: bool) -> list[Result]:
    results: list[list[Result]] = [[] for _ in programs]
    failed = Event()

    def repeat(index: int) -> None:
        try:
            while not (results[index] if once else all(results)) and not failed.is_set():
                results[index].append(campaign(programs[index], workload, runs, seed))
        except BaseException:
            failed.set()
            raise

    with ThreadPoolExecutor() as pool:
        list(pool.map(repeat, range(len(programs))))
    return [replace(each[0], seconds=mean(result.seconds for result in each)) for each in results]


def program(path: Path, kernel: Path | None, variables: list[str]) -> Program:
    environment = dict(os.environ) | dict(variable.split("=", 1) for variable in variables)
    return Program(path.resolve(), environment | ({"CHAOS_KERNEL": str(kernel.resolve())} if kernel else {}))


def row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("this", type=Path, help="the program to measure")
    parser.add_argument("other", type=Path, help="the program to compare it with")
    parser.add_argument("campaigns", nargs="*", default=CAMPAIGNS, metavar="WORKLOAD:RUNS", help="a name or a file")
    parser.add_argument("--kernel", type=Path, help="the kernel of the first program")
    parser.add_argument("--other-kernel", type=Path)
    parser.add_argument("--other-env", action="append", default=[], metavar="NAME=VALUE")
    parser.add_argument("--seed", type=int, default=1000, help="the first seed (default: 1000)")
    parser.add_argument("--once", action="store_true", help="run each campaign once")
    options = parser.parse_intermixed_args()
    if not all(text.rpartition(":")[2].isdigit() for text in options.campaigns):
        parser.error("a campaign is WORKLOAD:RUNS, such as etcd-stale:10")
    if not all("=" in variable for variable in options.other_env):
        parser.error("--other-env takes NAME=VALUE")
    programs = [program(options.this, options.kernel, []), program(options.other, options.other_kernel, options.other_env)]

    head = ["workload", "runs", "CPU time", "violations", "other: CPU time", "other: violations", "ratio"]
    row(*head)
    row(*["---"] * len(head))
    unknown = 0
    for text in options.campaigns:
        name, _, runs = text.rpartition(":")
        workload = Path(name).resolve() if Path(name).is_file() else ROOT / "workloads" / f"{name}.yaml"
        this, other = side_by_side(programs, workload, int(runs), options.seed, options.once)
        row(f"`{workload.stem}`", runs, *this.cells(), *other.cells(), f"{this.seconds / other.seconds:.2f}")
        unknown += this.unknown + other.unknown
    return 1 if unknown else 0


if __name__ == "__main__":
    sys.exit(main())
