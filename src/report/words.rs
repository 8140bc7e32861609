//! Phrases about campaigns.

use crate::record::{
    CampaignEnd, CampaignKind, Control, Finding, Rate, Recurrence, Regression, Reported, RunRecord,
    ShrunkRun, State, Tally, Tried, VerificationStart,
};
use chaos::check::control::Cause;
use chaos::diagnostic::Severity;
pub(crate) use chaos::explanation::words::{at, count, fault, grouped, note, role, span, status};
use chaos::finding::Responder;
use chaos::shrink::have_same_words;
use chaos::text;
use chaos::vocabulary::Vocabulary;
use chaos::world::WorldKind;
use chaos_node::Options;

pub(crate) const PROVISIONAL: &str =
    "provisional: it may name faults that the failure does not need";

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

/// The mean and the standard deviation, if there is one.
pub(crate) fn run_time(tally: &Tally) -> String {
    if tally.runs() < 2 {
        return span(tally.mean);
    }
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
    let several = end.start.workloads.len() > 1;
    let name = match &tried.regression.finding {
        Some(finding) if several => format!("{} {}", text::one_line(workload), finding.id),
        Some(finding) => finding.id.to_string(),
        None => run(workload, *seed, several),
    };
    match commit {
        Some(commit) => format!("{name} (found in {})", text::one_line(commit)),
        None => name,
    }
}

/// What a known failure was, or what its neighbours did.
pub(super) fn saved(Tried { regression, .. }: &Tried, end: &CampaignEnd) -> String {
    match end.verification(regression) {
        Some(verification) if verification.is_fixed() || verification.now.failed > 0 => {
            verification.to_string()
        }
        Some(verification) => format!("{verification}. {}", text::one_line(&verification.scope())),
        None => text::one_line(
            regression.finding.as_ref().map_or(&regression.violation, |it| &it.title),
        )
        .into_owned(),
    }
}

pub(super) fn title(finding: &Finding<'_>) -> String {
    text::one_line(&finding.title.to_string()).into_owned()
}

/// `3 of 20 runs`, among those of its workload.
pub(super) fn share(finding: &Finding<'_>, end: &CampaignEnd) -> String {
    let all = end.runs.part(&finding.workload.name).map_or(0, |part| part.tally.runs());
    format!("{} of {}", finding.runs, count(all, "run"))
}

pub(super) fn state(state: State<'_>) -> &'static str {
    match state {
        State::New => "new",
        State::Accepted(_) => "accepted",
        State::Expected => "expected",
    }
}

/// Like [`state`], but with a state a finding that is not accepted may also be open or back.
pub(super) fn life(finding: &Finding<'_>, end: &CampaignEnd) -> String {
    end.life(finding).map_or_else(|| state(finding.state).to_owned(), super::night::life)
}

pub(super) fn consequences(finding: &Finding<'_>) -> Option<String> {
    let names: Vec<_> = finding.consequences.iter().map(|it| it.name()).collect();
    (!names.is_empty()).then(|| format!("later violations in such runs: {}", names.join(", ")))
}

pub(super) const VARIANTS: &str = "probably the same bug; `accept` needs each id";

/// What a verification has found to be different.
pub(super) fn changes(start: &VerificationStart) -> String {
    match &start.changes[..] {
        [] => "No file or setting has changed since the failure.".to_owned(),
        all => format!("Since the failure, {}.", text::one_line(&text::listed(all))),
    }
}

/// The result of shrinking a failure.
pub(crate) fn shrunk(shrunk: &ShrunkRun) -> String {
    let replays = |of| count(of, "replay");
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
        true if shrunk.exact.is_some() && shrunk.size.is_readable() => "counterexample",
        true => "no smaller counterexample was found in time",
        false if shrunk.unfinished => "smallest counterexample so far",
        false => "minimal counterexample",
    };
    let case = match (shrunk.is_test, shrunk.unfinished) {
        (true, true) if shrunk.cause.is_empty() => {
            format!("there was no time to find its cause{reproduces}")
        }
        (true, true) => format!("the search for single events is unfinished{reproduces}"),
        (true, false) => format!("the minimized run{reproduces}"),
        (false, _) if !shrunk.steps.is_empty() => {
            format!(
                "counterexample: {}{place}{reproduces}",
                count(shrunk.size.steps as u64, "step")
            )
        }
        (false, _) => format!("{case}: {}{place}{reproduces}", shrunk.size),
    };
    match shrunk.replays {
        None => case,
        Some(Rate { of: 0, .. }) if shrunk.is_from_elsewhere() => case,
        Some(Rate { failed, of }) if shrunk.is_from_elsewhere() => {
            format!("{case}; on real processes it reproduced in {failed} of {}", replays(of))
        }
        Some(Rate { failed: 0, of: 0 }) => "there was no time to repeat it".to_owned(),
        Some(Rate { failed: 0, of }) => format!(
            "it did not reproduce in {}, so either the program has changed, or the failure depends on rare timing, \
             which `chaos run --exact` reproduces",
            replays(of),
        ),
        Some(Rate { failed, of }) => {
            format!("{case}; it reproduced in {failed} of {}", replays(of))
        }
    }
}

