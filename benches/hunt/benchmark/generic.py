"""Searches for each bug with the same faults and the default load.

A trial is one campaign: of one bug, in one arm, from one seed. It ends with the first run that passes the bug's control,
or when its CPU time is used up. Other findings do not end it. The control's own time does not count.
"""

import fcntl
import json
import re
import shutil
import sys
from dataclasses import asdict, dataclass, field
from pathlib import Path

from benches.hunt.benchmark.bugs import ROOT, Bug, NotTried, command_with, digest, install
from benches.hunt.benchmark.campaign import campaign
from benches.hunt.benchmark.control import SCHEDULES, rejection
from benches.hunt.benchmark.saved import has_served, read, violations

ARMS = {"default": [], "random": ["--random"]}
SEEDS = [1, 1_000_001, 2_000_001]
# The keys of a workload that describe the system, its client and its promises. All others aim the faults or the load.
DESCRIPTIVE = {"about", "target", "nodes", "timeouts", "recovery", "checks", "model", "consistency", "read", "lease"}
# By default, runs depend on the day of the measurement.
DATE = "2030-01-01T12:00:00Z"
# So many rejected runs of a trial are kept, for a review of the control.
KEPT_REJECTIONS = 2


@dataclass
class Result:
    inputs: str
    chaos: str
    budget: float
    cpu_seconds: float
    found: bool = False
    runs: int = 0
    inconclusive: int = 0
    # For each run that violates the bug's property but does not count, the reason.
    rejected: list[str] = field(default_factory=list)
    # The CPU seconds at the end of each run. The journal says what each has tried.
    ends: list[float] = field(default_factory=list)
    # The situation that showed the bug, or else the generator of its run.
    found_by: str = ""


def generic_workload(bug: Bug) -> str:
    blocks = re.finditer(r"^(\w+):.*\n(?:[ #-].*\n|\n)*", (ROOT / bug.workload).read_text() + "\n", re.MULTILINE)
    return "".join(it[0] for it in blocks if it[1] in DESCRIPTIVE or it[1] in bug.keeps) + "default_faults: thorough\n"


@dataclass
class Trial:
    name: str
    bug: Bug
    arm: str
    seed: int
    out: Path

    @property
    def folder(self) -> Path:
        return self.out / "generic" / self.name / f"{self.arm}-{self.seed}"

    @property
    def inputs(self) -> str:
        bug = self.bug
        return repr((bug.software, bug.violates, bug.logs, bug.signature, bug.fixed, SCHEDULES, generic_workload(bug)))

    def stored(self) -> Result | None:
        """The result of any build and budget, unless the workload or the control has changed."""
        try:
            result = Result(**read(self.folder / "result.json"))
            return result if result.inputs == self.inputs else None
        except (OSError, TypeError, ValueError):
            return None

    def measure(self, chaos: Path, budget: float) -> Result:
        self.folder.parent.mkdir(parents=True, exist_ok=True)
        with self.folder.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            result, build = self.stored(), digest(chaos)
            if result and (result.chaos, result.budget) == (build, budget):
                return result
            install(self.bug.software)
            if self.bug.fixed and self.bug.fixed.software:
                install(self.bug.fixed.software)
            shutil.rmtree(self.folder, ignore_errors=True)
            self.folder.mkdir()
            result = self.search(chaos, build, budget)
            (self.folder / "result.json").write_text(json.dumps(asdict(result), indent=2))
            return result

    def search(self, chaos: Path, build: str, budget: float) -> Result:
        result = Result(self.inputs, build, budget, cpu_seconds=budget)
        workload = self.folder / "generic.yaml"
        workload.write_text(generic_workload(self.bug))
        flags = ["--exact", "--seed", self.seed, "--dates-from", DATE, "-n", 100_000, "-j", 1, "--no-shrink", "--no-regressions"]
        command = command_with(self.bug.software, chaos, "run", workload, *flags, *ARMS[self.arm], "--out", self.folder)
        kept, served = {}, False
        with campaign(command, self.folder, budget) as runs:
            for run in runs:
                result.runs += 1
                result.ends.append(run.cpu_seconds)
                result.inconclusive += run.entry["status"] == "unknown"
                served |= has_served(run.entry)
                if all(it["property"] != self.bug.violates for it in violations(run.entry["outcomes"])):
                    continue
                if not run.entry.get("folder"):
                    result.rejected.append(f"run {result.runs}: chaos did not save it")
                    continue
                folder = run.campaign / run.entry["folder"]
                reason = rejection(self.bug, folder, chaos)
                if not reason:
                    result.found, result.cpu_seconds, kept["found"] = True, run.cpu_seconds, folder
                    progress = run.entry.get("progress", {})
                    result.found_by = progress.get("failed_in") or progress.get("generator") or ""
                    break
                result.rejected.append(f"run {result.runs}: {reason}")
                if len(kept) < KEPT_REJECTIONS:
                    kept[f"rejected-{result.runs}"] = folder
        if result.runs and not served:
            raise NotTried(f"no operation succeeded: see `{self.folder / 'output'}`")
        self.prune(kept)
        return result

    def prune(self, kept: dict[str, Path]) -> None:
        """Deletes the campaign, except for its journal and these runs."""
        for name, folder in kept.items():
            folder.rename(self.folder / name)
        for journal in list(self.folder.glob("*/runs.jsonl")):
            journal.rename(self.folder / journal.name)
            shutil.rmtree(journal.parent)


def measure(trials: list[Trial], chaos: Path, scale: float) -> int:
    code = 0
    for trial in trials:
        try:
            result = trial.measure(chaos, trial.bug.seconds * scale)
            outcome = f"found in run {result.runs}" if result.found else f"missed in {result.runs} runs"
            outcome += f", {result.cpu_seconds:.0f} s, {len(result.rejected)} rejected, {result.inconclusive} inconclusive"
        except (NotTried, OSError) as reason:
            code, outcome = 69, f"not tried: {reason}"
        print(f"{trial.name}, {trial.arm}, seed {trial.seed}: {outcome}", file=sys.stderr)
    return code
