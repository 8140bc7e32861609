//! Recognizes the folders of runs and campaigns, also after they have lost a file.
//!
//! Many commands accept other folders too. Such a command must refuse a damaged run or campaign: if it took that for
//! another folder, it would forget the failure.

use super::file::FolderError;
use super::folder::{SavedRun, read_without_messages};
use std::path::Path;

/// One of these names alone may be a file of the user's.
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
