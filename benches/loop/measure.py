#!/usr/bin/env python3
"""Measures the loop "run, read, edit, verify" for planted bugs, and for reported bugs of published releases.

    benches/loop/measure.py new=target/release/chaos release=chaos

Each cell has the CPU and the wall seconds since the start of the campaign, with `-j 1`. A counterexample counts when its
campaign has exited. The memory is the peak of all processes together (PSS), sampled each second. An arm uses the kernel
`chaos-linux` beside its program, or else the one in the cache. It needs a C compiler and Debian's busybox-static.
benches/hunt/with installs the releases, and their fix is an upgrade to the release that has it.
"""

import argparse
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from threading import Event, Thread

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from benches.bugs.score import BINARIES, Arm, build, parse_arm, print_row
from benches.containers import image
from benches.hunt.benchmark.bugs import REPORTED, ROOT, SOFTWARE, install, load
from benches.hunt.benchmark.campaign import family
from benches.hunt.benchmark.generic import DATE, generic_workload

FLAGS = f"-n 500 --fail-fast --seed 1 --dates-from {DATE} -j 1"
FAILED_RUN = re.compile(r"(run|seed) \d+.*: ")
# The tests' worker slows down to save CPU time, and would then miss its deadline even with the fix.
KEEP_POLLING = "sed -i 's/ if time.monotonic() < STARTED + 30 else 30//' jobs.py"
COMPILE_RACE = "cc -g -O1 -pthread -o race race.c"


@dataclass
class Failure:
    name: str
    folder: str
    command: str
    # Shell commands.
    fix: str
    prepare: str = ""
    # The text of `w.yaml`, and the software that it needs before and after the fix.
    workload: str = ""
    software: tuple[str, ...] = ()


def planted(name: str, server: str, bug: str) -> Failure:
    prepare = f"cp {shlex.quote(str(BINARIES / server))} server; echo {bug} > bug"
    prepare += f"; sed -i '/env:/d; s/run: .*/run: read BUG < bug; export BUG; exec .\\/server/' {server}.yaml"
    return Failure(name, "benches/bugs", f"run {server}.yaml --exact {FLAGS}", "echo none > bug", prepare)


def published(name: str, fault: str) -> Failure:
    """The workload has only the kind of fault that the bug needs, because other bugs of the release would fail the verification."""
    bug = next(bugs[name] for bugs in map(load, REPORTED) if name in bugs)
    assert bug.fixed and bug.fixed.software
    software = bug.software, bug.fixed.software
    before, after = (f"rm -rf .software; cp -a {shlex.quote(str(SOFTWARE / release))} .software" for release in software)
    workload = generic_workload(bug).replace("default_faults: thorough", f"faults: [{fault}]")
    return Failure(name, "benches/hunt", f"run w.yaml --exact {FLAGS}", after, before, workload, software)


FAILURES = [
    Failure("stale-read", "examples/raft", f"run raft.yaml --exact {FLAGS}", "sed -i '/elif command.startswith/,+1d' raft.py"),
    planted("elections", "raft", "term-not-saved"),
    Failure("lost-job", "tests/cli/findings", f"run w.yaml --exact {FLAGS}", "echo > bugs", f"echo no-lease > bugs; {KEEP_POLLING}"),
    planted("storage", "recovery", "torn-tail-kept"),
    Failure("compose-crash", "benches/loop/compose", f"run compose.yaml --exact --images box.tar {FLAGS}", "sed -i 's/ || exit 1//' monitor.sh"),
    Failure("race", "benches/loop/race", f"test {FLAGS} -- ./race", f"sed -i 's/lock = 0/lock = 1/' race.c; {COMPILE_RACE}", COMPILE_RACE),
    published("nedb-load", "kill: {}"),
    published("duckdb-revert", "disk: { kinds: [full] }"),
    published("redis-folder", "power-cut: {}"),
]


@dataclass(frozen=True)
class Seconds:
    cpu: float = 0
    wall: float = 0

    def __str__(self) -> str:
        return f"{self.cpu:.1f}, {self.wall:.1f}"


