"""Decides whether a failing run counts as a known bug.

Another version is scheduled differently, so it may pass a plan by chance. It must therefore pass under several schedules.
That rules out failures that the plan often causes in any version, and the signature rules out rarer races.
"""

import json
import subprocess
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from benches.hunt.benchmark.bugs import ROOT, Bug, Fix, NotTried, command_with
from benches.hunt.benchmark.saved import Run, has_served, read, read_lines

# A fix that waits for its fsync can be much slower, and must still have the time to read all keys.
RECOVERY_NANOS = 300 * 10**9
SCHEDULES = 3


def rejection(bug: Bug, folder: Path, chaos: Path) -> str | None:
    """Why the run does not count, or None if it does."""
    if key := mismatch(bug, Run(folder)):
        return f"`{key}` does not match"
    return replay_fixed(bug, bug.fixed, folder, chaos) if bug.fixed else None


def mismatch(bug: Bug, run: Run) -> str | None:
    keys = [bug.signature.mismatch(failure) for failure in run.failures(bug.violates)]
    if not keys:
        return "violates"
    if bug.logs and not any(bug.logs in log for log in run.logs.values()):
        return "logs"
    return keys[0] if all(keys) else None


def replay_fixed(bug: Bug, fix: Fix, folder: Path, chaos: Path) -> str | None:
    plan = read(folder / "plan.json")
    plan["target"].setdefault("options", {}).update(fix.options)
    if bug.violates != "recovery":
        plan["recovery"] = max(plan["recovery"], RECOVERY_NANOS)
    software = bug.software if fix.software is None else fix.software
    for schedule in range(1, SCHEDULES + 1):
        if reason := replay(bug, software, plan, chaos):
            return f"{reason} in schedule {schedule}"
        # Unlike another seed of the plan, this keeps the victims of its faults.
        plan["noise"] = [{"at": 0, "seed": schedule}]
    return None


def replay(bug: Bug, software: str, plan: Any, chaos: Path) -> str | None:
    """Why the software does not pass the plan. A failure with another symptom is another bug, and passes."""
    with TemporaryDirectory() as out:
        # A replay of the run's folder would use the saved PATH, and so the version with the bug.
        file = Path(out, "plan.json")
        file.write_text(json.dumps(plan))
        command = command_with(software, chaos, "replay", file, "--exact", "--out", out)
        ended = subprocess.run(command, cwd=ROOT, capture_output=True, text=True)
        journal = next(Path(out).glob("*/runs.jsonl"), None)
        if not journal or not (entries := read_lines(journal)):
            raise NotTried(f"cannot replay a plan on the fixed version `{software}`: {ended.stderr.strip()}")
        entry = entries[0]
        verdict = next((it["verdict"] for it in entry["outcomes"] if it["property"] == bug.violates), "unknown")
        if not has_served(entry) or (verdict != "valid" and "invalid" not in verdict):
            return "the fixed version is inconclusive"
        if verdict != "valid" and not mismatch(bug, Run(journal.parent / entry["folder"])):
            return "the fixed version fails too"
    return None
