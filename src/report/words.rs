//! Phrases about campaigns.

use crate::record::{
    CampaignEnd, Control, OperationCounts, Recurrence, Regression, Replays, RunRecord, ShrunkRun,
    Tally, Tried, listed,
};
use chaos::check::{UNNOTICED, UnknownCause};
pub(crate) use chaos::story::words::{at, count, fault, grouped, note, role, span, status};
use chaos::text;
use chaos::world::WorldKind;

/// A run's name: its seed, with the workload if there are several.
pub(crate) fn run(workload: &str, seed: u64, several: bool) -> String {
    match several {
        true => format!("{} seed {seed}", text::one_line(workload)),
        false => format!("seed {seed}"),
    }
}

pub(crate) fn named(record: &RunRecord, end: &CampaignEnd) -> String {
    recorded(record, end.start.workloads.len() > 1)
}

/// A run that a strategy has proposed is not called a seed, because that seed gives another plan.
pub(crate) fn recorded(record: &RunRecord, several: bool) -> String {
    match &record.lineage {
        None => run(&record.workload, record.seed, several),
        Some(it) if several => text::one_line(&format!("{} {it}", record.workload)).into_owned(),
        Some(it) => text::one_line(&it.to_string()).into_owned(),
    }
}

/// The mean and the standard deviation.
pub(crate) fn run_time(tally: &Tally) -> String {
    format!("{} ± {}", span(tally.mean), span(tally.deviation))
}

/// What became of a known failure.
pub(crate) fn recurrence(tried: &Tried, now: Recurrence) -> &'static str {
    match now {
        Recurrence::StillFails => "still fails",
        Recurrence::FailsOtherwise => "fails differently",
        Recurrence::Passes if tried.changed => "passes, but its seed gives a different plan now",
        Recurrence::Passes => match tried.regression.world {
            WorldKind::Sim | WorldKind::Exact => "passes now",
            WorldKind::Processes => "passed this time",
        },
        Recurrence::Unknown => "is unknown",
        Recurrence::NotMade => "was not run",
    }
}

/// The name of a known failure, and the commit in which it was found.
pub(crate) fn remembered(tried: &Tried, end: &CampaignEnd) -> String {
    let Regression { workload, seed, commit, .. } = &tried.regression;
    let name = run(workload, *seed, end.start.workloads.len() > 1);
    match commit {
        Some(commit) => format!("{name} (found in {})", text::one_line(commit)),
        None => name,
    }
}

/// The result of shrinking a failure.
pub(crate) fn shrunk(shrunk: &ShrunkRun) -> String {
    let replays = |of| count(of as u64, "replay");
    let place = match (shrunk.simulated, shrunk.is_from_elsewhere()) {
        (true, _) => ", in the simulator",
        (false, true) => ", in exact runs",
        (false, false) => "",
    };
    let reproduces = match shrunk.exact {
        Some(true) => "; it reproduces deterministically",
        Some(false) => {
            "; a second run differed, so it may not reproduce: its report says where, and RDRAND is one possible cause"
        }
        None => "",
    };
    let case = match shrunk.unshrunk {
        true => "no smaller counterexample was found in time",
        false if shrunk.unfinished => "smallest counterexample so far",
        false => "minimal counterexample",
    };
    let case = match (shrunk.is_test, shrunk.unfinished) {
        (true, true) => format!("there was no time to find its cause{reproduces}"),
        (true, false) => format!("the minimized run{reproduces}"),
        (false, _) => format!("{case}: {}{place}{reproduces}", shrunk.size),
    };
    match shrunk.replays {
        None => case,
        Some(Replays { of: 0, .. }) if shrunk.is_from_elsewhere() => case,
        Some(Replays { failed, of }) if shrunk.is_from_elsewhere() => {
            format!("{case}; on real processes it reproduced in {failed} of {}", replays(of))
        }
        Some(Replays { failed: 0, of: 0 }) => "there was no time to repeat it".to_owned(),
        Some(Replays { failed: 0, of }) => format!(
            "it did not reproduce in {}, so it depends on rare timing: exact runs repeat each failure, \
             see `chaos run --exact`",
            replays(of),
        ),
        Some(Replays { failed, of }) => {
            format!("{case}; it reproduced in {failed} of {}", replays(of))
        }
    }
}

/// What a failed control means.
pub(super) fn control(control: &Control) -> String {
    format!(
        "One client without faults violates it too, so the workload probably misdescribes the server. Likely cause: {}.",
        control.diagnosis.cause
    )
}

/// Why the runs of a campaign may have tested less than it seems, and what to change.
pub(super) fn caveats(end: &CampaignEnd) -> Vec<String> {
    let mut caveats = Vec::new();
    let unnoticed = end.unnoticed();
    if !unnoticed.is_empty() {
        caveats.push(match end.start.workloads.len() {
            1 => UNNOTICED.to_owned(),
            _ => format!("{}: {UNNOTICED}", text::shortened(&unnoticed.join(", "), 200)),
        });
    }
    let assertions = end.runs.cases.assertions();
    let missed = assertions
        .iter()
        .filter(|it| it.is_missed())
        .map(|it| format!("\"{}\"", it.assertion.message));
    let missed: Vec<String> = missed.collect();
    if !missed.is_empty() {
        caveats.push(format!(
            "these assertions never held, so what they describe was not tested: {}",
            listed(&missed)
        ));
    }
    let unfinished = end.runs.cases.tests().into_iter().filter(|it| it.passed + it.failed == 0);
    let unfinished: Vec<String> = unfinished.map(|it| format!("`{}`", it.name)).collect();
    let is_test = end.start.workloads.iter().any(|workload| workload.test);
    if !unfinished.is_empty() && is_test {
        let skipped = match unfinished.len() {
            1 => "1 test was".to_owned(),
            count => format!("{count} tests were"),
        };
        caveats.push(format!("{skipped} skipped in every run: {}. If a test needs a variable, pass it with `--env NAME`", listed(&unfinished)));
    } else if !unfinished.is_empty() {
        caveats.push(format!(
            "these commands finished in no run: {}. Raise `duration`, or inject fewer kills",
            listed(&unfinished)
        ));
    }
    for workload in &end.start.workloads {
        let own = end.runs.part(&workload.name).into_iter().flat_map(|part| &part.caveats);
        caveats.extend(own.map(|caveat| match end.start.workloads.len() {
            1 => caveat.clone(),
            _ => format!("{}: {caveat}", workload.name),
        }));
    }
    let OperationCounts { ok, fail, info } = end.runs.tally.operations;
    if ok > 0 && ok < fail + info && !is_test {
        caveats.push(format!(
            "only {} % of the operations succeeded, so this proves little. `--keep` saves the histories of valid \
             runs too; if nodes began too early, `ready:` in the workload makes clients wait",
            (ok * 100 / (ok + fail + info)).max(1)
        ));
    }
    let is_clientless = end.start.workloads.iter().any(|workload| workload.clientless);
    if is_clientless && end.runs.tally.valid > 0 && assertions.iter().all(|it| it.held == 0) {
        caveats.push(
            "only crashes and health were checked, and no data. To add clients, run `chaos init`, or see \
             docs/COMPOSE.md"
                .to_owned(),
        );
    }
    if end.runs.unknown_causes.contains(&UnknownCause::Overloaded) {
        let advice = "stop other programs, or run fewer clusters at once with `-j`";
        caveats.push(format!("some runs are unknown because they waited for a CPU: {advice}"));
    }
    caveats
}
