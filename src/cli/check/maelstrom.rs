//! Checks histories of Maelstrom's workloads that have a guarantee of their own.

use super::{Answer, Options, answer, budget, headed};
use crate::cli::exit::{Blame, ExitCode, Failure};
use anyhow::{Context, anyhow};
use chaos_checker::maelstrom::Workload;
use chaos_checker::{Format, History, Kind};
use std::path::Path;
use std::time::Instant;

/// The workload of a history, unless the command line asks for a level of the same object.
pub(super) fn detect(format: Format, history: &History, options: &Options) -> Option<Workload> {
    let detected = Workload::detect(format, history);
    detected.filter(|workload| !options.names_levels || object(*workload).is_none())
}

/// The sequential model with the same operations.
fn object(workload: Workload) -> Option<Kind> {
    match workload {
        Workload::GSet => Some(Kind::Set),
        Workload::GCounter | Workload::PnCounter => Some(Kind::Counter),
        _ => None,
    }
}

pub(super) fn check(
    path: &Path,
    workload: Workload,
    history: &History,
    options: &Options,
    start: Instant,
) -> Result<Answer, Failure> {
    let (place, guarantee) = (path.display(), workload.guarantee());
    if options.names_levels || options.initial.is_some() {
        let flag = if options.names_levels { "--consistency" } else { "--initial" };
        let error =
            anyhow!("{place}: `{workload}` has a fixed guarantee: {guarantee}. Remove `{flag}`");
        return Err(error).usage();
    }
    let expired = || start.elapsed() > options.limit;
    let finding = workload.check(history, &budget(&expired));
    let (code, mut why) = answer(&finding.with_context(|| place.to_string()).usage()?);
    let level = match workload {
        Workload::Echo | Workload::Kafka => "valid",
        _ => "eventually consistent",
    };
    let said = match code {
        ExitCode::Valid => level.to_owned(),
        ExitCode::Violation => format!("NOT {level}"),
        _ => format!("unknown whether {level}"),
    };
    why += &format!("  guarantee: {guarantee}\n");
    why.extend(workload.remark(history).map(|remark| format!("  note: {remark}\n")));
    if let Some(kind) = object(workload).filter(|_| code != ExitCode::Violation) {
        why += &format!(
            "  note: earlier reads may be stale. `--model {kind}` checks linearizability\n"
        );
    }
    Ok(headed(path, &said, workload.name(), start, (code, why)))
}
