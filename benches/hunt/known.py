#!/usr/bin/env python3
"""Looks for known bugs of published software in exact runs, and prints tables of the results. See docs/findings/known.md.

It exits with 1 if a bug was missed that chaos is known to find, and else with 69 if one could not be tried.
With --generic a miss is no failure, and several commands can share --out.
Results stay in --out. The same command continues an interrupted one, as long as chaos and the workloads are the same.
"""

import argparse
import math
import shutil
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

from benches.hunt.benchmark import aimed, generic, table
from benches.hunt.benchmark.bugs import REPORTED, ROOT, Bug, load

LISTS = [ROOT / "benches/hunt/known.toml", ROOT / "benches/hunt/found.toml"]

parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("names", nargs="*", help="the bugs to look for: all by default")
parser.add_argument("--bugs", type=Path, action="append", help="a list of them: by default known.toml and found.toml, or those of --generic")
parser.add_argument("--chaos", default="chaos", help="the program")
parser.add_argument("--seed", type=int, action="append", help="of the first run: 1 by default; --generic takes several, and has three")
parser.add_argument("--shrink", metavar="TIME", help="for each bug: by default 5m, or what its list says")
parser.add_argument("--minimize", action="store_true", help="keep shrinking a case that has at most 10 operations and 3 faults")
parser.add_argument("--out", type=lambda path: Path(path).absolute(), default="reports", help="the folder for results")
group = parser.add_argument_group("the generic benchmark")
group.add_argument("--generic", action="store_true", help="give the bugs of known.toml and reported/*.toml, except the test sets, the same faults and load")
group.add_argument("--arm", choices=list(generic.ARMS), action="append", help="`default` by default; name both to compare them")
group.add_argument("--half", choices=["design", "held-out"], help="only this half of the bugs")
group.add_argument("--cheap", action="store_true", help="only the cheap subset of the design half")
group.add_argument("--scale", type=float, default=1.0, help="multiply each bug's CPU time by this")
group.add_argument("--seconds", type=int, help="give each bug this CPU time instead of its own")
group.add_argument("--table", action="store_true", help="run nothing, and print the results in --out, of whichever builds")
group.add_argument("--baseline", type=Path, metavar="DIR", help="also print the results in this --out of another build")


def find_program(name: str) -> Path:
    return Path(shutil.which(name) or parser.error(f"`{name}` was not found: see --chaos")).absolute()


def choose(files: list[Path], wanted: list[str]) -> list[tuple[Path, dict[str, Bug]]]:
    known = []
    for file in files:
        try:
            known.append((file, load(file)))
        except (OSError, TypeError, ValueError) as error:
            parser.error(f"{file}: {error}")
    names = [name for _, bugs in known for name in bugs]
    if unknown := [name for name in wanted if name not in names]:
        parser.error(f"`{unknown[0]}` is none of {', '.join(names)}")
    return [(file, chosen) for file, bugs in known if (chosen := {name: bugs[name] for name in wanted or bugs if name in bugs})]


def run_generic(options: argparse.Namespace) -> int:
    if not 0 < options.scale < math.inf:
        parser.error(f"--scale must be a positive number, not `{options.scale}`")
    if options.seconds is not None and options.seconds <= 0:
        parser.error(f"--seconds must be a positive number, not `{options.seconds}`")
    if options.baseline and not (options.baseline / "generic").is_dir():
        parser.error(f"`{options.baseline}` has no results: --baseline takes the --out of an earlier command")
    bugs: dict[str, Bug] = {}
    for file, listed in choose(options.bugs or REPORTED, options.names):
        for name, bug in listed.items():
            half = "held-out" if bug.held_out else "design"
            if bug.is_by_design or options.half not in (None, half) or (options.cheap and not bug.cheap):
                continue
            if not bug.has_control:
                parser.error(f"{file}: `{name}` has no control, so any failure would count: give it `signature` or `fixed`")
            if name in bugs:
                parser.error(f"{file}: `{name}` is in another list too, and both would share their results: rename it")
            bug.seconds = options.seconds or bug.seconds
            bugs[name] = bug
    if not bugs:
        parser.error("no bug is selected: check --half and --cheap; behaviour by design is always left out")
    arms = dict.fromkeys(options.arm or ["default"])
    seeds = dict.fromkeys(options.seed or generic.SEEDS)
    trials = [generic.Trial(name, bug, arm, seed, options.out) for seed in seeds for name, bug in bugs.items() for arm in arms]
    code = 0 if options.table else generic.measure(trials, find_program(options.chaos), options.scale)
    table.print_tables(trials, options.baseline)
    return code


def run_aimed(options: argparse.Namespace) -> int:
    seed, *more_seeds = options.seed or [1]
    if more_seeds or options.arm or options.half or options.cheap or options.table or options.baseline or options.seconds or options.scale != 1:
        parser.error("--arm, --half, --cheap, --scale, --seconds, --table, --baseline and several seeds need --generic")
    settings = aimed.Options(find_program(options.chaos), options.out, seed, options.shrink, options.minimize)
    return aimed.tables(settings, choose(options.bugs or LISTS, options.names))


if __name__ == "__main__":
    # A campaign has no limit of its own, so it must not outlive this program.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    arguments = parser.parse_args()
    try:
        sys.exit(run_generic(arguments) if arguments.generic else run_aimed(arguments))
    except KeyboardInterrupt:
        sys.exit(130)
