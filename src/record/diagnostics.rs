//! The diagnostics of a campaign: those of its start and of its runs, and those that follow from its totals.

use super::run::{OperationCounts, RunRecord};
use super::start::{CampaignStart, WorkloadStart};
use super::totals::{Covered, Part, Runs, Verdicts};
use chaos::check::{Property, PropertyExt, Status, Trait};
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::finding::Id;
use chaos::world::WorldKind;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The number of attempted faults needed before chaos reports that none was injected. Fewer attempts may all miss
/// by chance, as when they wait for an election.
const MISSES: u64 = 10;

/// A diagnostic in a campaign.
#[derive(Clone, Debug, PartialEq)]
pub struct Reported<'a> {
    pub diagnostic: Diagnostic,
    /// The severity of the diagnostic's code, unless it is a warning that the user allows or denies.
    pub severity: Severity,
    /// The workload that the diagnostic is about. None if it is about the whole campaign.
    pub workload: Option<&'a str>,
    /// A run that shows what the diagnostic says.
    pub example: Option<&'a RunRecord>,
}

impl Reported<'_> {
    pub fn concerns(&self, workload: &WorkloadStart) -> bool {
        self.workload.is_none_or(|name| name == workload.name)
    }
}

/// All diagnostics of a campaign, the most severe first. `later` has the diagnostics about findings and saved failures, by workload.
pub(super) fn all<'a>(
    start: &'a CampaignStart,
    runs: &'a Runs,
    later: Vec<(&'a str, Diagnostic)>,
) -> Vec<Reported<'a>> {
    let mut all = Vec::new();
    let left = later.iter().filter(|(_, own)| matches!(own, Diagnostic::SituationsLeft { .. }));
    let unfinished = BTreeSet::from_iter(left.map(|(workload, _)| *workload));
    let mut add = |workload: Option<&'a str>, diagnostic: Diagnostic, example| {
        let mut severity = start.severity(&diagnostic, workload);
        if diagnostic.is_unreached() && workload.is_some_and(|name| unfinished.contains(name)) {
            severity = Severity::Note;
        }
        all.push(Reported { diagnostic, severity, workload, example });
    };
    for diagnostic in start
        .diagnostics
        .iter()
        .cloned()
        .chain(of_cases(start, runs))
        .chain(always_failing(start, runs))
    {
        add(None, diagnostic, None);
    }
    for (workload, diagnostic) in later {
        add(Some(workload), diagnostic, None);
    }
    for workload in &start.workloads {
        let Some(part) = runs.part(&workload.name) else { continue };
        let name = Some(workload.name.as_str());
        let recorded = workload
            .diagnostics
            .iter()
            .chain(&part.in_any_run)
            .cloned()
            .chain(merged(&part.in_all_valid_runs));
        for diagnostic in recorded.chain(of_totals(workload, part, runs)) {
            // If `setup` failed in all runs, warnings would distract from the step that the user must correct.
            if has_failed_setup(part) && diagnostic.code().severity == Severity::Warning {
                continue;
            }
            // A workload that expects a violation and has found one does not become unknown for lack of other evidence.
            let has_shown = workload.expect.is_some() && part.tally.invalid > 0;
            // When a fix is verified, the fix may be why clients notice no fault, and the verdict states the run count.
            if start.verifies().is_some()
                && matches!(diagnostic, Diagnostic::FaultsUnnoticed | Diagnostic::NoRun)
            {
                continue;
            }
            if (start.repeats().is_some() || start.verifies().is_some())
                && needs_campaign(&diagnostic)
            {
                continue;
            }
            if !has_shown || diagnostic.code().severity < Severity::Unknown {
                add(name, diagnostic, None);
            }
        }
        for (diagnostic, run) in with_examples(part) {
            add(name, diagnostic, Some(run));
        }
    }
    all.sort_by_key(|it| Reverse(it.severity));
    all
}

/// The diagnostics that name a run as their example.
fn with_examples(part: &Part) -> Vec<(Diagnostic, &RunRecord)> {
    let mut all = Vec::new();
    if let Some(run) = part.missed_reactions.first() {
        let first = run.missed_reaction.clone().unwrap_or_default();
        all.push((Diagnostic::ReactionMissed { runs: part.missed_reactions.runs, first }, run));
    }
    for (limit, runs) in &part.limits {
        all.extend(runs.first().map(|run| (Diagnostic::LimitFound { limit: limit.clone() }, run)));
    }
    all.extend(part.late.first().map(|run| (Diagnostic::LateUnderLoad, run)));
    if let Some(run) = part.repeated.first() {
        all.push((Diagnostic::RepeatedAfterStall { runs: part.repeated.runs }, run));
    }
    // If no run has a verdict, the logged error is the likely cause, so it is not reported as a warning that the user could allow.
    if let Some(run) = part.logged_errors.first()
        && part.tally.runs() > part.tally.unknown
    {
        let first = run.logged_error.clone().unwrap_or_default();
        all.push((Diagnostic::LoggedErrors { runs: part.logged_errors.runs, first }, run));
    }
    all
}

