//! The functions of C, C++ and Rust.

use super::{Function, Sources};
use crate::Selection;
use addr2line::{Loader, demangle_auto};
use object::{Object, ObjectSymbol, SymbolKind};
use std::path::Path;

pub(super) fn functions(
    path: &Path,
    elf: &object::File<'_>,
    selection: &Selection,
    sources: &mut Sources,
) -> Option<Vec<Function>> {
    let (debug, mut all) = (Loader::new(path).ok()?, Vec::new());
    for symbol in
        elf.symbols().filter(|symbol| symbol.kind() == SymbolKind::Text && symbol.size() > 0)
    {
        let addresses = symbol.address()..symbol.address().saturating_add(symbol.size());
        let mut rows = Vec::new();
        for (start, length, place) in
            debug.find_location_range(addresses.start, addresses.end).ok()?
        {
            if let (Some(file), Some(line @ 1..)) = (place.file, place.line)
                && let Some(source) = sources.index(file, |path| selection.has(path))
            {
                rows.push((start..start.saturating_add(length), (source, line)));
            }
        }
        if !rows.is_empty() {
            rows.sort_by_key(|(addresses, _)| addresses.start);
            // A name of C such as `f` is also a mangled type.
            let name = symbol.name().ok()?;
            all.push(Function {
                name: if name.starts_with('_') {
                    demangle_auto(name.into(), None).into_owned()
                } else {
                    name.to_owned()
                },
                addresses,
                rows,
            });
        }
    }
    Some(all)
}
