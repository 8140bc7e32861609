#!/usr/bin/env python3
"""Checks that forks of a snapshot record the same bytes as guests that boot from scratch, and prints a table.

    benches/forks.py target/release/chaos
    benches/forks.py target/release/chaos -n 3 workloads/zookeeper-stale.yaml
    benches/forks.py target/release/chaos --paths    # the fast path against the ordinary one, instead

It compares the plan, history, faults, observations and logs of each seed, and exits with 1 if a file differs.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
WORKLOADS = [
    "workloads/redis-failover.yaml",
    "workloads/etcd-stale.yaml",
    "workloads/postgres-lost-update.yaml",
    "examples/your-server/http.yaml",
]
RECORDED = ["plan.json", "*.jsonl", "*.log"]
SNAPSHOTS = [{"CHAOS_SNAPSHOT_MB": "4000"}, {"CHAOS_SNAPSHOT_MB": "0"}]
PATHS = [{"CHAOS_FAST_PATH": "1"}, {"CHAOS_FAST_PATH": "0"}]


def record(chaos: Path, workload: Path, seeds: range, variables: dict[str, str]) -> dict[Path, bytes]:
    """The files of all runs, with these variables in the environment."""
    with tempfile.TemporaryDirectory() as out:
        command = [chaos, "run", workload, "--exact", "--seed", seeds.start, "-n", len(seeds), "-j", 1, "--out", out]
        words = [str(word) for word in [*command, "--keep", "--no-shrink", "--no-regressions"]]
        environment = os.environ | variables
        ended = subprocess.run(words, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
        if ended.returncode not in (0, 1):
            sys.exit(f"{workload}: chaos exited with {ended.returncode}: {ended.stdout}{ended.stderr}")
        (runs,) = Path(out).glob("*/runs")
        files = {path.relative_to(runs): path.read_bytes() for name in RECORDED for path in runs.rglob(name)}
    if missing := [seed for seed in seeds if not files.get(Path(str(seed), "history.jsonl"))]:
        sys.exit(f"{workload}: seed {missing[0]} has no history")
    return files


def row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("chaos", type=Path, help="the program")
    parser.add_argument("workloads", nargs="*", type=Path, default=[ROOT / name for name in WORKLOADS])
    parser.add_argument("-n", type=int, default=20, help="the number of seeds (default: 20)")
    parser.add_argument("--seed", type=int, default=1000, help="the first seed (default: 1000)")
    parser.add_argument("--paths", action="store_true", help="compare the fast path with the ordinary one")
    options = parser.parse_intermixed_args()
    seeds = range(options.seed, options.seed + options.n)
    sides = PATHS if options.paths else SNAPSHOTS

    row("workload", "seeds", "files", "files that differ")
    row(*["---"] * 4)
    code = 0
    for workload in options.workloads:
        with ThreadPoolExecutor() as pool:
            running = [pool.submit(record, options.chaos.resolve(), workload.resolve(), seeds, side) for side in sides]
            first, second = (future.result() for future in running)
        different = sorted(path for path in first.keys() | second.keys() if first.get(path) != second.get(path))
        row(f"`{workload.stem}`", len(seeds), len(second), len(different))
        for path in different:
            print(f"{workload.stem}: {path} differs", file=sys.stderr)
            code = 1
    return code


if __name__ == "__main__":
    sys.exit(main())
