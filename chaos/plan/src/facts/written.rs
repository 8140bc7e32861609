//! What a run in real time has written to its private view of the working directory.

use super::capture::redaction::hide_known;
use crate::diagnostic::Diagnostic;
use chaos_text::secrets::hidden;
use std::collections::BTreeMap;

/// The directory in a run's folder that has these files.
pub const FOLDER: &str = "written";

/// By the path from the working directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Written(pub BTreeMap<String, Change>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Content(Vec<u8>),
    /// A file of this size, for which the run had no room.
    TooLarge(u64),
    Removed,
    /// A directory with no new file in it. It may be one of the user's that was renamed.
    Directory,
    /// A symbolic link, a socket or a FIFO.
    Special,
}

impl Written {
    /// Overwrites these secrets with `*`, so that offsets in the files stay.
    #[must_use]
    pub fn without(self, secrets: &[String]) -> Written {
        let mut files = BTreeMap::new();
        for (path, mut change) in self.0 {
            if let Change::Content(bytes) = &mut change {
                hide_known(bytes, secrets);
            }
            files.insert(hidden(&path, secrets), change);
        }
        Written(files)
    }

    /// It names one file, so that runs with random names of files mostly give the same diagnostic.
    pub fn diagnostic(&self) -> Option<Diagnostic> {
        let path = self.0.keys().min_by_key(|path| path.len())?;
        Some(Diagnostic::FilesWritten { path: path.clone() })
    }
}
