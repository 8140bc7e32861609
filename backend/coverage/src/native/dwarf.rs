//! The functions of C, C++ and Rust, and the C code of a Go program.
//!
//! The line tables say which code there is. Symbols only divide it into functions, and debug info does so where they are missing.

use super::{Function, Line, Sources};
use addr2line::gimli::{self, AttributeValue, DwarfSections, EndianSlice, LittleEndian, UnitRef};
use addr2line::{Loader, demangle_auto};
use object::{Object, ObjectSection, ObjectSymbol, SectionKind, SymbolKind};
use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

type Reader<'a> = EndianSlice<'a, LittleEndian>;

struct Row {
    addresses: Range<u64>,
    /// None if it is not the user's.
    line: Option<Line>,
}

/// None if the line tables are damaged.
pub(super) fn functions(
    path: &Path,
    elf: &object::File<'_>,
    sources: &mut Sources<'_>,
) -> Option<Vec<Function>> {
    let mut symbols: Vec<_> = elf
        .symbols()
        .filter(|symbol| symbol.kind() == SymbolKind::Text && symbol.size() > 0)
        .map(|symbol| {
            let end = symbol.address().saturating_add(symbol.size());
            (symbol.address()..end, symbol.name().unwrap_or_default())
        })
        .collect();
    symbols.sort_by_key(|(addresses, _)| addresses.start);
    symbols.dedup_by(|next, last| next.0.start < last.0.end);
    let debug = LazyCell::new(|| Loader::new(path).ok());
    let mut all: Vec<Function> = Vec::new();
    for Row { addresses, line } in rows(elf, sources)? {
        let next = symbols.partition_point(|(symbol, _)| symbol.end <= addresses.start);
        match symbols.get(next) {
            Some((symbol, name)) if symbol.contains(&addresses.start) => {
                if all.last().is_none_or(|last| last.addresses != *symbol) {
                    let name = demangled(name);
                    all.push(Function { name, addresses: symbol.clone(), rows: Vec::new() });
                }
            }
            following => {
                let name = debug.as_ref().and_then(|debug| name_at(debug, addresses.start));
                let name = name.unwrap_or_else(|| "?".to_owned());
                let end = addresses.end.min(following.map_or(u64::MAX, |(symbol, _)| symbol.start));
                match all.last_mut() {
                    Some(last) if last.name == name && last.addresses.end == addresses.start => {
                        last.addresses.end = end;
                    }
                    _ => {
                        let addresses = addresses.start..end;
                        all.push(Function { name, addresses, rows: Vec::new() });
                    }
                }
            }
        }
        all.last_mut()?.rows.extend(line.map(|line| (addresses, line)));
    }
    Some(all)
}

/// The rows of all sequences that have a line of the user, in the order of their addresses.
fn rows(elf: &object::File<'_>, sources: &mut Sources<'_>) -> Option<Vec<Row>> {
    let code: Vec<_> = elf
        .sections()
        .filter(|section| section.kind() == SectionKind::Text)
        .map(|section| section.address()..section.address().saturating_add(section.size()))
        .collect();
    let sections = DwarfSections::load(|id| {
        let section = elf.section_by_name(id.name());
        section.map_or(Ok(Cow::default()), |section| section.uncompressed_data())
    })
    .ok()?;
    let dwarf = sections.borrow(|bytes| Reader::new(bytes, LittleEndian));
    let (mut headers, mut all) = (dwarf.units(), Vec::new());
    while let Some(header) = headers.next().ok()? {
        let unit = dwarf.unit(header).ok()?;
        let language = unit.entries().next_dfs().ok()??.attr_value(gimli::DW_AT_language);
        if language != Some(AttributeValue::Language(gimli::DW_LANG_Go)) {
            add_rows(unit.unit_ref(&dwarf), &code, sources, &mut all).ok()?;
        }
    }
    // Each compilation unit describes its copy of an inline function, of which the linker keeps one.
    all.sort_by_key(|row| row.addresses.start);
    all.dedup_by(|next, last| next.addresses.start < last.addresses.end);
    Some(all)
}

fn add_rows(
    unit: UnitRef<'_, Reader<'_>>,
    code: &[Range<u64>],
    sources: &mut Sources<'_>,
    all: &mut Vec<Row>,
) -> gimli::Result<()> {
    let Some(program) = unit.line_program.clone() else { return Ok(()) };
    let (mut rows, mut sequence, mut files) = (program.rows(), Vec::new(), BTreeMap::new());
    while let Some((header, row)) = rows.next_row()? {
        sequence.push(*row);
        if !row.end_sequence() {
            continue;
        }
        // The sequence of a function that the linker has removed stays, from address 0. It may reach into other code.
        if code.iter().any(|section| section.contains(&sequence[0].address())) {
            let first = all.len();
            for pair in sequence.windows(2).filter(|pair| pair[0].address() < pair[1].address()) {
                let source = *files.entry(pair[0].file_index()).or_insert_with(|| {
                    sources.index(&path_of(unit, header, pair[0].file(header)?)?)
                });
                let line = pair[0].line().and_then(|line| u32::try_from(line.get()).ok());
                let addresses = pair[0].address()..pair[1].address();
                all.push(Row { addresses, line: source.zip(line) });
            }
            if all[first..].iter().all(|row| row.line.is_none()) {
                all.truncate(first);
            }
        }
        sequence.clear();
    }
    Ok(())
}

fn path_of<'a>(
    unit: UnitRef<'_, Reader<'a>>,
    header: &gimli::LineProgramHeader<Reader<'a>>,
    file: &gimli::FileEntry<Reader<'a>>,
) -> Option<String> {
    let mut path = PathBuf::new();
    if let Some(directory) = unit.comp_dir {
        path.push(&*directory.to_string_lossy());
    }
    // Directory 0 is that of the compilation.
    if file.directory_index() != 0 {
        path.push(&*unit.attr_string(file.directory(header)?).ok()?.to_string_lossy());
    }
    path.push(&*unit.attr_string(file.path_name()).ok()?.to_string_lossy());
    Some(path.to_string_lossy().into_owned())
}

/// The function that has this address, and not one that is inlined there.
fn name_at(debug: &Loader, address: u64) -> Option<String> {
    let (mut frames, mut outermost) = (debug.find_frames(address).ok()?, None);
    while let Some(frame) = frames.next().ok()? {
        outermost = frame.function;
    }
    Some(demangled(&outermost?.raw_name().ok()?))
}

fn demangled(name: &str) -> String {
    // A name of C such as `f` is also a mangled type.
    if name.starts_with('_') {
        demangle_auto(name.into(), None).into_owned()
    } else {
        name.to_owned()
    }
}
