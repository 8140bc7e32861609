//! What a run in real time has written to its private view of the working directory.

use super::capture::redaction::hide_known;
use crate::diagnostic::Diagnostic;
use chaos_text::secrets::hidden;
use std::collections::{BTreeMap, BTreeSet};

/// The directory in a run's folder that has these files.
pub const FOLDER: &str = "written";

/// Shorter sequences of bytes also recur by chance.
const SHORTEST_OLD: usize = 8;

/// By the path from the working directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Written(pub BTreeMap<String, Change>);

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    Content(Content),
    /// A file of this size with data of the user's that cannot be separated from what the run wrote: it was renamed, or is
    /// too large to compare.
    Withheld(u64),
    /// A file of this size, for which the run had no room.
    TooLarge(u64),
    Removed,
    /// A directory with no new file in it. It may be one of the user's that was renamed.
    Directory,
    /// A symbolic link, a socket or a FIFO.
    Special,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Content {
    pub bytes: Vec<u8>,
    /// What the file had before the run, until [`Written::without`] has removed that from `bytes`.
    pub old: Vec<u8>,
    /// Whether other users could not read the file, before or after the run.
    pub is_private: bool,
}

impl Content {
    /// Overwrites each sequence of [`SHORTEST_OLD`] bytes that the file had before, wherever it is now.
    fn hide_old(&mut self) {
        let old = std::mem::take(&mut self.old);
        let length = SHORTEST_OLD.min(old.len());
        let known: BTreeSet<&[u8]> = old.windows(length).collect();
        let windows = self.bytes.windows(length).enumerate();
        let found: Vec<_> =
            windows.filter(|(_, bytes)| known.contains(bytes)).map(|(at, _)| at).collect();
        for at in found {
            self.bytes[at..at + length].fill(b'*');
        }
    }
}

impl Written {
    /// Overwrites the old content of changed files and these secrets with `*`, so that offsets in the files stay.
    #[must_use]
    pub fn without(self, secrets: &[String]) -> Written {
        let mut files = BTreeMap::new();
        for (path, mut change) in self.0 {
            if let Change::Content(content) = &mut change {
                // A secret that is partly overwritten would not be recognized.
                hide_known(&mut content.bytes, secrets);
                if !content.old.is_empty() {
                    hide_known(&mut content.old, secrets);
                    content.hide_old();
                }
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

#[cfg(test)]
mod tests {
    use super::{Change, Content, Written};

    fn kept(old: &str, new: &str) -> String {
        let content = Content { bytes: new.into(), old: old.into(), is_private: false };
        let written = Written([("file".to_owned(), Change::Content(content))].into()).without(&[]);
        let Change::Content(Content { bytes, old, .. }) = &written.0["file"] else { panic!() };
        assert_eq!(old, b"");
        String::from_utf8(bytes.clone()).unwrap()
    }

    #[test]
    fn a_changed_file_keeps_only_what_the_run_wrote() {
        assert_eq!(kept("", "new"), "new");
        assert_eq!(kept("pin=1234\n", "pin=1234\nran\n"), "*********ran\n");
        assert_eq!(kept("1234", "ran 1234"), "ran ****");
        assert_eq!(
            kept(r#"{"key":"abcdefgh","n":1}"#, r#"{"n":2,"key":"abcdefgh"}"#),
            r#"{"n":2,****************}"#
        );
    }
}
