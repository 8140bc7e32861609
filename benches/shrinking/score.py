#!/usr/bin/env python3
"""Shrinks stored failures as a campaign does, and prints the cost, the result, and what each pass gained.

    benches/shrinking/score.py new=target/release/chaos release=chaos

Trials and CPU seconds count from the failed run to its saved counterexample, so they include the search for the faults
that it needs. Results stay in --out, and the same command continues an interrupted one.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from dataclasses import asdict, dataclass, field
from pathlib import Path
from statistics import median

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from benches.bugs.score import Arm, parse_arm, print_row
from benches.shrinking import cases
from benches.hunt.benchmark.bugs import ROOT, NotTried, digest
from benches.hunt.benchmark.campaign import POLL_SECONDS, cpu_seconds

# Parts of the lines that chaos prints for an execution and for a counterexample.
EXECUTION, SHRUNK = " of its plan, with ", "its counterexample: "


@dataclass
class Result:
    chaos: str
    limit: float
    # Empty if the stored plan did not fail.
    finding: str = ""
    is_finished: bool = False
    trials: int = 0
    seconds: float = 0
    steps: int = 0
    size: str = ""
    failed: int = 0
    schedules: int = 0
    trials_by_pass: dict[str, int] = field(default_factory=dict)
    gains_by_pass: dict[str, int] = field(default_factory=dict)

    def __str__(self) -> str:
        if not self.finding:
            return "did not fail"
        cost = f"{self.trials} trials, {self.seconds:.0f} s"
        if not self.is_finished:
            return f"unfinished after {cost}"
        rate = f"fails in {self.failed} of {self.schedules}" if self.schedules else "not measured"
        return f"{f'{self.steps} steps' if self.steps else self.size}; {rate}; {cost}"


def execute(command: cases.Command, folder: Path, result: Result) -> None:
    output, environment = folder / "output", os.environ | {"RUST_LOG": "chaos_backend_exact::world::run=debug"}
    with output.open("w") as log, subprocess.Popen(command.words, cwd=command.directory, env=environment, stdout=log, stderr=log) as process:
        used, start, earlier_trials = 0.0, 0.0, 0
        try:
            while process.poll() is None and used - start < result.limit:
                time.sleep(POLL_SECONDS)
                used = max(used, cpu_seconds(process.pid))
                text, counterexample, _ = output.read_text().partition(SHRUNK)
                if not any(journal.stat().st_size for journal in folder.glob("reports/*/runs.jsonl")):
                    start, earlier_trials = used, text.count(EXECUTION)
                elif not result.is_finished:
                    result.seconds, result.trials = used - start, text.count(EXECUTION) - earlier_trials
                    result.is_finished = bool(counterexample)
        finally:
            process.send_signal(signal.SIGINT)


def read_campaign(folder: Path, result: Result) -> None:
    files = list(folder.glob("reports/*/campaign.json"))
    if not files or not (end := json.loads(files[0].read_text()).get("end")):
        raise NotTried(f"the campaign did not end: see `{folder / 'output'}`")
    if end["tally"]["invalid"]:
        result.finding = " ".join(sorted(cause["id"] for cause in end.get("causes", []))) or "unknown"
    if result.is_finished:
        shrunk = end["shrunk"][0]
        size, rate = shrunk["size"], shrunk.get("rejected_rate") or shrunk.get("rate", {})
        result.steps = size["steps"] if shrunk.get("steps") else 0
        result.size = f"{size['operations']} operations, {size['faults']} faults"
        result.failed, result.schedules = rate.get("failed", 0), rate.get("of", 0)
    for cause in end.get("causes", [])[:1]:
        for name, counts in cause.get("passes", {}).items():
            result.trials_by_pass[name], result.gains_by_pass[name] = counts["trials"], counts["gains"]


def measure(name: str, arm: Arm, limit: float, out: Path) -> Result:
    folder, result = out / arm.name / name, Result(digest(arm.chaos), limit)
    file = folder / "result.json"
    if file.exists() and (stored := Result(**json.loads(file.read_text()))).chaos == result.chaos and stored.limit == limit:
        return stored
    shutil.rmtree(folder, ignore_errors=True)
    command = cases.prepare(name, arm.chaos, folder)
    command.words.extend(arm.flags)
    execute(command, folder, result)
    read_campaign(folder, result)
    file.write_text(json.dumps(asdict(result), indent=2))
    return result


def totals(results: list[Result]) -> dict[str, str]:
    scripts = [result for result in results if result.steps]
    return {
        "finished": f"{sum(result.is_finished for result in results)} of {len(results)}",
        "with steps": str(len(scripts)),
        "median steps": f"{median(result.steps for result in scripts):g}" if scripts else "",
        "fail in half of the other schedules or more": str(sum(0 < result.schedules <= 2 * result.failed for result in results)),
        "trials": str(sum(result.trials for result in results)),
        "CPU seconds": f"{sum(result.seconds for result in results):.0f}",
    }


def print_header(*cells: str) -> None:
    print()
    print_row(*cells)
    print_row(*["---"] * len(cells))


def print_passes(arm: Arm, results: list[Result]) -> None:
    trials = sum((Counter(result.trials_by_pass) for result in results), Counter[str]())
    if trials:
        print_header(f"passes of {arm.name}", "trials", "accepted candidates", "cases that gained")
    for name, count in trials.most_common():
        gains = [result.gains_by_pass.get(name, 0) for result in results]
        print_row(name, str(count), str(sum(gains)), str(sum(map(bool, gains))))


def score(title: str, names: list[str], arms: list[Arm], limit: float, out: Path) -> None:
    print_header(title, *(arm.name for arm in arms), "ids")
    rows = []
    for name in names:
        row = [measure(name, arm, limit, out) for arm in arms]
        print_row(name, *map(str, row), " or ".join(dict.fromkeys(result.finding for result in row if result.is_finished)))
        if all(result.finding for result in row):
            rows.append(row)
    columns = [[row[index] for row in rows] for index in range(len(arms))]
    for label in totals([]):
        print_row(f"**{label}**", *(totals(column)[label] for column in columns), "")
    for arm, column in zip(arms, columns, strict=True):
        print_passes(arm, column)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("arms", nargs="*", type=parse_arm, metavar="NAME=CHAOS")
    parser.add_argument("--held-out", action="store_true", help="score the cases that must not inform a change, instead of the others")
    parser.add_argument("--only", nargs="+", default=[""], metavar="TEXT", help="only the cases whose names have one of these texts")
    parser.add_argument("--seconds", type=float, default=90, help="the CPU time of each case (default: 90)")
    parser.add_argument("--out", type=Path, default=ROOT / "reports/shrinking")
    parser.add_argument("--store", nargs=2, metavar=("NAME", "RUN"), help="only add the plan of a failed run to the cases")
    options = parser.parse_args()
    if options.store:
        cases.store(options.store[0], Path(options.store[1]))
        return
    names = [name for name in cases.names() if cases.is_held_out(name) == options.held_out and any(text in name for text in options.only)]
    if not options.arms or not names:
        parser.error("give at least one arm, and select at least one case")
    score("held out" if options.held_out else "design", names, options.arms, options.seconds, options.out.resolve())


if __name__ == "__main__":
    # An exception also stops the running campaign.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
    except (NotTried, OSError, ValueError, subprocess.CalledProcessError) as error:
        print(f"No score: {error}", file=sys.stderr)
        sys.exit(os.EX_UNAVAILABLE)
