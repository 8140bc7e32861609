//! Finds the blocks of an x86-64 program or library, by DWARF or by the table that every Go program has.

mod blocks;
mod dwarf;
mod go;

use crate::Selection;
use crate::unit::{Source, Unit};
use gobin::GoBinary;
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

/// The index of a source, and a line of it.
type Line = (usize, u32);

/// The user's code in a program or library.
pub(crate) struct Program {
    pub unit: Unit,
    /// One for each block.
    pub sites: Vec<Site>,
    /// The parts of it that the unit lacks, as phrases.
    pub omitted: Vec<String>,
}

/// A function with some of the user's lines.
struct Function {
    name: String,
    addresses: Range<u64>,
    /// Those lines, in the order of their addresses.
    rows: Vec<(Range<u64>, Line)>,
}

/// Numbers the user's source files.
struct Sources<'a> {
    is_own: &'a dyn Fn(&str) -> bool,
    own: Vec<Source>,
    indexes: BTreeMap<String, Option<usize>>,
}

impl<'a> Sources<'a> {
    fn new(is_own: &'a dyn Fn(&str) -> bool) -> Sources<'a> {
        Sources { is_own, own: Vec::new(), indexes: BTreeMap::new() }
    }

    fn index(&mut self, path: &str) -> Option<usize> {
        if let Some(known) = self.indexes.get(path) {
            return *known;
        }
        let normal = normalized(path);
        if normal != path {
            let index = self.index(&normal);
            self.indexes.insert(path.to_owned(), index);
            return index;
        }
        // Assembly may have data between its instructions.
        let is_assembly =
            Path::new(path).extension().is_some_and(|end| end.eq_ignore_ascii_case("s"));
        let index = (!is_assembly && (self.is_own)(path)).then_some(self.own.len());
        self.own.extend(index.map(|_| Source { path: path.to_owned(), text: None }));
        self.indexes.insert(path.to_owned(), index);
        index
    }
}

fn is_go<'data>(elf: &impl Object<'data>) -> bool {
    [".go.buildinfo", ".gopclntab"].iter().any(|name| elf.section_by_name(name).is_some())
}

/// Reads only the headers of the file.
pub(crate) fn has_line_tables(path: &Path) -> bool {
    let Ok(cache) = File::open(path).map(ReadCache::new) else { return false };
    object::File::parse(&cache).is_ok_and(|elf| {
        elf.architecture() == Architecture::X86_64
            && (is_go(&elf) || elf.section_by_name(".debug_line").is_some())
    })
}

/// None if the file has no line tables, or damaged ones.
pub(crate) fn read(path: &Path, selection: &Selection) -> Option<Program> {
    if !has_line_tables(path) {
        return None;
    }
    let (bytes, name) = (fs::read(path).ok()?, path.file_name()?.to_string_lossy());
    let elf = object::File::parse(&*bytes).ok()?;
    let go = if is_go(&elf) { Some(GoBinary::parse(&bytes)?) } else { None };
    let layout = if selection.is_default() { go.as_ref().and_then(go::Layout::of) } else { None };
    let is_own =
        |path: &str| selection.has(path) && layout.as_ref().is_none_or(|go| go.is_own(path));
    let (mut sources, mut omitted) = (Sources::new(&is_own), Vec::new());
    let from_dwarf = dwarf::functions(path, &elf, &mut sources);
    let mut functions = match &go {
        None => from_dwarf?,
        Some(go) => {
            let has_dwarf = from_dwarf.is_some() && elf.section_by_name(".debug_line").is_some();
            if !has_dwarf && layout.as_ref().is_some_and(|layout| layout.uses_cgo(go)) {
                omitted.push(format!("the C code of `{name}`, which has no debug info"));
            }
            let mut all = go::functions(go, &mut sources)?;
            all.extend(from_dwarf.unwrap_or_default());
            all
        }
    };
    functions.retain(|function| !function.rows.is_empty());
    functions.sort_by_key(|function| function.addresses.start);
    functions.dedup_by(|next, last| next.addresses.start < last.addresses.end);
    let blocks::Cut { blocks, sites, undecodable } = blocks::of(&elf, &functions);
    if let Some(first) = undecodable.first() {
        omitted.push(format!(
            "the functions of `{name}` with unknown instructions, such as `{first}`"
        ));
    }
    let functions = functions.into_iter().map(|function| function.name).collect();
    Some(Program { unit: Unit { sources: sources.own, functions, blocks }, sites, omitted })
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
        let mut sources = super::Sources::new(&|_| true);
        let indexes =
            ["/x/a/../h.h", "/x/b/../h.h", "/x/./h.h", "../h.h"].map(|path| sources.index(path));
        assert_eq!(indexes, [0, 0, 0, 1].map(Some));
    }
}
