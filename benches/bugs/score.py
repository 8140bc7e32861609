#!/usr/bin/env python3
"""Counts the planted bugs that each arm finds within a budget of CPU time.

    benches/bugs/score.py new=target/release/chaos release=chaos 'random=target/release/chaos --random'

Each arm first searches the correct servers, with the same seeds and budget. Unless all those runs are valid, there is no
score, and the exit code is 1. It is 69 if a server cannot be built or a search cannot run.
"""

import argparse
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from benches.hunt.benchmark.bugs import ROOT, NotTried
from benches.hunt.benchmark.campaign import campaign
from benches.hunt.benchmark.generic import DATE, SEEDS
from benches.hunt.benchmark.saved import violations

HERE = Path(__file__).resolve().parent
BINARIES = ROOT / "target/bugs"
CORRECT = "none"
QUICK_SECONDS = 10
STORAGE = [HERE / "storage/server.c", HERE / "storage/records.c"]
SOURCES = {
    "raft": sorted(HERE.glob("raft/*.c")),
    **{engine: [HERE / f"storage/{engine}.c", *STORAGE] for engine in ("recovery", "compaction", "transfer")},
}


@dataclass(frozen=True, order=True)
class Variant:
    server: str
    bug: str


@dataclass
class Arm:
    name: str
    chaos: Path
    flags: list[str]


@dataclass
class Result:
    folder: Path
    runs: int = 0
    inconclusive: int = 0
    # The CPU seconds until the first violation.
    found_after: float | None = None


def parse_arm(text: str) -> Arm:
    match = re.fullmatch(r"([\w.-]+)=(\S.*)", text)
    if not match:
        raise argparse.ArgumentTypeError(f"`{text}` is not an arm: write one such as `new=target/release/chaos`")
    program, *flags = shlex.split(match[2])
    path = shutil.which(program)
    if not path:
        raise argparse.ArgumentTypeError(f"the program `{program}` was not found")
    return Arm(match[1], Path(path).absolute(), flags)


def planted_bugs() -> list[Variant]:
    bugs: set[Variant] = set()
    for server, files in SOURCES.items():
        for file in files:
            bugs.update(Variant(server, name) for name in re.findall(r'\bbug\("(.+?)"\)', file.read_text()))
    return sorted(bugs)


def build(server: str) -> None:
    BINARIES.mkdir(parents=True, exist_ok=True)
    sources = [*SOURCES[server], *sorted(HERE.glob("common/*.c"))]
    # Static linking makes restarts cheap.
    subprocess.run(["cc", "-O2", "-Wall", "-static", "-o", BINARIES / server, *sources], check=True)


def search(variant: Variant, arm: Arm, seed: int, seconds: float, out: Path) -> Result:
    result = Result(out / arm.name / f"{variant.server}-{variant.bug}-{seed}")
    result.folder.mkdir(parents=True)
    flags = f"--exact --seed {seed} --dates-from {DATE} -n 100000 -j 1 --no-shrink --no-regressions".split()
    command = ["env", f"BUG={variant.bug}", str(arm.chaos), "run", str(HERE / f"{variant.server}.yaml"), *flags, *arm.flags]
    outcome = "no violation"
    with campaign([*command, "--out", str(result.folder)], result.folder, seconds) as runs:
        for run in runs:
            if run.cpu_seconds > seconds and variant.bug != CORRECT:
                break
            result.runs += 1
            if run.entry["status"] == "invalid":
                result.found_after = run.cpu_seconds
                properties = ", ".join(violation["property"] for violation in violations(run.entry["outcomes"]))
                outcome = f"violated {properties} after {run.cpu_seconds:.1f} s"
                break
            result.inconclusive += run.entry["status"] != "valid"
    print(f"{result.folder.relative_to(out)}: {outcome}, {result.runs} runs, {result.inconclusive} inconclusive", file=sys.stderr)
    return result


def require_valid(control: Result) -> None:
    if control.found_after is not None:
        sys.exit(f"No score: a correct server violated a property. See `{control.folder}`.")
    if control.inconclusive:
        sys.exit(f"No score: a correct server had inconclusive runs. See `{control.folder}`.")
    if not control.runs:
        sys.exit("No score: no run of a correct server completed. Raise `--seconds`.")


def print_row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def cell(results: list[Result]) -> str:
    return ", ".join("missed" if result.found_after is None else f"{result.found_after:.1f} s" for result in results)


def share(hits: list[bool]) -> str:
    return f"{sum(hits)} of {len(hits)}"


def totals(column: list[list[Result]]) -> dict[str, str]:
    found = [[result.found_after is not None for result in results] for results in column]
    times = [result.found_after for results in column for result in results]
    return {
        "bugs found from any seed": share([any(seeds) for seeds in found]),
        "bugs found from every seed": share([all(seeds) for seeds in found]),
        "successful searches": share([time is not None for time in times]),
        f"successful within {QUICK_SECONDS} s": share([time is not None and time <= QUICK_SECONDS for time in times]),
    }


def score(bugs: list[Variant], arms: list[Arm], seeds: list[int], seconds: float, out: Path) -> None:
    for server in sorted({variant.server for variant in bugs}):
        build(server)
        for arm in arms:
            for seed in seeds:
                require_valid(search(Variant(server, CORRECT), arm, seed, seconds, out))
    columns: dict[str, list[list[Result]]] = {arm.name: [] for arm in arms}
    print_row("bug", *columns)
    print_row("---", *["---"] * len(arms))
    for variant in bugs:
        for arm in arms:
            columns[arm.name].append([search(variant, arm, seed, seconds, out) for seed in seeds])
        print_row(f"{variant.server}: `{variant.bug}`", *(cell(column[-1]) for column in columns.values()))
    summaries = [totals(column) for column in columns.values()]
    for label in summaries[0]:
        print_row(label, *(summary[label] for summary in summaries))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("arms", nargs="*", type=parse_arm, metavar="NAME=CHAOS", help="a program, and any flags for its `run`")
    parser.add_argument("--seconds", type=float, default=60, help="the CPU time of each search (default: 60)")
    parser.add_argument("--seeds", type=int, choices=range(1, len(SEEDS) + 1), default=len(SEEDS), help="how many (default: all)")
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME", help="only these bugs or servers")
    parser.add_argument("--out", type=Path, default=ROOT / "reports", help="each score creates a new folder in it")
    parser.add_argument("--build", action="store_true", help="only build the servers")
    options = parser.parse_args()
    if options.build:
        for server in SOURCES:
            build(server)
        return
    if not options.arms or len({arm.name for arm in options.arms}) < len(options.arms):
        parser.error("give at least one arm, and each a name of its own")
    bugs = planted_bugs()
    for name in options.only:
        if name not in SOURCES and all(variant.bug != name for variant in bugs):
            parser.error(f"`{name}` is neither a bug nor a server: see `{HERE / 'README.md'}`")
    if options.only:
        bugs = [variant for variant in bugs if variant.server in options.only or variant.bug in options.only]
    options.out.mkdir(parents=True, exist_ok=True)
    out = Path(tempfile.mkdtemp(prefix="bugs-", dir=options.out.resolve()))
    print(f"Results are in `{out}`.", file=sys.stderr)
    score(bugs, options.arms, SEEDS[: options.seeds], options.seconds, out)


if __name__ == "__main__":
    # An exception also stops the running campaign.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
    except (NotTried, OSError, subprocess.CalledProcessError) as error:
        print(f"No score: {error}", file=sys.stderr)
        sys.exit(os.EX_UNAVAILABLE)
