//! How the program ends.

use crate::campaign::Finished;
use crate::output::print_error;
use crate::record::Status;
use std::io;
use std::process;

pub(super) use crate::campaign::{Blame, Failure};

/// The exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitCode {
    /// 0: all runs are valid.
    Valid,
    /// 1: a property was violated.
    Violation,
    /// 2: a check gave up, a run was inconclusive, or something has no evidence.
    Unknown,
    /// 3: the failure of a saved run did not come back.
    Missed,
    /// 64: a mistake on the command line, in a workload or in a history.
    Usage,
    /// 69: the machine lacks something, or results could not be saved.
    Unavailable,
    /// 70: a bug in chaos.
    Bug,
    /// 130: interrupted; what was found is reported.
    Interrupted,
}

impl ExitCode {
    /// The exit code of a campaign. A violation outranks everything else, because it is proven.
    pub(super) fn of(finished: &Finished) -> ExitCode {
        let saved = report_unsaved(finished);
        match finished.end.status() {
            Status::Invalid => ExitCode::Violation,
            _ if !saved => ExitCode::Unavailable,
            _ if finished.end.interrupted => ExitCode::Interrupted,
            Status::Unknown => ExitCode::Unknown,
            Status::Valid if finished.end.missed().is_some() => ExitCode::Missed,
            Status::Valid => ExitCode::Valid,
        }
    }
}

/// Says in one sentence why results could not be saved. Returns whether all were saved.
fn report_unsaved(finished: &Finished) -> bool {
    // Only a terminal that was closed gives a broken pipe.
    let closed = |error: &&io::Error| error.kind() == io::ErrorKind::BrokenPipe;
    let mut unsaved = finished.unsaved.iter().filter(|error| !closed(error));
    let Some(first) = unsaved.next() else { return true };
    let out = &finished.end.start.out;
    print_error(&match out.try_exists() {
        Ok(false) => format!(
            "error: the results could not be saved: {} was deleted during the campaign",
            out.display()
        ),
        _ => format!("error: {} results could not be saved: {first}", 1 + unsaved.count()),
    });
    false
}

impl From<&Failure> for ExitCode {
    fn from(failure: &Failure) -> ExitCode {
        match failure {
            Failure::Usage(_) => ExitCode::Usage,
            Failure::Unavailable(_) => ExitCode::Unavailable,
        }
    }
}

impl ExitCode {
    pub(super) fn number(self) -> u8 {
        match self {
            ExitCode::Valid => 0,
            ExitCode::Violation => 1,
            ExitCode::Unknown => 2,
            ExitCode::Missed => 3,
            ExitCode::Usage => 64,
            ExitCode::Unavailable => 69,
            ExitCode::Bug => 70,
            ExitCode::Interrupted => 130,
        }
    }
}

impl From<ExitCode> for process::ExitCode {
    fn from(code: ExitCode) -> process::ExitCode {
        process::ExitCode::from(code.number())
    }
}
