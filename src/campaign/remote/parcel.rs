//! Files on their way between this machine and a pod: a compressed tar archive on a pipe.

use crate::campaign::store::folders::inside;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use std::fs::{self, File, OpenOptions, Permissions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};
use tar::{Archive, Builder, EntryType, Header};

/// The most bytes that one parcel may unpack to.
const MOST: u64 = 16 << 30;

pub(super) struct Parcel<W: Write>(Builder<GzEncoder<W>>);

impl<W: Write> Parcel<W> {
    pub(super) fn new(to: W) -> Parcel<W> {
        let mut archive = Builder::new(GzEncoder::new(to, Compression::fast()));
        archive.follow_symlinks(false);
        Parcel(archive)
    }

    pub(super) fn file(&mut self, name: impl AsRef<Path>, content: &[u8]) -> io::Result<()> {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        self.0.append_data(&mut header, name, content)
    }

    /// Adds a file with its permissions and its time.
    pub(super) fn copy(&mut self, name: &Path, mut file: &File) -> io::Result<()> {
        let (metadata, mut header) = (file.metadata()?, Header::new_gnu());
        header.set_metadata(&metadata);
        file.rewind()?;
        // Its size may change meanwhile.
        self.0.append_data(&mut header, name, file.chain(io::repeat(0)).take(metadata.len()))
    }

    pub(super) fn copy_if_present(&mut self, name: &Path, path: &Path) -> io::Result<()> {
        match File::open(path).and_then(|file| self.copy(name, &file)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                Err(io::Error::other(format!("cannot send `{}`: {error}", path.display())))
            }
            _ => Ok(()),
        }
    }

    /// Adds all files below `from`.
    pub(super) fn folder(&mut self, name: &Path, from: &Path) -> io::Result<()> {
        self.0.append_dir_all(name, from)
    }

    pub(super) fn close(self) -> io::Result<()> {
        self.0.into_inner()?.finish()?.flush()
    }
}

/// Writes the files of a parcel into a folder. One of them may continue a file that is there already, and each other one
/// arrives whole or not at all.
pub(super) fn unpack(parcel: impl Read, folder: &Path, continued: Option<&str>) -> io::Result<()> {
    let mut archive = Archive::new(GzDecoder::new(parcel).take(MOST));
    for file in archive.entries()? {
        let mut file = file?;
        let path = file.path()?.into_owned();
        // Anything could have sent it.
        if file.header().entry_type() != EntryType::Regular || !inside(&path) {
            continue;
        }
        let place = folder.join(&path);
        place.parent().map_or(Ok(()), fs::create_dir_all)?;
        if continued.is_some_and(|name| path == Path::new(name)) {
            io::copy(&mut file, &mut OpenOptions::new().create(true).append(true).open(place)?)?;
            continue;
        }
        let mode = Permissions::from_mode(file.header().mode()? & 0o755 | 0o600);
        let mut new = tempfile::Builder::new().permissions(mode).tempfile_in(folder)?;
        if io::copy(&mut file, &mut new)? < file.size() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if let Ok(seconds @ 1..) = file.header().mtime()
            && let Some(time) = UNIX_EPOCH.checked_add(Duration::from_secs(seconds))
        {
            new.as_file().set_modified(time)?;
        }
        new.persist(place)?;
    }
    // The checksum comes last.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
}

#[cfg(test)]
mod tests {
    use super::{Parcel, unpack};
    use std::fs;
    use std::path::Path;

    #[test]
    fn a_parcel_brings_files_and_continues_one() {
        let (from, to) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        fs::create_dir_all(from.path().join("run/deep")).unwrap();
        fs::write(from.path().join("run/deep/a"), "one").unwrap();
        std::os::unix::fs::symlink("/etc/passwd", from.path().join("run/link")).unwrap();
        for line in ["1\n", "2\n"] {
            let mut bytes = Vec::new();
            let mut parcel = Parcel::new(&mut bytes);
            parcel.folder(Path::new("run"), &from.path().join("run")).unwrap();
            parcel.file("lines", line.as_bytes()).unwrap();
            parcel.close().unwrap();
            unpack(&bytes[..], to.path(), Some("lines")).unwrap();
            assert!(unpack(&bytes[..bytes.len() / 2], to.path(), None).is_err());
        }
        let read = |name: &str| fs::read_to_string(to.path().join(name)).ok();
        assert_eq!(read("run/deep/a").as_deref(), Some("one"));
        assert_eq!(read("lines").as_deref(), Some("1\n2\n"));
        assert_eq!(read("run/link"), None);
    }
}
