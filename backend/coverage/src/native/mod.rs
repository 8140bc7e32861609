//! Finds the blocks of an x86-64 program or library, by DWARF or by the table that every Go program has.

mod blocks;
mod dwarf;
mod go;

use crate::Selection;
use crate::unit::{Source, Unit};
use object::{Architecture, Object, ReadCache};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::ops::Range;
use std::path::{Component, Path, PathBuf};

/// The first instruction of a block.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Site {
    /// In the file.
    pub offset: u64,
    pub byte: u8,
}

/// A function with some of the user's lines.
struct Function {
    name: String,
    addresses: Range<u64>,
    /// Those lines, in the order of their addresses.
    rows: Vec<(Range<u64>, (usize, u32))>,
}

/// Numbers the user's source files.
#[derive(Default)]
struct Sources {
    own: Vec<Source>,
    indexes: BTreeMap<String, Option<usize>>,
}

impl Sources {
    fn index(&mut self, path: &str, is_own: impl FnOnce(&str) -> bool) -> Option<usize> {
        if let Some(known) = self.indexes.get(path) {
            return *known;
        }
        let normal = normalized(path);
        if normal != path {
            let index = self.index(&normal, is_own);
            self.indexes.insert(path.to_owned(), index);
            return index;
        }
        // Assembly may have data between its instructions.
        let is_assembly =
            Path::new(path).extension().is_some_and(|end| end.eq_ignore_ascii_case("s"));
        let index = (!is_assembly && is_own(path)).then_some(self.own.len());
        self.own.extend(index.map(|_| Source { path: path.to_owned(), text: None }));
        self.indexes.insert(path.to_owned(), index);
        index
    }
}

/// The unit, with a site for each block. None if the file has no line tables.
pub(crate) fn read(path: &Path, selection: &Selection) -> Option<(Unit, Vec<Site>)> {
    let cache = ReadCache::new(File::open(path).ok()?);
    let headers = object::File::parse(&cache).ok()?;
    let has = |name| headers.section_by_name(name).is_some();
    let is_go = has(".go.buildinfo") || has(".gopclntab");
    if headers.architecture() != Architecture::X86_64 || !(is_go || has(".debug_line")) {
        return None;
    }
    let (bytes, mut sources) = (fs::read(path).ok()?, Sources::default());
    let elf = object::File::parse(&*bytes).ok()?;
    let mut functions = match is_go {
        true => go::functions(&bytes, selection, &mut sources)?,
        false => dwarf::functions(path, &elf, selection, &mut sources)?,
    };
    functions.retain(|function| !function.rows.is_empty());
    functions.sort_by_key(|function| function.addresses.start);
    functions.dedup_by(|next, last| next.addresses.start < last.addresses.end);
    let (blocks, sites) = blocks::of(&elf, &functions);
    let functions = functions.into_iter().map(|function| function.name).collect();
    Some((Unit { sources: sources.own, functions, blocks }, sites))
}

/// Without `directory/..`, so that a header has one name however it is included.
fn normalized(path: &str) -> String {
    let mut normal = PathBuf::new();
    for part in Path::new(path).components() {
        match part {
            Component::ParentDir if normal.file_name().is_some() => _ = normal.pop(),
            part => normal.push(part),
        }
    }
    normal.to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_header_is_one_source_however_it_is_included() {
        let mut sources = super::Sources::default();
        let indexes = ["/x/a/../h.h", "/x/b/../h.h", "/x/./h.h", "../h.h"]
            .map(|path| sources.index(path, |_| true));
        assert_eq!(indexes, [0, 0, 0, 1].map(Some));
    }
}
