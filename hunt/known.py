#!/usr/bin/env python3
"""Looks for known bugs of published software in exact runs, and prints the tables of docs/findings/known.md.

It exits with 1 if a bug was missed that chaos is known to find, and else with 69 if one could not be tried.
Results stay in --out. The same command continues an interrupted one, as long as chaos and the workloads are the same.
"""

import argparse
import hashlib
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import time
import tomllib
from collections import defaultdict
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parent.parent
LISTS = [ROOT / "hunt/known.toml", ROOT / "hunt/found.toml"]
HEAD = ["workload", "runs", "CPU minutes", "shrinking", "counterexample", "reproduces"]
# The most that a readable case has.
READABLE = {"operation": 10, "fault": 3}
# The steps of a script that count as faults.
FAULT_STEPS = {"cut", "split", "kill", "links"}
# The keys of a workload that aim at its bug, each with its indented lines, and what --generic puts in their place.
AIMING = re.compile(r"^(faults|default_faults|steps|swarm|variants|duration|calm|expect):.*\n?(?:[ #-].*\n?|\n)*", re.MULTILINE)
GENERIC = "kill: {}, pause: {}, power-cut: {}, disk: { kinds: [full, broken] }"
BETWEEN_NODES = ", partition: {}, links: {}"


@dataclass
class Bug:
    """An entry of known.toml, which explains the keys."""

    what: str
    report: str
    workload: str
    software: str = ""
    violates: str = "linearizable"
    logs: str = ""
    runs: int = 20
    elusive: bool = False
    shrink: str = "5m"
    generic: bool = True


class NotTried(Exception):
    pass


def chaos(bug: Bug, *arguments: object) -> "subprocess.CompletedProcess[str]":
    command = [ROOT / "hunt/with", bug.software, options.chaos, *arguments, "--exact"]
    return subprocess.run([str(word) for word in command], cwd=ROOT, capture_output=True, text=True)


def search(bug: Bug, out: Path) -> tuple[int, Path | None]:
    """How many runs it took, and the one that shows the bug. Other violations do not count."""
    done = 0
    while done < bug.runs:
        seeds = ["--seed", options.seed + done, "-n", bug.runs - done, "--fail-fast", "--no-regressions", "--random"]
        # One job, so that the runs until a failure do not depend on the machine.
        ended = chaos(bug, "run", bug.workload, *seeds, "-j", 1, "--no-shrink", "--format", "json", "--out", out)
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


def read(file: Path) -> Any:
    return json.loads(file.read_text())


