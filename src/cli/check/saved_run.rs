//! Checks the history of a saved run by the properties of its plan. Only the run knows what its system promises, and
//! which reads are final.

use super::transactions::Subject;
use super::{Answer, Options, budget, by_model, headed, note, unknown, valid, violated};
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::report::folder::{SavedRun, read_without_messages};
use crate::report::stored::is_run;
use chaos::check::PropertyExt;
use chaos::check::{Outcome, Status, Verdict};
use chaos::diagnostic::Diagnostic;
use chaos::plan::{NO_MODEL, Plan, Property, is_model_program};
use std::path::Path;
use std::time::Instant;

/// The directory of a run, if the path is that or its history.
pub(super) fn folder(path: &Path) -> Option<&Path> {
    let folder = if path.ends_with("history.jsonl") { path.parent()? } else { path };
    is_run(folder).then_some(folder)
}

pub(super) fn check(
    path: &Path,
    folder: &Path,
    options: &Options,
    start: Instant,
) -> Result<Vec<Answer>, Failure> {
    let saved = read_without_messages(folder).usage()?;
    let plan = &saved.plan;
    let mut checks = plan.oracle.checks.clone();
    checks.retain(|property| reads_history(*property));
    let mut answers = Vec::new();
    if checks.is_empty() {
        answers = without_promise(path, plan, options, start)?;
    } else if is_model_program(&plan.oracle.model) {
        // This refuses to run the program.
        return by_model(path, Some(plan), options, start);
    } else if checks.contains(&Property::LINEARIZABLE)
        && plan.oracle.refusals.is_empty()
        && plan.oracle.allowed_loss.is_none()
    {
        // The checker itself adds its remarks, but knows neither refusals nor crashes.
        checks.retain(|property| *property != Property::LINEARIZABLE);
        answers = by_model(path, Some(plan), options, start)?;
    }
    if !checks.is_empty() {
        let expired = || start.elapsed() > options.limit;
        let plan = plan.clone().with_checks(checks);
        let outcomes = chaos::check::check(&plan, &saved.execution, &budget(&expired));
        answers.extend(outcomes.iter().map(|outcome| answer(path, &plan, outcome, start)));
        if Subject::planned(&plan).is_some() && plan.load.read == "get" {
            answers.push(note(&"the results of `get` are not checked"));
        }
    }
    let has_violation = answers.iter().any(|(code, _)| *code == ExitCode::Violation);
    answers.extend(left_out(path, &saved, has_violation));
    Ok(answers)
}

/// Another model may pass a history that has violated the run's own, but not one that no longer shows that violation.
pub(super) fn lost_violation(folder: &Path, options: &Options) -> Result<Option<Answer>, Failure> {
    let saved = read_without_messages(folder).usage()?;
    if is_model_program(&saved.plan.oracle.model) {
        return Ok(None);
    }
    let violated = saved.outcomes.iter().filter_map(Outcome::violation);
    let checks = violated.map(|violation| violation.property).filter(|own| reads_history(*own));
    let (plan, start) = (saved.plan.with_checks(checks.collect()), Instant::now());
    let expired = || start.elapsed() > options.limit;
    let outcomes = chaos::check::check(&plan, &saved.execution, &budget(&expired));
    let lost = outcomes.iter().find(|outcome| matches!(outcome.verdict, Verdict::Valid));
    Ok(lost.map(|outcome| unconfirmed(folder, outcome.property)))
}

fn unconfirmed(path: &Path, property: Property) -> Answer {
    let why = match reads_history(property) {
        true => "but its files do not show that: they are damaged, or the check has changed",
        false => "which only `chaos replay` checks",
    };
    let text = format!("{}: unknown: the run violated `{property}`, {why}\n", path.display());
    (ExitCode::Unknown, text)
}

/// Names the properties that need more than the history. The programs of invariants are not executed, because the folder
/// may come from elsewhere. A violation of the run that no check has confirmed leaves the result unknown.
fn left_out(path: &Path, saved: &SavedRun, has_violation: bool) -> Vec<Answer> {
    let (mut answers, mut names) = (Vec::new(), Vec::new());
    for Outcome { property, verdict, .. } in &saved.outcomes {
        let is_violated = matches!(verdict, Verdict::Invalid(_));
        if is_violated && !has_violation {
            answers.push(unconfirmed(path, *property));
        } else if !reads_history(*property) {
            names.push(format!(
                "`{property}`{}",
                if is_violated { " (violated in the run)" } else { "" }
            ));
        }
    }
    if !names.is_empty() {
        answers.push(note(&format!("only `chaos replay` checks {}", names.join(", "))));
    }
    let diagnostics =
        chaos::check::diagnostics(&saved.plan, &saved.execution, Status::of(&saved.outcomes), &[]);
    answers.extend(diagnostics.get(&Diagnostic::ReleaseIgnored).map(note));
    answers
}

fn reads_history(property: Property) -> bool {
    property.reads_history()
        || property.name() == "record-append"
        || chaos_transactions::PROPERTIES.iter().any(|known| known.name == property.name())
}

/// A history that fits its model is valid. One that does not breaks no promise of its run.
fn without_promise(
    path: &Path,
    plan: &Plan,
    options: &Options,
    start: Instant,
) -> Result<Vec<Answer>, Failure> {
    if plan.oracle.model != NO_MODEL || Subject::planned(plan).is_some() {
        let answers = by_model(path, Some(plan), options, start)?;
        if answers.iter().all(|(code, _)| *code != ExitCode::Violation) {
            return Ok(answers);
        }
    }
    let why = "the run has no check of its history alone: choose one with --model";
    Ok(vec![(ExitCode::Unknown, format!("{}: unknown: {why}\n", path.display()))])
}

fn answer(path: &Path, plan: &Plan, outcome: &Outcome, start: Instant) -> Answer {
    let property = outcome.property;
    let (said, answer) = match &outcome.verdict {
        Verdict::Valid => (property.to_string(), valid()),
        Verdict::Unknown(why) => (format!("unknown whether {property}"), unknown(why)),
        Verdict::Invalid(violation) => {
            let mut lines = vec![violation.summary.clone()];
            lines.extend(violation.facts.iter().map(|fact| format!("  {}", fact.text)));
            lines.extend(violation.story.iter().cloned());
            (format!("NOT {property}"), violated(&(lines.join("\n") + "\n")))
        }
    };
    let model = match Subject::planned(plan) {
        Some(subject) => subject.to_string(),
        None if plan.oracle.model == NO_MODEL => "as in the run".to_owned(),
        None => plan.oracle.model.clone(),
    };
    headed(path, &said, &model, start, answer)
}