/// How a counterexample fails differently from the run that it came from.
pub(super) fn drift(finding: &Finding<'_>) -> Option<String> {
    let (shrunk, original) = (finding.shrunk?, &finding.failure.summary);
    // A finding has only the name of its test, which may fail in several ways.
    if shrunk.is_test && !have_same_words(finding.summary(), original) {
        return Some(format!("before shrinking, {}", text::one_line(original)));
    }
    if let Some(responders) = shrunk.responders {
        let [before, now] = responders.map(|responder| match responder {
            Responder::Leader => "the newest leader",
            Responder::DeposedLeader => "a deposed leader",
        });
        return Some(format!(
            "the wrong result came from {before} in the run, but from {now} in the counterexample. \
             These may be two bugs, so repeat the campaign after your fix"
        ));
    }
    let symptom = text::one_line(shrunk.other_symptom.as_ref()?).to_lowercase();
    Some(format!(
        "the counterexample has another symptom than its run: {symptom}. That is usually the same bug"
    ))
}

/// How often a counterexample fails under other schedules, and what follows for its verification.
pub(super) fn reliability(shrunk: &ShrunkRun) -> Option<String> {
    let Rate { failed, of } = shrunk.rejected_rate.or(shrunk.rate)?;
    let fallback =
        if shrunk.rejected_rate.is_some() { ", so `--verify` uses a larger plan" } else { "" };
    (!shrunk.is_test)
        .then(|| format!("it fails in {failed} of {}{fallback}", count(of, "other schedule")))
}

/// What a failed control means.
pub(super) fn control(control: &Control) -> String {
    if let cause @ (Cause::Exhausted | Cause::Hangs) = &control.diagnosis.cause {
        return format!("One client without faults violates it too: {cause}.");
    }
    format!(
        "One client without faults violates it too, so the workload probably misdescribes the server. Likely cause: {}.",
        control.diagnosis.cause
    )
}

/// A diagnostic with its fix, and its workload if there are several.
pub(super) fn diagnostic(reported: &Reported<'_>, end: &CampaignEnd) -> String {
    let text = match reported.workload {
        Some(name) if end.start.workloads.len() > 1 => {
            format!("{name}: {}", reported.diagnostic.with_fix())
        }
        _ => reported.diagnostic.with_fix(),
    };
    text::one_line(&text).into_owned()
}

/// `warning[fault-left-out]`
pub(super) fn label(reported: &Reported<'_>) -> String {
    let code = reported.diagnostic.code();
    let severity = match (code.severity, reported.severity) {
        (Severity::Warning, Severity::Unknown) => "denied warning",
        (Severity::Warning, Severity::Note) if !reported.diagnostic.is_unreached() => {
            "allowed warning"
        }
        (_, severity) => severity.name(),
    };
    format!("{severity}[{}]", code.name)
}

/// The word for people. [`status`] is that of JSON and of CSS classes.
pub fn verdict(of: chaos::check::Status) -> &'static str {
    if of == chaos::check::Status::Invalid { "violated" } else { status(of) }
}

/// The command that continues an interrupted campaign or verification.
pub fn resume(end: &CampaignEnd) -> Option<String> {
    let command = match &end.start.kind {
        CampaignKind::Search { recipe: Some(_), .. } => "chaos run",
        CampaignKind::Verification(verification) => verification.command.as_ref()?,
        CampaignKind::Search { recipe: None, .. } | CampaignKind::Replay { .. } => return None,
    };
    let folder = crate::shell::quoted(&end.start.out.to_string_lossy());
    end.interrupted.then(|| format!("{command} --resume {folder}"))
}

/// The words that all systems of a campaign share.
pub(super) fn vocabulary(end: &CampaignEnd) -> Vocabulary {
    let workloads = end.start.workloads.iter();
    let mut all =
        Vec::from_iter(workloads.map(|own| Vocabulary::of(&own.target, &Options::default())));
    all.dedup();
    if let [only] = all[..] { only } else { Vocabulary::default() }
}
