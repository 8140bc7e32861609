//! `regressions.jsonl`: a line for each known failure, in a stable order, so that it can be committed
//! beside the workloads and merged like any text.

use crate::record::Regression;
use crate::report::file::{self, FolderError};
use std::io;
use std::path::Path;

pub const REGRESSIONS: &str = "regressions.jsonl";

/// Some hundreds of stored plans.
const LARGEST: u64 = 64 << 20;

/// Reads the known failures; none if there is no file.
///
/// # Errors
/// If the file cannot be read or is malformed.
pub fn read(path: &Path) -> Result<Vec<Regression>, FolderError> {
    let refused = &file::refused(path);
    let text = match file::read(path, LARGEST) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        text => String::from_utf8(text.map_err(refused)?),
    };
    let text = text.map_err(|_| refused(io::Error::from(io::ErrorKind::InvalidData)))?;
    let lines = text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty());
    let parsed = lines.map(|(at, line)| {
        let malformed =
            |reason| FolderError::NoRegression { path: path.to_owned(), line: at + 1, reason };
        serde_json::from_str(line).map_err(malformed)
    });
    parsed.collect()
}

/// # Errors
/// If the file cannot be written; the old one stays.
pub fn write(path: &Path, all: &[Regression]) -> io::Result<()> {
    let written = file::write_output(path, file::SHARED, |out| file::json_lines(out, all));
    Ok(written.map_err(file::refused(path))?)
}

#[cfg(test)]
mod tests {
    use super::{FolderError, read, write};
    use crate::report::sample;
    use chaos::world::WorldKind;
    use std::fs;

    #[test]
    fn known_failures_are_read_back_and_a_missing_file_is_empty() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("regressions.jsonl");
        assert_eq!(read(&path).unwrap(), []);
        let all = sample::campaign().regressions(WorldKind::Sim, Some("forget-vote"), None);
        write(&path, &all).unwrap();
        assert_eq!(read(&path).unwrap(), all);
        assert_eq!(fs::read_to_string(&path).unwrap().lines().count(), all.len());
    }

    #[test]
    fn a_malformed_line_is_reported_with_its_number() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("regressions.jsonl");
        for line in ["<<<<<<< HEAD", "{}", "[]", "{\"workload\":\"w\",\"seed\":-1}"] {
            fs::write(&path, format!("\n{line}\n")).unwrap();
            let error = read(&path).unwrap_err();
            assert!(error.to_string().contains("regressions.jsonl, line 2: expected"), "{error}");
        }
        fs::write(&path, [0xff, 0xfe]).unwrap();
        assert!(matches!(read(&path), Err(FolderError::Io { .. })));
    }
}
