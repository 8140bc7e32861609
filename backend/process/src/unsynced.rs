//! What a power cut did to each file.
//!
//! The device knows which sectors are not durable. They are read before the cut and after the next mount, and compared.
//! So the result is what the node finds, whatever the page cache, the journal and the write cache did. Changed sectors
//! in consecutive pages form one range, which may consist of several writes.

use crate::volumes::OVERLAY_WORK;
use chaos_backend_sys::disk::UnsyncedPage;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::DirEntryExt;
use std::path::{Path, PathBuf};

const SECTOR: u64 = 512;
const PAGE: u64 = 4096;
/// The ranges of a file that are listed.
const MOST_RANGES: usize = 4;

/// Paths below a directory, with their inodes.
pub(crate) type Names = BTreeMap<PathBuf, u64>;

/// The files of a node as it saw them last.
#[derive(Debug, Default)]
pub(crate) struct Before {
    names: Names,
    /// With the length of each file.
    ranges: BTreeMap<PathBuf, (Vec<Range>, u64)>,
}

/// Consecutive pages with unsynced data.
#[derive(Debug)]
struct Range {
    start: u64,
    bytes: Vec<u8>,
    /// The offsets of its unsynced sectors in `bytes`.
    sectors: Vec<usize>,
}

/// What happened to one file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Damage {
    pub(crate) path: PathBuf,
    /// Such as `bytes 0-511 lost`.
    pub(crate) what: String,
}

pub(crate) fn names(root: &Path) -> io::Result<Names> {
    let (mut folders, mut names) = (vec![PathBuf::new()], Names::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(root.join(&folder))? {
            let entry = entry?;
            let name = folder.join(entry.file_name());
            if !entry.file_type()?.is_dir() {
                names.insert(name, entry.ino());
            } else if entry.file_name() != OVERLAY_WORK {
                folders.push(name);
            }
        }
    }
    Ok(names)
}

/// The files that have some of these pages.
pub(crate) fn by_file<'a>(
    names: &'a Names,
    pages: &[UnsyncedPage],
) -> impl Iterator<Item = (&'a PathBuf, Vec<UnsyncedPage>)> {
    let mut by_inode: BTreeMap<u64, Vec<UnsyncedPage>> = BTreeMap::new();
    for page in pages {
        by_inode.entry(page.inode).or_default().push(*page);
    }
    names.iter().filter_map(move |(name, inode)| Some((name, by_inode.remove(inode)?)))
}

impl Before {
    /// The pages of each file are in order.
    pub(crate) fn read(root: &Path, names: Names, pages: &[UnsyncedPage]) -> io::Result<Before> {
        let mut ranges = BTreeMap::new();
        for (name, pages) in by_file(&names, pages) {
            let file = File::open(root.join(name))?;
            let runs = pages.chunk_by(|one, next| one.index + 1 == next.index);
            let mut own =
                runs.map(|run| Range::read(&file, run)).collect::<io::Result<Vec<_>>>()?;
            own.retain(|range| !range.sectors.is_empty());
            if !own.is_empty() {
                ranges.insert(name.clone(), (own, file.metadata()?.len()));
            }
        }
        Ok(Before { names, ranges })
    }

    /// The files that had unsynced data or whose names have changed, in the order of their paths.
    pub(crate) fn compare(&self, root: &Path) -> io::Result<Vec<Damage>> {
        let (after, mut damage) = (names(root)?, BTreeMap::new());
        for (name, inode) in &self.names {
            let what = match (after.get(name), self.ranges.get(name)) {
                (None, _) => "its name is lost".to_owned(),
                (Some(other), _) if other != inode => {
                    "the file that it replaced is back".to_owned()
                }
                (_, Some((ranges, length))) => {
                    describe(&File::open(root.join(name))?, ranges, *length)?
                }
                (_, None) => continue,
            };
            damage.insert(name, what);
        }
        let back = after.keys().filter(|name| !self.names.contains_key(*name));
        damage.extend(back.map(|name| (name, "it was removed or renamed, and is back".to_owned())));
        Ok(damage.into_iter().map(|(path, what)| Damage { path: path.clone(), what }).collect())
    }
}

