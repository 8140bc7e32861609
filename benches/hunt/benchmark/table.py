"""Prints the stored results of the generic benchmark as Markdown."""

from dataclasses import replace
from pathlib import Path

from benches.hunt.benchmark.generic import Result, Trial

TITLES = {"default": "default search", "random": "`--random`"}
EARLY_SECONDS = (10, 30)


def row(*cells: str) -> None:
    print("|", " | ".join(cells), "|", flush=True)


def results(trials: list[Trial]) -> list[Result]:
    return [result for trial in trials if (result := trial.stored())]


def hits(trials: list[Trial]) -> str:
    measured = results(trials)
    return f"{sum(it.found for it in measured)} of {len(measured)}"


def sample(result: Result | None) -> str:
    if not result:
        return "not tried"
    cause = f" ({result.found_by})" if result.found_by else ""
    return f"run {result.runs}, {result.cpu_seconds:.0f} s{cause}" if result.found else f"missed in {result.runs}"


def cell(trials: list[Trial]) -> str:
    return f"**{hits(trials)}**: {'; '.join(sample(it.stored()) for it in trials)}" if results(trials) else "not tried"


def bugs_found(trials: list[Trial]) -> str:
    found = {trial.name for trial in trials if (result := trial.stored()) and result.found}
    return f"{len(found)} of {len({trial.name for trial in trials})}"


def columns(trials: list[Trial], baseline: Path | None) -> dict[str, list[Trial]]:
    by_title: dict[str, list[Trial]] = {}
    for trial in trials:
        title = TITLES[trial.arm]
        if baseline:
            by_title.setdefault(f"{title}, baseline", []).append(replace(trial, out=baseline))
        by_title.setdefault(title, []).append(trial)
    return by_title


def print_half(title: str, trials: list[Trial], baseline: Path | None) -> None:
    totals = columns(trials, baseline)
    row(title, "CPU seconds per seed", *totals)
    row(*["---"] * (2 + len(totals)))
    for name in dict.fromkeys(trial.name for trial in trials):
        cells = columns([trial for trial in trials if trial.name == name], baseline).values()
        budgets = sorted({result.budget for own in cells for result in results(own)})
        row(name, "**unequal**: " * (len(budgets) > 1) + ", ".join(f"{budget:g}" for budget in budgets), *map(cell, cells))
    row("**hits**", "", *map(hits, totals.values()))
    row("**bugs found with any seed**", "", *map(bugs_found, totals.values()))
    print()


def print_tables(trials: list[Trial], baseline: Path | None) -> None:
    for title, held_out in ("design half", False), ("second half", True):
        if half := [it for it in trials if it.bug.held_out == held_out]:
            print_half(title, half, baseline)
    for title, own in columns(trials, baseline).items():
        if measured := results(own):
            builds = ", ".join(sorted({it.chaos[:8] for it in measured}))
            cost = f"{sum(it.runs for it in measured)} runs, {sum(it.cpu_seconds for it in measured) / 60:.0f} CPU minutes"
            print(f"* {title}: {bugs_found(own)} bugs, {hits(own)} hits, {cost}; SHA-256 of chaos: {builds}")
            times = [result.cpu_seconds for result in measured if result.found]
            print("  *", ", ".join(f"{sum(time <= limit for time in times)} hits within {limit} s" for limit in EARLY_SECONDS))