class Stopwatch:
    """Adds up the commands of one loop."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.total, self.peak_kib = folder, Seconds(), 0
        self.first_failure: Seconds | None = None

    def sample_memory(self, pid: int, done: Event) -> None:
        while not done.wait(1):
            kib = 0
            for member in family(pid):
                with suppress(OSError):
                    kib += sum(map(int, re.findall(r"^Pss: +(\d+)", Path(f"/proc/{member}/smaps_rollup").read_text(), re.M)))
            self.peak_kib = max(self.peak_kib, kib)

    def run(self, command: list[str]) -> tuple[int, str]:
        began, before, output, done = time.monotonic(), sum(os.times()[2:4]), "", Event()
        environment = os.environ | {"PATH": f"{self.folder / '.software/bin'}:{os.environ['PATH']}"}
        with subprocess.Popen(command, cwd=self.folder, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            Thread(target=self.sample_memory, args=(process.pid, done), daemon=True).start()
            assert process.stdout
            for line in process.stdout:
                output += line
                if self.first_failure is None and FAILED_RUN.match(line):
                    self.first_failure = Seconds(sum(family(process.pid).values()), time.monotonic() - began)
        done.set()
        self.total = Seconds(self.total.cpu + sum(os.times()[2:4]) - before, self.total.wall + time.monotonic() - began)
        (self.folder / f"{command[1]}.log").write_text(output)
        return process.returncode, output


def measure(failure: Failure, arm: Arm, out: Path) -> float | None:
    """Prints its row. Returns the CPU time of the whole loop, if the fix was verified."""
    folder = out / arm.name / failure.name
    # The workloads of published releases name their files from the root of the repository.
    shutil.copytree(ROOT / failure.folder, folder / failure.folder if failure.software else folder, ignore=shutil.ignore_patterns("reports"))
    for release in failure.software:
        install(release)
    if failure.workload:
        (folder / "w.yaml").write_text(failure.workload)
    (folder / "box.tar").write_bytes(image())
    subprocess.run(["sh", "-ec", failure.prepare], cwd=folder, check=True)
    watch, (verb, *arguments) = Stopwatch(folder), failure.command.split()
    code, output = watch.run([str(arm.chaos), verb, *arm.flags, *arguments])
    verify, found = re.search(r"^ +verify +chaos (.*)", output, re.M), watch.total
    if code != 1 or not verify:
        print_row(failure.name, arm.name, str(watch.first_failure or "none"), f"none: exit code {code}", "", "")
        return None
    subprocess.run(["sh", "-ec", failure.fix], cwd=folder, check=True)
    code, _ = watch.run([str(arm.chaos), *shlex.split(verify[1]), "-j", "1"])
    verified = f"not verified: exit code {code}" if code else str(watch.total)
    print_row(failure.name, arm.name, str(watch.first_failure), str(found), verified, f"{watch.peak_kib / 1024:.0f} MiB")
    return None if code else watch.total.cpu


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("arms", nargs="+", type=parse_arm, metavar="NAME=CHAOS", help="the last one is the baseline")
    parser.add_argument("--only", nargs="+", choices=[failure.name for failure in FAILURES])
    parser.add_argument("--out", type=Path, default=ROOT / "reports", help="each measurement creates a new folder in it")
    options = parser.parse_args()
    options.out.mkdir(parents=True, exist_ok=True)
    out = Path(tempfile.mkdtemp(prefix="loop-", dir=options.out.resolve()))
    print(f"Results are in `{out}`.", file=sys.stderr)
    for server in ("raft", "recovery"):
        build(server)
    print_row("failure", "arm", "first failure", "counterexample", "verified fix", "memory")
    print_row(*["---"] * 6)
    failures = [failure for failure in FAILURES if not options.only or failure.name in options.only]
    rows = [[measure(failure, arm, out) for arm in options.arms] for failure in failures]
    for index, arm in enumerate(options.arms[:-1]):
        if ratios := [own / base for row in rows if (own := row[index]) and (base := row[-1])]:
            print(f"\n`{arm.name}` takes {median(ratios):.2f} times the CPU time of the baseline: the median of {len(ratios)} loops.")
    sys.exit(any(None in row for row in rows))


if __name__ == "__main__":
    main()
