//! Saves a run's trials (extra executions) in its folder: `trials.jsonl` lists all, and `trials/` has those that failed in another way.

use super::run_record::Store;
use crate::record::RunRecord;
use chaos::experiment::Logged;
use chaos::finding::Case;
use chaos::shrink::Trials;
use serde::Serialize;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

const LIST: &str = "trials.jsonl";

#[derive(Serialize)]
struct Line {
    #[serde(flatten)]
    trial: Logged,
    /// The folder of this extra execution, relative to the folder of its run. None if the execution was not saved.
    #[serde(skip_serializing_if = "Option::is_none")]
    folder: Option<PathBuf>,
}

impl Store<'_> {
    /// Logs extra executions in the folder of their run, if it has one. Returns the records of the executions that were saved in full.
    pub fn save_trials(
        &self,
        run: &RunRecord,
        trials: Vec<Logged>,
        Trials { world, stop, .. }: Trials<'_>,
    ) -> io::Result<Vec<RunRecord>> {
        let (Some(parent), false) = (&run.folder, trials.is_empty()) else { return Ok(Vec::new()) };
        let path = self.spec.start.out.join(parent).join(LIST);
        let mut file = File::options().create(true).append(true).open(&path)?;
        let earlier = fs::read_to_string(&path)?.lines().count();
        let (mut lines, mut saved) = (Vec::new(), Vec::new());
        for (number, mut trial) in (earlier + 1..).zip(trials) {
            let mut folder = None;
            if let Some(case) = trial.case.take() {
                let Case { plan, execution, outcomes, failures } = *case;
                let own = parent.join(folder.insert(Path::new("trials").join(number.to_string())));
                let execution = world.record_unless(&plan, execution, stop);
                match self.save(&plan, &execution, outcomes, Some(own)) {
                    (record, None) => saved.push(RunRecord { failures, ..record }),
                    (_, Some(error)) => return Err(error),
                }
            }
            serde_json::to_writer(&mut lines, &Line { trial, folder })?;
            lines.push(b'\n');
        }
        file.write_all(&lines)?;
        Ok(saved)
    }
}
