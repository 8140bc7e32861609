"""Finds each bug with the workload that aims at it, and shrinks the failure."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benches.hunt.benchmark.bugs import ROOT, Bug, NotTried, command_with, digest, install
from benches.hunt.benchmark.saved import read
from benches.hunt.benchmark.table import row

HEAD = ["workload", "runs", "CPU minutes", "shrinking", "counterexample", "reproduces"]
# The most that a readable case has.
READABLE = {"operation": 10, "fault": 3}
# The steps of a script that count as faults.
FAULT_STEPS = {"cut", "split", "kill", "links", "inject"}


@dataclass
class Options:
    chaos: Path
    out: Path
    seed: int
    shrink: str | None
    minimize: bool


def chaos(options: Options, bug: Bug, *arguments: object) -> "subprocess.CompletedProcess[str]":
    command = command_with(bug.software, options.chaos, *arguments, "--exact")
    return subprocess.run(command, cwd=ROOT, capture_output=True, text=True)


def search(options: Options, bug: Bug, out: Path) -> tuple[int, Path | None]:
    """How many runs it took, and the one that shows the bug. Other violations do not count."""
    done = 0
    while done < bug.runs:
        seeds = ["--seed", options.seed + done, "-n", bug.runs - done, "--fail-fast", "--no-regressions", "--random"]
        # One job, so that the runs until a failure do not depend on the machine.
        ended = chaos(options, bug, "run", bug.workload, *seeds, "-j", 1, "--no-shrink", "--format", "json", "--out", out)
        if ended.returncode not in (0, 1, 2):
            raise NotTried(ended.stderr.strip())
        report = json.loads(ended.stdout)
        if not done and not report["runs"]["valid"] and not report["failures"]:
            raise NotTried(report["unknown"][0]["reason"])
        if not done and report["versions"]:
            print("under test:", *report["versions"], file=sys.stderr)
        done += sum(report["runs"].values())
        for failure in report["failures"]:
            run = Path(report["out"], failure["folder"])
            if failure["property"] == bug.violates and has_logged(bug, run):
                return done, run
    return done, None


def has_logged(bug: Bug, run: Path) -> bool:
    return not bug.logs or any(bug.logs.encode() in log.read_bytes() for log in run.glob("nodes/*/stderr.log"))


def counts(run: Path) -> dict[str, int]:
    plan = read(run / "plan.json")
    acts = [step["act"] for step in plan.get("script", [])]
    acts = [act for act in acts if isinstance(act, dict)]
    operations = [*plan["clients"], *(act["submit"] for act in acts if "submit" in act)]
    faults = [*plan["faults"], *plan.get("drill", []), *plan.get("tour", []), *(act for act in acts if FAULT_STEPS & set(act))]
    return {
        "operation": sum(len(some["operations"]) for some in operations) + sum("send" in act for act in acts),
        "fault": len(faults),
        "step": len(plan.get("script", [])),
    }


def size(run: Path) -> str:
    return ", ".join(f"{count} {word}{'s' * (count > 1)}" for word, count in counts(run).items() if count)


def is_readable(run: Path) -> bool:
    return all(counts(run)[word] <= most for word, most in READABLE.items())


def minutes() -> float:
    times = os.times()
    return (times.children_user + times.children_system) / 60


def once(file: Path, inputs: object, work: Callable[[], dict[str, Any]]) -> dict[str, Any]:
    """The result of the work, which the file keeps for as long as the inputs stay and its folder exists."""
    with suppress(OSError, ValueError, KeyError):
        saved: dict[str, Any] = read(file)
        if saved["inputs"] == repr(inputs) and (not saved["folder"] or Path(saved["folder"]).is_dir()):
            return saved
    result = {"inputs": repr(inputs), **work()}
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(json.dumps(result))
    return result


def find(options: Options, bug: Bug, out: Path) -> dict[str, Any]:
    # Installing does not count.
    install(bug.software)
    began = minutes()
    runs, run = search(options, bug, out)
    return {"runs": runs, "minutes": minutes() - began, "folder": run and str(run)}


def shrink(options: Options, bug: Bug, run: Path, arguments: list[str]) -> dict[str, Any]:
    before, began = set(run.glob("shrunk-*")), time.monotonic()
    ended = chaos(options, bug, "shrink", run, *arguments, "--out", run)
    if ended.returncode == 130:
        raise KeyboardInterrupt
    cases = [file.parent for file in run.glob("shrunk-*/verdict.json") if file.parent not in before]
    if not cases:
        print(ended.stdout + ended.stderr, file=sys.stderr)
    return {"seconds": time.monotonic() - began, "folder": str(cases[0] if cases else run)}


def measure(options: Options, name: str, bug: Bug) -> tuple[Path | None, list[str]]:
    """The smallest case if the bug was found, and its cells from `runs` on."""
    out = options.out / f"known-{name}"
    inputs = (bug, options.seed, digest(options.chaos), digest(ROOT / bug.workload))
    found = once(out / "found.json", inputs, lambda: find(options, bug, out))
    cost = f"{found['minutes']:.2f}"
    if not found["folder"]:
        return None, [f"**missed** in {found['runs']}", cost, "", "", ""]
    run = Path(found["folder"])
    # For chaos, a script has no faults.
    stops = not options.minimize and not counts(run)["step"]
    arguments = ["--time", options.shrink or bug.shrink, *["--until-readable"] * stops, *[f"--log={bug.logs}"] * bool(bug.logs)]
    shrunk = once(out / "shrunk.json", (str(run), arguments), lambda: shrink(options, bug, run, arguments))
    case = Path(shrunk["folder"])
    print(f"benches/hunt/with '{bug.software}' chaos replay {case}", file=sys.stderr)
    alike = all(read(it / "verdict.json").get("exact", {}).get("repeat") == "alike" for it in (run, case))
    smallest = size(case) + ": not shrunk" * (size(case) == size(run))
    return case, [str(found["runs"]), cost, f"{shrunk['seconds']:.0f} s", smallest, "yes" if alike else "**no**"]


def tables(options: Options, lists: list[tuple[Path, dict[str, Bug]]]) -> int:
    code, cases = 0, []
    for file, bugs in lists:
        row("found" if file.stem == "found" else "reported", *HEAD)
        row(*["---"] * (len(HEAD) + 1))
        for name, bug in bugs.items():
            try:
                case, cells = measure(options, name, bug)
                cases += [case] if case else []
                code = code if case or bug.elusive else 1
            except NotTried as reason:
                print(f"{name}: {reason}", file=sys.stderr)
                code, cells = code or 69, ["**not tried**", "", "", "", ""]
            row(f"[{bug.what}]({bug.report})", f"[{name}](../../{bug.workload})", *cells)
        print()
    most = " and ".join(f"{most} {word}s" for word, most in READABLE.items())
    print(f"{sum(map(is_readable, cases))} of {len(cases)} failures shrank to at most {most}.")
    return code