/// Whether a diagnostic is about the breadth of a search. It does not apply to the replay of a failure, whose one scenario has
/// already shown the bug.
fn needs_campaign(diagnostic: &Diagnostic) -> bool {
    matches!(
        diagnostic,
        Diagnostic::FewSuccesses { .. }
            | Diagnostic::FaultNeverInjected { .. }
            | Diagnostic::AcceptedNotSeen { .. }
            | Diagnostic::Masked { .. }
            | Diagnostic::TestsMasked
            | Diagnostic::NeverJoined { .. }
            | Diagnostic::NeverResponded { .. }
    )
}

/// Diagnostics about tests that never passed or failed, and about assertions that had to hold once and never did.
fn of_cases(start: &CampaignStart, runs: &Runs) -> Vec<Diagnostic> {
    let mut all = Vec::new();
    let missed = runs.cases.assertions().into_iter().filter(|it| it.is_missed());
    let messages: Vec<_> = missed.map(|it| it.assertion.message.clone()).collect();
    if !messages.is_empty() {
        all.push(Diagnostic::AssertionsMissed { messages });
    }
    let unfinished = runs.cases.tests().into_iter().filter(|it| it.passed + it.failed == 0);
    let names: Vec<_> = unfinished.map(|it| it.name.clone()).collect();
    if !names.is_empty() {
        all.push(
            match start.workloads.iter().any(|workload| workload.test || workload.has_scenario) {
                true => Diagnostic::TestsSkipped { tests: names },
                false => Diagnostic::CommandsUnfinished { commands: names },
            },
        );
    }
    all
}

/// A diagnostic about tests that failed in every deterministic run, and so are not flaky. A replay repeats one run, which cannot show that.
fn always_failing(start: &CampaignStart, runs: &Runs) -> Option<Diagnostic> {
    let is_exact_test = WorldKind::named(&start.world) == WorldKind::Exact
        && start.workloads.iter().all(|it| it.test);
    if !is_exact_test
        || start.repeats().is_some()
        || runs.tally.valid > 0
        || runs.tally.invalid == 0
    {
        return None;
    }
    let all = runs.cases.tests();
    let tests: Vec<_> =
        all.iter().filter(|it| it.failed == runs.tally.invalid).map(|it| it.name.clone()).collect();
    (!tests.is_empty() || all.iter().all(|it| it.failed == 0))
        .then_some(Diagnostic::AlwaysFails { tests })
}

fn has_failed_setup(part: &Part) -> bool {
    part.tally.runs() == part.tally.unknown
        && part
            .in_any_run
            .iter()
            .any(|diagnostic| matches!(diagnostic, Diagnostic::SetupFailed { .. }))
}

/// A diagnostic about responses that no rule of the workload explains. There is none if the cluster did not recover, since its
/// errors are then expected.
fn unexplained(part: &Part) -> Option<Diagnostic> {
    if part.suspicions.keys().any(|failure| failure.id.property() == Property::RECOVERY.name()) {
        return None;
    }
    let (commonest, _) = part.unexplained.iter().max_by_key(|(_, count)| **count)?;
    let operations = part.unexplained.values().sum();
    Some(Diagnostic::UnexplainedResponses { operations, commonest: commonest.clone() })
}

/// A diagnostic for each accepted finding that did not occur. Empty after a new failure, which can hide an accepted finding.
fn accepted_not_seen(workload: &WorkloadStart, part: &Part) -> Vec<Diagnostic> {
    if part.tally.status() == Status::Invalid {
        return Vec::new();
    }
    let has_occurred =
        |id: &Id| part.suspicions.keys().any(|it| id.covers(&it.id) || it.id.may_be(id));
    let unseen = workload.accepted.keys().filter(|id| !has_occurred(id));
    unseen.map(|id| Diagnostic::AcceptedNotSeen { id: id.to_string() }).collect()
}