def counts(run: Path) -> dict[str, int]:
    plan = read(run / "plan.json")
    acts = [step["act"] for step in plan.get("script", [])]
    acts = [act for act in acts if isinstance(act, dict)]
    operations = [*plan["clients"], *(act["submit"] for act in acts if "submit" in act)]
    faults = [*plan["faults"], *plan.get("drill", []), *plan.get("tour", []), *(act for act in acts if FAULT_STEPS & set(act))]
    return {
        "operation": sum(len(some["operations"]) for some in operations),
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


def find(bug: Bug, out: Path) -> dict[str, Any]:
    # Installing does not count.
    if subprocess.run([ROOT / "hunt/with", bug.software, "env", "true"]).returncode:
        raise NotTried(f"{bug.software} is not installed")
    began = minutes()
    runs, run = search(bug, out)
    return {"runs": runs, "minutes": minutes() - began, "folder": run and str(run)}


def shrink(bug: Bug, run: Path, arguments: list[str]) -> dict[str, Any]:
    before, began = set(run.glob("shrunk-*")), time.monotonic()
    ended = chaos(bug, "shrink", run, *arguments, "--out", run)
    if ended.returncode == 130:
        raise KeyboardInterrupt
    cases = [file.parent for file in run.glob("shrunk-*/verdict.json") if file.parent not in before]
    if not cases:
        print(ended.stdout + ended.stderr, file=sys.stderr)
    return {"seconds": time.monotonic() - began, "folder": str(cases[0] if cases else run)}


def digest(file: Path) -> str:
    try:
        with file.open("rb") as content:
            return hashlib.file_digest(content, "sha256").hexdigest()
    except OSError as error:
        raise NotTried(error) from error


def measure(name: str, bug: Bug) -> tuple[Path | None, list[str]]:
    """The smallest case if the bug was found, and its cells from `runs` on."""
    out = options.out / f"known-{name}"
    inputs = (bug, options.seed, digest(Path(options.chaos)), digest(ROOT / bug.workload))
    found = once(out / "found.json", inputs, lambda: find(bug, out))
    cost = f"{found['minutes']:.2f}"
    if not found["folder"]:
        return None, [f"**missed** in {found['runs']}", cost, "", "", ""]
    run = Path(found["folder"])
    # For chaos, a script has no faults.
    stops = not options.minimize and not counts(run)["step"]
    arguments = ["--time", options.shrink or bug.shrink, *["--until-readable"] * stops, *[f"--log={bug.logs}"] * bool(bug.logs)]
    shrunk = once(out / "shrunk.json", (str(run), arguments), lambda: shrink(bug, run, arguments))
    case = Path(shrunk["folder"])
    print(f"hunt/with '{bug.software}' chaos replay {case}", file=sys.stderr)
    alike = all(read(it / "verdict.json").get("exact", {}).get("repeat") == "alike" for it in (run, case))
    smallest = size(case) + ": not shrunk" * (size(case) == size(run))
    return case, [str(found["runs"]), cost, f"{shrunk['seconds']:.0f} s", smallest, "yes" if alike else "**no**"]


def row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def tables(lists: list[tuple[Path, dict[str, Bug]]]) -> int:
    code, cases = 0, []
    for file, bugs in lists:
        row("found" if file.stem == "found" else "reported", *HEAD)
        row(*["---"] * (len(HEAD) + 1))
        for name, bug in bugs.items():
            try:
                case, cells = measure(name, bug)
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


def cpu_seconds(pid: int) -> float:
    """The CPU time of a running process and all its descendants."""
    children: defaultdict[int, list[int]] = defaultdict(list)
    ticks: dict[int, int] = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with suppress(OSError):
            fields = stat.read_text().rpartition(")")[2].split()
            children[int(fields[1])].append(int(stat.parent.name))
            ticks[int(stat.parent.name)] = sum(map(int, fields[11:15]))
    family = [pid]
    for member in family:
        family += children[member]
    return sum(ticks.get(member, 0) for member in family) / os.sysconf("SC_CLK_TCK")


def search_generic(bug: Bug, out: Path, flags: list[str]) -> dict[str, Any]:
    """Searches with one job until the bug shows or the CPU time is used up. Other violations do not count."""
    if subprocess.run([ROOT / "hunt/with", bug.software, "env", "true"]).returncode:
        raise NotTried(f"{bug.software} is not installed")
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir(parents=True)
    text, workload = AIMING.sub("", (ROOT / bug.workload).read_text()), out / "generic.yaml"
    is_alone = re.search(r"^nodes: 1\b", text, re.MULTILINE)
    workload.write_text(f"{text}\nfaults: [{GENERIC}{'' if is_alone else BETWEEN_NODES}]\n")
    limits = ["--seed", options.seed, "-n", 100_000, "-j", 1, "--no-shrink", "--no-regressions", "--out", out]
    command = [ROOT / "hunt/with", bug.software, options.chaos, "run", workload, "--exact", *limits, *flags]
    used = 0.0
    runs: list[Any] = []
    found, is_over = None, False
    with (out / "output").open("w") as log, subprocess.Popen(list(map(str, command)), cwd=ROOT, stdout=log, stderr=log) as campaign:
        while not found and not is_over:
            time.sleep(1)
            used = max(used, cpu_seconds(campaign.pid))
            is_over = campaign.poll() is not None or used > options.seconds
            for journal in out.glob("*/runs.jsonl"):
                for line in journal.read_text().split("\n")[len(runs) : -1]:
                    runs.append(run := json.loads(line))
                    if run.get("kind", "").split(":")[0] == bug.violates and has_logged(bug, journal.parent / run["folder"]):
                        found = str(journal.parent / run["folder"])
                        break
        campaign.send_signal(signal.SIGINT)
        with suppress(subprocess.TimeoutExpired):
            campaign.wait(15)
        campaign.terminate()
    if campaign.returncode in (64, 69, 70) or (runs and not any(run["operations"]["ok"] for run in runs)):
        raise NotTried((out / "output").read_text().strip())
    return {"runs": len(runs), "minutes": used / 60, "folder": found}


def generic_table(bugs: dict[str, Bug]) -> int:
    modes: dict[str, list[str]] = {"default": [], "random": ["--random"]}
    row("workload", "default search", "`--random`")
    row(*["---"] * 3)
    tried: list[tuple[bool, list[bool]]] = []
    for name, bug in bugs.items():
        by_design = bug.what.endswith("(by design)")
        if not bug.generic:
            tried.append((by_design, [False] * len(modes)))
            row(name, *["**not counted**"] * len(modes))
            continue
        inputs = (bug, options.seed, options.seconds, digest(Path(options.chaos)), digest(ROOT / bug.workload))
        try:
            outs = {options.out / f"{mode}-{name}": flags for mode, flags in modes.items()}
            results = [once(out / "found.json", inputs, partial(search_generic, bug, out, flags)) for out, flags in outs.items()]
            cells = [f"{'run' if it['folder'] else '**missed** in'} {it['runs']}, {it['minutes'] * 60:.0f} s" for it in results]
            tried.append((by_design, [bool(it["folder"]) for it in results]))
        except NotTried as reason:
            print(f"{name}: {reason}", file=sys.stderr)
            cells = ["**not tried**"] * 2
        row(name + " (by design)" * by_design, *cells)
    for label, by_design in ("bugs", False), ("by design", True):
        rows = [found for kind, found in tried if kind == by_design]
        row(f"**{label}**", *(f"{sum(found[column] for found in rows)} of {len(rows)}" for column in range(2)))
    return 0 if len(tried) == len(bugs) else 69


def load(file: Path) -> dict[str, Bug]:
    try:
        return {name: Bug(**keys) for name, keys in tomllib.loads(file.read_text()).items()}
    except (OSError, TypeError, ValueError) as error:
        parser.error(f"{file}: {error}")


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("names", nargs="*", help="the bugs to look for: all by default")
parser.add_argument("--bugs", type=Path, action="append", help="a list of them: hunt/known.toml and hunt/found.toml by default")
parser.add_argument("--chaos", default="chaos", help="the program")
parser.add_argument("--seed", type=int, default=1, help="of the first run")
parser.add_argument("--shrink", metavar="TIME", help="for each bug: by default 5m, or what its list says")
parser.add_argument("--minimize", action="store_true", help="keep shrinking a case that has at most 10 operations and 3 faults")
parser.add_argument("--generic", action="store_true", help="give all of known.toml the same faults, and compare with --random")
parser.add_argument("--seconds", type=int, default=120, help="of CPU time for each search of --generic: 120 by default")
parser.add_argument("--out", type=lambda path: Path(path).absolute(), default="reports", help="the folder for results")
options = parser.parse_args()
options.chaos = os.path.abspath(shutil.which(options.chaos) or parser.error(f"`{options.chaos}` was not found: see --chaos"))
known = [(file, load(file)) for file in options.bugs or (LISTS[:1] if options.generic else LISTS)]
names = [name for _, bugs in known for name in bugs]
if unknown := [name for name in options.names if name not in names]:
    parser.error(f"`{unknown[0]}` is none of {', '.join(names)}")
chosen = [(file, {name: bugs[name] for name in options.names or bugs if name in bugs}) for file, bugs in known]
try:
    if options.generic:
        sys.exit(generic_table({name: bug for _, bugs in chosen for name, bug in bugs.items()}))
    sys.exit(tables([(file, bugs) for file, bugs in chosen if bugs]))
except KeyboardInterrupt:
    sys.exit(130)
