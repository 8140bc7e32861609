//! Follows the files in a node's output directory.

use super::record::Record;
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fs::{self, DirBuilder, File, Permissions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Bytes of all files. They are in memory.
const MOST_BYTES: u64 = 256 << 20;

pub(crate) struct Inbox {
    directory: PathBuf,
    cursors: BTreeMap<OsString, Cursor>,
}

/// How much of a file was read.
#[derive(Default)]
struct Cursor {
    /// The file's size and modification time then.
    version: (u64, i64, i64),
    offset: u64,
    /// The line before the offset. If it changes, the file was written anew.
    last: Vec<u8>,
}

impl Inbox {
    /// Creates the directory, for all users.
    pub(crate) fn create(directory: PathBuf) -> io::Result<Inbox> {
        DirBuilder::new().create(&directory)?;
        fs::set_permissions(&directory, Permissions::from_mode(0o777))?;
        Ok(Inbox { directory, cursors: BTreeMap::new() })
    }

    /// Adds the new records. One may come again if its file was rewritten.
    ///
    /// # Errors
    /// If an assertion may have been lost. The others are still read.
    pub(crate) fn take(&mut self, records: &mut Vec<Record>) -> Result<(), String> {
        let entries = fs::read_dir(&self.directory).map_err(|error| error.to_string())?;
        let files: BTreeMap<_, _> =
            entries.flatten().map(|it| (it.file_name(), it.metadata())).collect();
        let (mut result, mut total) = (Ok(()), 0);
        for (name, metadata) in files {
            let is_json =
                Path::new(&name).extension().is_some_and(|it| it == "jsonl" || it == "json");
            let Some(metadata) = metadata.ok().filter(|it| it.is_file() && is_json) else {
                continue;
            };
            total += metadata.len();
            if total > MOST_BYTES {
                return Err(format!("they exceed {} MiB", MOST_BYTES >> 20));
            }
            let (path, cursor) =
                (self.directory.join(&name), self.cursors.entry(name).or_default());
            let version = (metadata.len(), metadata.mtime(), metadata.mtime_nsec());
            if std::mem::replace(&mut cursor.version, version) != version {
                result = result.and(cursor.read(&path, records));
            }
        }
        result
    }

    /// Reads no more of a file whose writer has exited.
    pub(crate) fn remove(&mut self, writer: &str) {
        let name = OsString::from(format!("{writer}.jsonl"));
        if self.cursors.remove(&name).is_some() {
            let _ = fs::remove_file(self.directory.join(name));
        }
    }
}

impl Cursor {
    fn read(&mut self, path: &Path, records: &mut Vec<Record>) -> Result<(), String> {
        let bytes = match self.rest(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            bytes => bytes.map_err(|error| error.to_string())?,
        };
        let (mut last, mut result) = (None, Ok(()));
        for line in bytes.split_inclusive(|byte| *byte == b'\n') {
            if !line.ends_with(b"\n") {
                // Its writer may not have finished, or may never add the line break.
                records.extend(Record::parse(line).ok());
                break;
            }
            result = result.and(Record::parse(line).map(|record| records.push(record)));
            (self.offset, last) = (self.offset + line.len() as u64, Some(line));
        }
        last.into_iter().for_each(|line| line.clone_into(&mut self.last));
        result
    }

    fn rest(&mut self, path: &Path) -> io::Result<Vec<u8>> {
        // A container may have replaced it.
        let mut file = File::options()
            .read(true)
            .custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK)
            .open(path)?;
        let mut before = vec![0; self.last.len()];
        if file.read_exact_at(&mut before, self.offset - self.last.len() as u64).is_err()
            || before != self.last
        {
            (self.offset, self.last) = (0, Vec::new());
        }
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(self.offset))?;
        file.take(MOST_BYTES).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::{Inbox, Record, fs};

    #[test]
    fn appended_and_rewritten_files_are_followed() {
        const SETUP: &str = r#"{"antithesis_setup":{"status":"complete"}}"#;
        let root = tempfile::tempdir().unwrap();
        let mut inbox = Inbox::create(root.path().join("sdk")).unwrap();
        let mut after = |text: &str| {
            fs::write(root.path().join("sdk/sdk.json"), text).unwrap();
            let mut records = Vec::new();
            let is_whole = inbox.take(&mut records).is_ok();
            (records.iter().map(|it| *it == Record::SetupComplete).collect::<Vec<_>>(), is_whole)
        };
        assert_eq!(after("{}\n{\"antithesis_assert"), (vec![false], true));
        assert_eq!(after(&format!("{{}}\n{SETUP}\n")), (vec![true], true));
        assert_eq!(after(&format!("{SETUP}\n{{}}\n{{}}\n")), (vec![true, false, false], true));
        assert_eq!(after(SETUP), (vec![true], true));
        assert_eq!(after(&format!("{{\"antithesis_assert\": 1}}\n{SETUP}\n")), (vec![true], false));
    }
}
