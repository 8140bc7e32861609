//! Reads the files that the submitting machine stores for its jobs.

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