fn of_totals(workload: &WorkloadStart, part: &Part, runs: &Runs) -> Vec<Diagnostic> {
    if part.tally.runs() == 0 {
        return vec![Diagnostic::NoRun];
    }
    let mut all = Vec::new();
    let OperationCounts { ok, fail, info } = part.ordinary_operations;
    if ok < fail + info && !workload.test {
        if part.tally.operations.ok == 0 {
            all.push(Diagnostic::NoSuccess);
        } else if part.tally.status() != Status::Invalid && !workload.has_only_steps {
            all.push(Diagnostic::FewSuccesses { percent: (ok * 100 / (ok + fail + info)).max(1) });
        }
    }
    if part.excused_losses > 0 {
        all.push(Diagnostic::LossesExcused { messages: part.excused_losses });
    }
    if let Some(excused) = part.weaker_promise {
        all.extend(excused.diagnostics(part.tally.status() == Status::Invalid));
    }
    all.extend(unexplained(part));
    if workload.clientless
        && part.tally.valid > 0
        && runs.cases.assertions().iter().all(|it| it.held == 0)
    {
        all.push(Diagnostic::NoClients);
    }
    all.extend(accepted_not_seen(workload, part));
    all.extend(part.accepted.iter().filter_map(|(id, covered)| of_acceptance(id, covered)));
    if part.tally.valid + part.tally.accepted == 0 || part.tally.status() == Status::Invalid {
        return all;
    }
    match of_faults(workload, part) {
        Some(diagnostic) => all.push(diagnostic),
        None => {
            for (kind, count) in &part.injections {
                // A fault may seldom be due: most runs use generated scripts, which omit event-triggered faults.
                let had_its_chance = count.due >= MISSES / 2 || part.tally.runs() >= MISSES;
                let has_failed = count.failed > 0;
                if count.injected == 0 && (had_its_chance || has_failed) {
                    let (kind, attempts) = (kind.clone(), count.due);
                    all.push(Diagnostic::FaultNeverInjected { kind, attempts, has_failed });
                }
            }
            all.extend(
                workload.possible_gaps.iter().filter(|it| part.reactions.leave(it)).cloned(),
            );
        }
    }
    if part.stopped_early == part.tally.valid + part.tally.accepted {
        all.push(Diagnostic::TestsMasked);
    }
    all.extend(not_checked(workload, part));
    if part.properties.is_empty() {
        all.push(Diagnostic::NoChecks);
    }
    for &property in &workload.requested {
        // A requested property has no totals if every run's variant of the workload skips that property.
        if part.properties.get(&property).is_some_and(|it| it.vacuous == it.runs && it.masked == 0)
        {
            all.push(Diagnostic::NothingToCheck { property });
        }
    }
    for (&property, verdicts) in &part.properties {
        if property.has(Trait::NeedsOutcomes) {
            all.extend(of_unknown_outcomes(property, verdicts));
        }
        if verdicts.masked > 0 && verdicts.examined == 0 {
            all.push(Diagnostic::Masked { property });
        }
    }
    all
}

fn of_unknown_outcomes(property: Property, verdicts: &Verdicts) -> Option<Diagnostic> {
    let (skipped, runs) = (verdicts.vacuous, verdicts.runs);
    if skipped == runs && verdicts.masked == 0 {
        return Some(Diagnostic::OutcomesUnknown { property });
    }
    (skipped > verdicts.masked).then_some(Diagnostic::PartlyChecked { property, skipped, runs })
}

fn not_checked(workload: &WorkloadStart, part: &Part) -> Option<Diagnostic> {
    let mut items = workload.unchecked.clone();
    if workload.requested.contains(&Property::ASSERTIONS)
        && !part.properties.contains_key(&Property::ASSERTIONS)
    {
        items.push("`assertions`, because no program has any".to_owned());
    }
    (!items.is_empty()).then_some(Diagnostic::NotChecked { items })
}

/// Joins the diagnostics that differ only in the nodes that they name.
fn merged(diagnostics: &BTreeSet<Diagnostic>) -> Vec<Diagnostic> {
    use Diagnostic::{NeverJoined, NeverResponded};
    let mut all = Vec::new();
    for next in diagnostics.iter().cloned() {
        match (all.last_mut(), next) {
            (Some(NeverJoined { nodes }), NeverJoined { nodes: more })
            | (Some(NeverResponded { nodes }), NeverResponded { nodes: more }) => {
                nodes.extend(more);
            }
            (_, next) => all.push(next),
        }
    }
    all
}

