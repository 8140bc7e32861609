//! Reading and writing the files of a folder.
//!
//! Anyone may have put a folder together: a file in it can be a FIFO, which blocks, or a link to
//! `/dev/zero`, which never ends. Only regular files of bounded size are read.

use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fs::{self, File, OpenOptions};
use std::io::{self, BufWriter, Read, Take, Write};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use tempfile::{NamedTempFile, TempPath};

/// The largest JSON document that is read, in bytes.
pub(crate) const MOST_JSON: u64 = 256 << 20;
/// The largest file of JSON lines that is read, in bytes.
pub(super) const MOST_LINES: u64 = 4 << 30;
/// The mode of a new file, before the umask.
pub(super) const SHARED: u32 = 0o666;

#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error("{}: {reason}", .path.display())]
    Io { path: PathBuf, reason: io::Error },
    #[error("{}, line {line}: {reason}", .path.display())]
    Malformed { path: PathBuf, line: usize, reason: serde_json::Error },
    #[error("{0}. Without that file, the story is inferred from the messages")]
    Steps(Box<FolderError>),
    #[error("{0}. The state is damaged: restore that file, or delete it to start a new state")]
    State(Box<FolderError>),
    #[error("{}: has version {found}, but this chaos reads version {known}", .path.display())]
    Version { path: PathBuf, found: u32, known: u32 },
    #[error("{}, line {line}: expected a known failure: {reason}", .path.display())]
    NoRegression { path: PathBuf, line: usize, reason: serde_json::Error },
    #[error("{}: chaos {chaos} began this campaign, but this machine has chaos {}", .path.display(), env!("CARGO_PKG_VERSION"))]
    Elsewhere { path: PathBuf, chaos: String },
    #[error("{}: this campaign is still running", .path.display())]
    Running { path: PathBuf },
    #[error(
        "{}: has only {found} of the campaign's {stated} {noun}{}. Restore the file, or run a new campaign",
        .path.display(),
        .line.map_or_default(|line| format!(", and line {line} is damaged"))
    )]
    RunsLost { path: PathBuf, line: Option<usize>, found: u64, stated: u64, noun: &'static str },
    #[error(
        "{}: line {line} is damaged, and its run may have been violated. Restore the file, or run a new campaign",
        .path.display()
    )]
    RunDamaged { path: PathBuf, line: usize },
}

impl FolderError {
    /// The file that an I/O error names.
    pub(crate) fn file_of(error: &io::Error) -> Option<&Path> {
        match error.get_ref()?.downcast_ref()? {
            FolderError::Io { path, .. } => Some(path),
            _ => None,
        }
    }
}

/// Keeps the kind, such as that of a full disk.
impl From<FolderError> for io::Error {
    fn from(error: FolderError) -> io::Error {
        let kind = match &error {
            FolderError::Io { reason, .. } => reason.kind(),
            _ => io::ErrorKind::InvalidData,
        };
        io::Error::new(kind, error)
    }
}

/// Names the file in an I/O error.
pub(super) fn refused(path: &Path) -> impl Fn(io::Error) -> FolderError {
    |reason| FolderError::Io { path: path.into(), reason }
}

/// The part of a stored file that every version of its format has.
#[derive(serde::Deserialize)]
pub(super) struct Versioned {
    pub(super) version: u32,
}

pub(super) fn known_version(path: &Path, found: u32, known: u32) -> Result<(), FolderError> {
    match found == known {
        true => Ok(()),
        false => Err(FolderError::Version { path: path.into(), found, known }),
    }
}

/// Opens a regular file of at most `most` bytes for reading.
pub(super) fn open(path: &Path, most: u64) -> io::Result<Take<File>> {
    Ok(regular(path, OpenOptions::new().read(true), most)?.take(most))
}

/// Opens a journal for reading only.
pub(super) fn read_journal(path: &Path) -> io::Result<File> {
    regular(path, OpenOptions::new().read(true), u64::MAX)
}

/// Opens a journal for reading and writing.
pub(super) fn open_journal(path: &Path) -> io::Result<File> {
    // It is read line by line.
    regular(path, OpenOptions::new().read(true).write(true), u64::MAX)
}

/// The content of a regular file of at most `most` bytes.
pub(crate) fn read(path: &Path, most: u64) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    open(path, most)?.read_to_end(&mut content)?;
    Ok(content)
}

fn regular(path: &Path, options: &mut OpenOptions, most: u64) -> io::Result<File> {
    // Opening a FIFO would wait for its other end.
    let file = options.custom_flags(libc::O_NONBLOCK | libc::O_NOCTTY).open(path)?;
    let metadata = file.metadata()?;
    let refused = |reason: String| Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    match (metadata.is_file(), metadata.len() <= most) {
        (true, true) => Ok(file),
        (false, _) => refused("expected a regular file".to_owned()),
        (true, false) => refused(format!("larger than {} MiB", most >> 20)),
    }
}

