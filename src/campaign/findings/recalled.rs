//! A resumed campaign keeps the counterexamples that it has finished.

use crate::campaign::config::replay_command::ReplayCommand;
use crate::campaign::config::spec::Spec;
use crate::campaign::store::folders;
use crate::campaign::store::results::Results;
use crate::record::{Cause, Remark};
use crate::report::Journal;
use chaos::diagnostic::Diagnostic;

pub fn recall_shrunk(journal: Journal, spec: &Spec, results: &mut Results) {
    let Journal { shrunk, causes, remarks, ended, .. } = journal;
    for mut run in shrunk {
        let Some(folder) = run.folder.as_deref().filter(|folder| folders::inside(folder)) else {
            continue;
        };
        let folder = spec.start.out.join(folder);
        // An interruption may have stopped the shrinking, or the measurement that follows it.
        let is_complete = ended || (!run.unfinished && run.rate.is_some());
        let is_own = |cause: &&Cause| {
            (&cause.workload, cause.seed, Some(&cause.suspected))
                == (&run.workload, run.seed, run.suspected.as_ref())
        };
        if let Some(cause) = causes.iter().find(is_own)
            && is_complete
            && folder.join("plan.json").is_file()
        {
            run.replay = ReplayCommand::of_folder(&folder, &spec.options.world).to_string();
            results.examined(cause.clone());
            results.shrunk(run, None);
        }
    }
    for Remark { workload, diagnostic } in remarks {
        let still_holds = match &diagnostic {
            Diagnostic::Unfinished { seed, .. } => {
                let mut kept = results.so_far().shrunk.iter();
                kept.any(|run| (&run.workload, run.seed) == (&workload, *seed))
            }
            Diagnostic::TrialFailed { .. } => true,
            _ => false,
        };
        if still_holds {
            results.remark(&workload, diagnostic);
        }
    }
}