/// A diagnostic if one id in the workload's `accept` matches several different failures. Accepting a test may include
/// its subtests, but accepting one crash must not hide a different crash.
fn of_acceptance(id: &Id, covered: &Covered) -> Option<Diagnostic> {
    let narrower: Vec<_> = covered.narrower.iter().map(Id::to_string).collect();
    if narrower.len() > 1 && id.property() == Property::NO_CRASH.name() {
        Some(Diagnostic::AcceptedIdAmbiguous { id: id.to_string(), narrower })
    } else if !narrower.is_empty() && id.property() != Property::RECOVERY.name() {
        Some(Diagnostic::AcceptedIdWide { id: id.to_string(), narrower })
    } else {
        let sites = Vec::from_iter(covered.sites.iter().cloned());
        (sites.len() > 1).then_some(Diagnostic::AcceptedCrashVaries { id: id.to_string(), sites })
    }
}

/// A diagnostic if no fault was injected, none took effect, or the system noticed none.
fn of_faults(workload: &WorkloadStart, part: &Part) -> Option<Diagnostic> {
    if !part.has_injected {
        if let Some(first) = part.not_injected.first().and_then(|run| run.not_injected.clone()) {
            return Some(Diagnostic::NoFaultInjected { first });
        } else if part.attempted >= MISSES {
            return Some(Diagnostic::NoVictim { attempted: part.attempted });
        }
    }
    if part.tally.faults.effective == 0 && !workload.faults.is_empty() {
        // A single run, as with `--seed`, may by chance have no effective fault, so that is only a warning.
        let is_excused = !workload.needs_effect
            || part.tally.runs() == 1
            || workload.allowed_warnings.contains(Diagnostic::NoEffect.code().name);
        return Some(if is_excused { Diagnostic::NoEffect } else { Diagnostic::FaultsUntested });
    }
    (part.noticed == Some(false) && part.tally.accepted == 0).then_some(Diagnostic::FaultsUnnoticed)
}

#[cfg(test)]
mod tests {
    use super::Diagnostic;
    use crate::record::{CampaignKind, VerificationStart};
    use crate::report::sample;

    #[test]
    fn excuses_are_summed_and_one_valid_run_makes_up_for_missing_evidence() {
        let mut end = sample::campaign();
        sample::edit(&mut end, |runs| {
            for run in runs.iter_mut() {
                run.excused_losses = Some(2);
                run.diagnostics = [Diagnostic::NothingRead, Diagnostic::NothingLogged].into();
            }
            runs[1].diagnostics.remove(&Diagnostic::NothingLogged);
        });
        let all: Vec<_> = end.diagnostics().into_iter().map(|it| it.diagnostic).collect();
        assert_eq!(all, [Diagnostic::NothingRead, Diagnostic::LossesExcused { messages: 16 }]);
    }

    #[test]
    fn an_acceptance_must_leave_no_test_and_no_other_crash_unexamined() {
        for (stopped_early, covered, expected) in [
            ([true, false], ["", ""], None),
            ([false; 2], ["a.py:1", "a.py:2"], Some("accepted-crash-varies")),
            ([true, true], ["", ""], Some("tests-masked")),
            ([false; 2], ["no-crash/locked", "no-crash/locked"], Some("accepted-id-wide")),
            ([false; 2], ["no-crash/locked", "no-crash/corrupt"], Some("accepted-id-ambiguous")),
        ] {
            let mut end = sample::campaign();
            let example = end.findings()[0].example.clone();
            let accepted = |index: usize| {
                let mut run = example.clone();
                (run.seed, run.stopped_early, run.failures) =
                    (index as u64, stopped_early[index], example.failures.clone());
                let failure = &mut run.failures[0];
                (failure.id, failure.is_accepted) = ("no-crash/wide".parse().unwrap(), true);
                match covered[index].contains('/') {
                    true => failure.narrower = covered[index].parse().ok(),
                    false => failure.site = Some(covered[index].to_owned()),
                }
                run
            };
            sample::edit(&mut end, |runs| *runs = vec![accepted(0), accepted(1)]);
            let codes: Vec<_> =
                end.diagnostics().iter().map(|reported| reported.diagnostic.code().name).collect();
            assert_eq!(codes, Vec::from_iter(expected));
        }
    }

    #[test]
    fn a_verification_needs_no_reaction_to_its_faults() {
        let mut end = sample::campaign();
        let finding = end.findings()[0].saved();
        sample::edit(&mut end, |runs| {
            runs.truncate(1);
            runs[0].noticed = Some(false);
        });
        assert_eq!(end.diagnostics()[0].diagnostic, Diagnostic::FaultsUnnoticed);
        end.start.kind = CampaignKind::Verification(Box::new(VerificationStart {
            finding,
            failure: None,
            changes: Vec::new(),
            trials: 0,
            recipe: None,
            command: None,
        }));
        assert_eq!(end.diagnostics(), []);
    }
}