/// Writes a file beside its place and then renames it, so that it is never incomplete and an older one
/// stays if the disk is full.
pub(crate) fn write(
    path: &Path,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    // With a fixed name, `--resume` overwrites what a killed tester left.
    let part = path.with_added_extension("part");
    replace(
        path,
        NamedTempFile::from_parts(File::create(&part)?, TempPath::try_from_path(part)?),
        content,
    )
}

/// Like [`write()`], but a power cut leaves the old content or the new one too.
pub(crate) fn write_durably(
    path: &Path,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let part = path.with_added_extension("part");
    write(path, |out| {
        content(out)?;
        out.flush()?;
        File::open(&part)?.sync_all()
    })
}

fn replace(
    path: &Path,
    partial: NamedTempFile,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    fill(partial.as_file(), content)?;
    Ok(partial.persist(path).map(drop)?)
}

fn fill(file: &File, content: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    let mut out = BufWriter::new(file);
    content(&mut out).and_then(|()| out.flush())
}

/// Writes to a path that the user named: through a link, and into a pipe or a device. A regular file is replaced
/// as by [`write()`], and gets this mode.
pub(crate) fn write_output(
    path: &Path,
    mode: u32,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let path = followed(path)?;
    if path.symlink_metadata().is_ok_and(|it| !it.is_file()) {
        return fill(&OpenOptions::new().append(true).open(path)?, content);
    }
    let partial = tempfile::Builder::new()
        .permissions(PermissionsExt::from_mode(mode))
        .tempfile_in(path.with_file_name(""))?;
    replace(&path, partial, content)
}

/// Where links lead, even if no file is there. A link in `/proc`, such as that behind `/dev/stdout`, names an open file
/// and not a path, so it stays.
fn followed(path: &Path) -> io::Result<PathBuf> {
    const MOST_LINKS: usize = 40;
    let mut path = std::path::absolute(path)?;
    for _ in 0..MOST_LINKS {
        let directory = path.with_file_name("").canonicalize()?;
        match fs::read_link(&path) {
            Ok(target) if !directory.starts_with("/proc") => path = directory.join(target),
            _ => return Ok(path),
        }
    }
    Err(io::Error::from_raw_os_error(libc::ELOOP))
}

pub(crate) fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T, FolderError> {
    let text = read(path, MOST_JSON).map_err(refused(path))?;
    serde_json::from_slice(&text).map_err(|reason| {
        let (path, line) = (path.into(), reason.line());
        FolderError::Malformed { path, line, reason }
    })
}

pub(crate) fn json(out: &mut dyn Write, value: &impl Serialize) -> io::Result<()> {
    serde_json::to_writer_pretty(&mut *out, value)?;
    out.write_all(b"\n")
}

pub(super) fn json_lines(out: &mut dyn Write, values: &[impl Serialize]) -> io::Result<()> {
    // serde writes each token by itself, which is slow through a trait object.
    let mut line = Vec::new();
    for value in values {
        line.clear();
        serde_json::to_writer(&mut line, value)?;
        line.push(b'\n');
        out.write_all(&line)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::{open_journal, read, write};
    use std::fs;
    use std::io;
    use std::os::unix::fs::symlink;

    #[test]
    fn a_failed_write_keeps_the_old_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("a.json");
        write(&path, |out| out.write_all(b"old")).unwrap();
        let full = write(&path, |out| {
            out.write_all(b"ne")?;
            Err(io::Error::from(io::ErrorKind::StorageFull))
        });
        assert_eq!(full.unwrap_err().kind(), io::ErrorKind::StorageFull);
        assert_eq!(fs::read(&path).unwrap(), b"old");
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }

    #[test]
    fn only_regular_files_of_bounded_size_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let (fifo, endless) = (folder.path().join("fifo"), folder.path().join("endless"));
        nix::unistd::mkfifo(&fifo, nix::sys::stat::Mode::S_IRWXU).unwrap();
        symlink("/dev/zero", &endless).unwrap();
        for path in [&fifo, &endless, &folder.path().to_owned()] {
            let error = read(path, 1 << 20).unwrap_err().to_string();
            assert_eq!(error, "expected a regular file", "{}", path.display());
        }
        assert!(open_journal(&fifo).is_err() && open_journal(&endless).is_err());
        let small = folder.path().join("small");
        fs::write(&small, "content").unwrap();
        assert_eq!(read(&small, 7).unwrap(), b"content");
        assert_eq!(read(&small, 6).unwrap_err().to_string(), "larger than 0 MiB");
    }
}
