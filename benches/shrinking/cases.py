"""The stored failures, and the programs that they belong to.

A plan's name says where its workload is: `raft.term-not-saved` in benches/bugs, `loop.lost-job` in benches/loop, and
`reported.celery` in hunt. A campaign gets the plan as a regression, so any release can shrink it.
"""

import json
import lzma
import shutil
import subprocess
import zlib
from dataclasses import dataclass
from pathlib import Path

from benches.bugs.score import BINARIES, build
from benches.containers import image
from benches.loop.measure import FAILURES
from benches.hunt.benchmark.bugs import REPORTED, ROOT, command_with, install, load
from benches.hunt.benchmark.generic import DATE, generic_workload

PLANS = Path(__file__).resolve().parent / "plans"
SUFFIX = ".json.xz"
# The id of the stored run.
SEED = 1


@dataclass(frozen=True)
class Command:
    words: list[str]
    directory: Path


def names() -> list[str]:
    return sorted(file.name.removesuffix(SUFFIX) for file in PLANS.glob(f"*{SUFFIX}"))


def is_held_out(name: str) -> bool:
    """About a third are, and a new case moves no other."""
    return zlib.crc32(name.encode()) % 3 == 0


def store(name: str, run: Path) -> None:
    plan = json.loads((run / "plan.json").read_text())
    outcomes = json.loads((run / "verdict.json").read_text())["outcomes"]
    violated = [outcome["property"] for outcome in outcomes if "invalid" in outcome["verdict"]]
    if not violated or "boot" not in plan:
        raise ValueError(f"`{run}` is not an exact run that failed")
    # The workload supplies these, and they have paths of this machine.
    plan["target"].pop("server", None)
    plan.pop("template", None)
    plan["machine"].pop("loops", None)
    plan["lineage"] = {"id": SEED, "strategy": "regression"}
    regression = {"workload": "case", "world": "exact", "seed": SEED, "plan": "", "kind": violated[0], "violation": name}
    regression |= {"boot": plan["boot"]["seed"], "machine": plan["machine"], "stored": plan}
    (PLANS / f"{name}{SUFFIX}").write_bytes(lzma.compress(json.dumps(regression, separators=(",", ":")).encode()))


def prepare(name: str, chaos: Path, folder: Path) -> Command:
    """Fills the folder. Returns the command of a campaign whose only run is the stored one."""
    source, _, bug = name.partition(".")
    flags = f"--exact -n 1 -j 1 --seed {SEED} --dates-from {DATE}".split()
    words = [str(chaos), "run", str(folder / "case.yaml"), *flags, "--out", str(folder / "reports")]
    folder.mkdir(parents=True)
    if source == "reported":
        reported = next(bugs[bug] for bugs in map(load, REPORTED) if bug in bugs)
        install(reported.software)
        workload, command = generic_workload(reported), Command(command_with(reported.software, *words), ROOT)
    elif source == "loop":
        workload, flags = prepare_loop(bug, folder)
        command = Command(words + flags, folder)
    else:
        if not (BINARIES / source).exists():
            build(source)
        workload, command = (ROOT / f"benches/bugs/{source}.yaml").read_text(), Command(["env", f"BUG={bug}", *words], ROOT)
    (folder / "case.yaml").write_text(workload)
    (folder / "regressions.jsonl").write_bytes(lzma.decompress((PLANS / f"{name}{SUFFIX}").read_bytes()) + b"\n")
    return command


def prepare_loop(name: str, folder: Path) -> tuple[str, list[str]]:
    """Returns the workload, and the flags that it needs."""
    failure = next(failure for failure in FAILURES if failure.name == name)
    shutil.copytree(ROOT / failure.folder, folder, ignore=shutil.ignore_patterns("reports"), dirs_exist_ok=True)
    subprocess.run(["sh", "-ec", failure.prepare], cwd=folder, check=True)
    match failure.command.split():
        case ["test", *_, program]:
            return f"target: {{ test: {{ run: {program} }} }}\npreemption: true\n", []
        case [_, "compose.yaml", *_]:
            (folder / "box.tar").write_bytes(image())
            return "target: { compose: compose.yaml }\n", ["--images", "box.tar"]
        case words:
            return (folder / words[1]).read_text(), []
