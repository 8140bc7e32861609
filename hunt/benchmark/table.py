"""Prints the stored results of the generic benchmark as Markdown."""

from hunt.benchmark.generic import Result, Trial

TITLES = {"default": "default search", "random": "`--random`"}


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
    return f"run {result.runs}, {result.cpu_seconds:.0f} s" if result.found else f"missed in {result.runs}"


def cell(trials: list[Trial]) -> str:
    return f"**{hits(trials)}**: {'; '.join(sample(it.stored()) for it in trials)}" if results(trials) else "not tried"


def bugs_found(trials: list[Trial]) -> str:
    found = {trial.name for trial in trials if (result := trial.stored()) and result.found}
    return f"{len(found)} of {len({trial.name for trial in trials})}"


def by_arm(trials: list[Trial]) -> dict[str, list[Trial]]:
    return {arm: own for arm in TITLES if (own := [it for it in trials if it.arm == arm])}


def print_half(title: str, trials: list[Trial]) -> None:
    arms = by_arm(trials)
    row(title, "CPU seconds per seed", *(TITLES[arm] for arm in arms))
    row(*["---"] * (2 + len(arms)))
    for name in dict.fromkeys(it.name for it in trials):
        own = [it for it in trials if it.name == name]
        budgets = sorted({it.budget for it in results(own)})
        row(name, "**unequal**: " * (len(budgets) > 1) + ", ".join(f"{it:g}" for it in budgets), *map(cell, by_arm(own).values()))
    row("**hits**", "", *map(hits, arms.values()))
    row("**bugs found with any seed**", "", *map(bugs_found, arms.values()))
    print()


def print_tables(trials: list[Trial]) -> None:
    for title, held_out in ("design half", False), ("second half", True):
        if half := [it for it in trials if it.bug.held_out == held_out]:
            print_half(title, half)
    for arm, own in by_arm(trials).items():
        if measured := results(own):
            builds = ", ".join(sorted({it.chaos[:8] for it in measured}))
            cost = f"{sum(it.runs for it in measured)} runs, {sum(it.cpu_seconds for it in measured) / 60:.0f} CPU minutes"
            print(f"* {TITLES[arm]}: {bugs_found(own)} bugs, {hits(own)} hits, {cost}; SHA-256 of chaos: {builds}")