fn describe(file: &File, ranges: &[Range], length: u64) -> io::Result<String> {
    let compare =
        |range: &Range| Ok(range.compare(&read(file, range.start, range.bytes.len() as u64)?));
    let mut all = ranges.iter().map(compare).collect::<io::Result<Vec<_>>>()?;
    // What was kept is the first to be left out.
    all.sort_by_key(|(is_kept, _)| *is_kept);
    let mut words: Vec<String> =
        all.drain(..all.len().min(MOST_RANGES)).map(|(_, text)| text).collect();
    let damaged = all.iter().filter(|(is_kept, _)| !is_kept).count();
    words.extend(
        (!all.is_empty()).then(|| format!("{damaged} of {} more ranges lost or torn", all.len())),
    );
    if file.metadata()?.len() > length {
        words.push(format!("and its truncation to {length} bytes is lost"));
    }
    Ok(format!("bytes {}", words.join(", ")))
}

fn read(mut file: &File, start: u64, length: u64) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::with_capacity(length as usize);
    file.seek(SeekFrom::Start(start))?;
    file.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}

impl Range {
    fn read(file: &File, pages: &[UnsyncedPage]) -> io::Result<Range> {
        let start = pages[0].index * PAGE;
        let bytes = read(file, start, pages.len() as u64 * PAGE)?;
        let is_unsynced =
            |at: &usize| pages[at / PAGE as usize].sectors >> (*at as u64 % PAGE / SECTOR) & 1 == 1;
        let sectors = (0..bytes.len()).step_by(SECTOR as usize).filter(is_unsynced).collect();
        Ok(Range { start, bytes, sectors })
    }

    /// Whether all of it was kept, and its fate in words.
    fn compare(&self, after: &[u8]) -> (bool, String) {
        let span = |sector: usize| sector..self.bytes.len().min(sector + SECTOR as usize);
        let differs = |at: &usize| after.get(*at) != Some(&self.bytes[*at]);
        let lost: Vec<usize> =
            self.sectors.iter().copied().filter(|it| span(*it).any(|at| differs(&at))).collect();
        let text = |first: usize, last: usize| {
            format!("{}-{}", self.start + first as u64, self.start + last as u64)
        };
        let whole = text(self.sectors[0], span(self.sectors[self.sectors.len() - 1]).end - 1);
        let first = lost.first().and_then(|sector| span(*sector).find(differs));
        let last = lost.last().and_then(|sector| span(*sector).rfind(differs));
        let Some((first, last)) = first.zip(last) else { return (true, format!("{whole} kept")) };
        let (count, all) = (lost.len(), self.sectors.len());
        match count == all {
            true => (false, format!("{} lost", text(first, last))),
            false => (
                false,
                format!("{whole} torn ({count} of {all} sectors lost, in {})", text(first, last)),
            ),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Before, UnsyncedPage, names};
    use std::fs;

    #[test]
    fn ranges_are_kept_lost_or_torn_and_names_change() {
        let folder = tempfile::tempdir().unwrap();
        let (root, path) = (folder.path(), |name| folder.path().join(name));
        for (name, length) in
            [("kept", 100), ("log", 700), ("torn", 8192), ("new", 1), ("synced", 1)]
        {
            fs::write(path(name), vec![1; length]).unwrap();
        }
        let names = names(root).unwrap();
        let page = |name: &str, index, sectors| UnsyncedPage {
            inode: names[std::path::Path::new(name)],
            index,
            sectors,
        };
        let pages =
            [page("kept", 0, 0xff), page("log", 0, 2), page("torn", 0, 0x80), page("torn", 1, 3)];
        let before = Before::read(root, names.clone(), &pages).unwrap();
        fs::write(path("log"), [1; 600]).unwrap();
        fs::write(path("torn"), [[1; 4096], [0; 4096]].concat()).unwrap();
        fs::rename(path("new"), path("old")).unwrap();
        let damage = before.compare(root).unwrap();
        let lines: Vec<String> =
            damage.iter().map(|it| format!("{}: {}", it.path.display(), it.what)).collect();
        let expected = [
            "kept: bytes 0-99 kept",
            "log: bytes 600-699 lost",
            "new: its name is lost",
            "old: it was removed or renamed, and is back",
            "torn: bytes 3584-5119 torn (2 of 3 sectors lost, in 4096-5119)",
        ];
        assert_eq!(lines, expected);
    }
}
