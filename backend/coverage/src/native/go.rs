//! The functions of Go. A stripped program keeps their lines, because its runtime needs them.

use super::{Function, Sources};
use crate::Selection;
use gobin::GoBinary;
use std::collections::BTreeSet;

pub(super) fn functions(
    bytes: &[u8],
    selection: &Selection,
    sources: &mut Sources,
) -> Option<Vec<Function>> {
    let program = GoBinary::parse(bytes)?;
    let (table, text) = (program.pclntab()?, program.text_va()?);
    let project =
        program.build_info().and_then(|info| info.main_module.or(info.main_path)).map(project_of);
    let (mut own, mut foreign) = (Vec::new(), BTreeSet::new());
    for function in table.func_entries().filter_map(|(_, offset)| table.parse_func(offset)) {
        let name = table.func_name(function.name_off as u32).unwrap_or_default();
        let Some(file) = table.resolve_source_file(&function) else { continue };
        let is_own = |path: &str| {
            selection.has(path) && (!selection.is_default() || is_in_project(name, path, project))
        };
        if function.pcln != 0 && is_own(file) {
            own.push((name, file, function));
        } else if !is_own(file) && !is_closure(name) {
            foreign.insert(file);
        }
    }
    // The closure of an inlined function is named after its caller.
    own.retain(|(name, file, _)| {
        !(is_closure(name) && foreign.contains(file)) && sources.index(file, |_| true).is_some()
    });
    let mut all = Vec::new();
    for (name, _, function) in own {
        let (entry, mut from, mut rows) = (text + u64::from(function.entry_off), 0, Vec::new());
        // Both tables give a value with the end of its range.
        let mut files = table.decode_pcvalue(function.pcfile).peekable();
        let mut lines = table.decode_pcvalue(function.pcln).peekable();
        while let (Some(&(file_end, file)), Some(&(line_end, line))) = (files.peek(), lines.peek())
        {
            let to = file_end.min(line_end);
            let path = table.resolve_file_index(function.cu_offset, file as u32);
            // Inlined code counts if its file has a function of the project.
            if let (Some(source), Ok(line @ 1..)) =
                (path.and_then(|path| sources.index(path, |_| false)), u32::try_from(line))
            {
                rows.push((entry + u64::from(from)..entry + u64::from(to), (source, line)));
            }
            files.next_if(|(end, _)| *end == to);
            lines.next_if(|(end, _)| *end == to);
            from = to;
        }
        let name = name.rsplit('/').next().unwrap_or(name).replace("%2e", ".");
        all.push(Function { name, addresses: entry..entry + u64::from(from), rows });
    }
    Some(all)
}

/// The import path that a project's packages share, from that of its module or its command.
fn project_of(path: &str) -> &str {
    path.split("/cmd/").next().unwrap_or(path).trim_end_matches(".test")
}

fn is_in_project(function: &str, file: &str, project: Option<&str>) -> bool {
    // Symbols escape the dots in the last part of a package's path.
    let function = function.replace("%2e", ".");
    let has_prefix = |prefix: &str| {
        function.strip_prefix(prefix).is_some_and(|rest| rest.starts_with(['.', '/']))
    };
    // Tests name no module, but are compiled where the user is.
    let is_here = || {
        std::env::current_dir().is_ok_and(|here| {
            here.parent().is_some() && std::path::Path::new(file).starts_with(here)
        }) && !file.contains("/pkg/mod/")
    };
    (has_prefix("main") && !file.ends_with("_testmain.go"))
        || project.is_some_and(has_prefix)
        || is_here()
}

fn is_closure(function: &str) -> bool {
    function.contains(".func")
}
