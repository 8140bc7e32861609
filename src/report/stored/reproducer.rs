//! `finding.json` in the folder of a counterexample: what `chaos replay --verify` needs.

use super::folder::read_without_messages;
use crate::record::SavedFinding;
use crate::report::file::{self, FolderError, json, read_json};
use chaos::experiment::Witness;
use chaos::finding::Case;
use chaos::plan::Plan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

const FILE: &str = "finding.json";

/// A finding, and the plan whose neighbours were measured.
#[derive(Serialize, Deserialize)]
pub(crate) struct Reproducer {
    pub(crate) finding: SavedFinding,
    pub(crate) plan: Plan,
}

impl Reproducer {
    pub(crate) fn write(&self, folder: &Path) -> io::Result<()> {
        let path = folder.join(FILE);
        Ok(file::write(&path, |out| json(out, self)).map_err(file::refused(&path))?)
    }

    /// The counterexamples of a run that have the file.
    pub(crate) fn folders(run: &Path) -> BTreeSet<PathBuf> {
        let all = fs::read_dir(run).into_iter().flatten().flatten().map(|it| it.path());
        all.filter(|it| it.join(FILE).exists()).collect()
    }

    /// Without the file it is the run's first failure, which was not measured. None if the run did not fail.
    pub(crate) fn read(folder: &Path) -> Result<Option<Reproducer>, FolderError> {
        let run = read_without_messages(folder)?;
        let run = Case::new(run.plan, run.execution, run.outcomes, &BTreeSet::new());
        let mut saved: Reproducer = match run.failures.first() {
            _ if folder.join(FILE).exists() => read_json(&folder.join(FILE))?,
            Some(first) => Reproducer {
                finding: SavedFinding::of(first, None, BTreeSet::new()),
                plan: run.plan.clone(),
            },
            None => return Ok(None),
        };
        // Older releases stored none.
        if saved.finding.witnesses.is_empty() {
            let witnesses = Witness::of(&run, &saved.finding.signature());
            saved.finding.witnesses = match saved.plan.fingerprint() == run.plan.fingerprint() {
                true => witnesses,
                false => witnesses.into_iter().map(Witness::on_any_key).collect(),
            };
        }
        Ok(Some(saved))
    }
}
