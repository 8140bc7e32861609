//! Reads the files that the submitting machine stores for its jobs, and the logs of those jobs.

use super::inputs::{INPUTS, Inputs};
use std::path::Path;
use std::{fs, io};

impl Inputs {
    /// The campaigns of earlier releases lack the file, so their jobs compare nothing.
    pub(in crate::campaign) fn read(campaign: &Path) -> io::Result<Inputs> {
        match fs::read(campaign.join(INPUTS)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Inputs::default()),
            bytes => Ok(serde_json::from_slice(&bytes?)?),
        }
    }
}

/// The end of a job's output for the user: from its last error on, or else its last line.
pub(super) fn last_words(log: &str) -> String {
    let mut lines: Vec<&str> =
        log.lines().filter(|line| !line.trim().is_empty()).rev().take(8).collect();
    lines.truncate(lines.iter().position(|line| line.starts_with("error: ")).unwrap_or(0) + 1);
    lines.reverse();
    if lines.is_empty() {
        return "it printed nothing".to_owned();
    }
    lines.join("\n").trim_start_matches("error: ").to_owned()
}

/// Why the chaos of an image does not know an errand. The protocol of pods is frozen from 8fa84cdb on.
pub(super) const UNKNOWN_ERRAND: &str = "its image has an older chaos: build the image again";
