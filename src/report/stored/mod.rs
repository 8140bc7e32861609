//! The files that chaos stores and reads again, also those of earlier releases.
//!
//! The functions here recognize the folders of runs and campaigns, also after they have lost a file. Many commands accept
//! other folders too, and must refuse a damaged run or campaign: if they took it for another folder, they would forget the failure.

pub mod folder;
pub(super) mod journal;
pub(super) mod regressions;
pub(crate) mod reproducer;
pub(crate) mod state;

use crate::report::file::FolderError;
use folder::{SavedRun, read_without_messages};
use std::path::Path;

/// Whether a folder has two of the files of a run. One of these names alone may be a file of the user's.
pub(crate) fn is_run(folder: &Path) -> bool {
    let files = ["plan.json", "verdict.json", "trace.jsonl"];
    files.iter().filter(|file| folder.join(file).exists()).count() > 1
}

pub(crate) fn is_campaign(folder: &Path) -> bool {
    let has = |file: &str| folder.join(file).exists();
    has("campaign.json") || (has("runs.jsonl") && has("index.html"))
}

/// None if it is not the folder of a run.
pub(crate) fn run_in(folder: &Path) -> Result<Option<SavedRun>, FolderError> {
    is_run(folder).then(|| read_without_messages(folder)).transpose()
}

/// Whether a saved exact run lists all programs that ran. Earlier releases listed only those that chaos itself started, and
/// stored no environment.
#[cfg(backend)]
pub(crate) fn lists_all_programs(run: &Path) -> bool {
    folder::read_environment(run).is_some()
}
