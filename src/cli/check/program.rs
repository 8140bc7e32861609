//! Checks a history against a model that is a program of the user's.

use super::{Answer, Options, Promise, budget, headed, unknown, valid, violated};
use crate::cli::exit::{Blame, ExitCode, Failure};
use anyhow::anyhow;
use chaos::check::ModelProgram;
use chaos_checker::{History, Verdict};
use std::path::Path;
use std::time::Instant;

pub(super) fn check(
    path: &Path,
    history: &History,
    options: &Options,
    start: Instant,
) -> Result<Answer, Failure> {
    if options.promises != [Promise::Linearizable] || options.initial.is_some() {
        let error = anyhow!(
            "--model: a program has its own initial state, and only linearizability is checked against it"
        );
        return Err(error).usage();
    }
    let expired = || start.elapsed() > options.limit;
    let budget = budget(&expired);
    let checked = ModelProgram::start(&options.model_name).and_then(|program| {
        let verdict = program.check(history, &budget)?;
        if let (Some(drawing), Verdict::Invalid(violation)) = (&options.drawing, &verdict) {
            drawing
                .add_violation(violation, program.retell(history, violation.key.as_ref(), &budget));
        }
        Ok(verdict)
    });
    let answer = match checked {
        Ok(Verdict::Valid(_)) => valid(),
        Ok(Verdict::Invalid(why)) => violated(&why),
        Ok(Verdict::Unknown(why)) => unknown(&why),
        Err(why) => unknown(&chaos::text::one_line(&why)),
    };
    let said = match answer.0 {
        ExitCode::Valid => "linearizable",
        ExitCode::Violation => "NOT linearizable",
        _ => "unknown",
    };
    Ok(headed(path, said, &options.model_name, start, answer))
}
