//! The modules of a crate import only what is below them. Tests may import anything. Cargo orders the crates.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, reason = "it reads the sources")]

use std::fs;
use std::path::{Path, PathBuf};

/// From the bottom. A module may import those that precede it.
const LAYERS: &str = "
    quantities interrupt names vocabulary property allowed_loss world_kind stage sample limit diagnostic
    faults plan targets validation facts
    stored crash_reports election stack_trace
    properties check finding explanation
    nemesis driver world
    experiment search shrink seeds simulation";

fn rank(module: &str) -> Option<usize> {
    LAYERS.split_whitespace().position(|listed| listed == module)
}

fn entries(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path())
}

fn sources(path: PathBuf) -> Vec<PathBuf> {
    if path.is_dir() {
        return entries(&path).flat_map(sources).collect();
    }
    let name = path.to_str().unwrap();
    if name.ends_with(".rs") && !name.ends_with("tests.rs") { vec![path] } else { Vec::new() }
}

fn upward_imports(module: &str, source: &str) -> Vec<String> {
    let own = rank(module).unwrap_or_else(|| panic!("add `{module}` to LAYERS"));
    let lines = source.lines().take_while(|line| !line.ends_with("mod tests {"));
    let code = String::from_iter(lines.map(|line| line.split("//").next().unwrap()));
    let mut imported = Vec::new();
    for path in code.split("crate::").skip(1) {
        let end = if path.starts_with('{') { path.find(';') } else { path.find(is_separator) };
        imported.extend(path[..end.unwrap()].split(is_separator));
    }
    imported.into_iter().filter(|word| rank(word) > Some(own)).map(str::to_owned).collect()
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric() && character != '_'
}

#[test]
fn no_module_imports_upwards() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let crates = ["plan/src", "logs/src", "check/src", "run/src", "src"];
    let mut modules = Vec::from_iter(crates.iter().flat_map(|path| entries(&root.join(path))));
    modules.retain(|path| path.extension().is_none_or(|extension| extension == "rs"));
    modules.retain(|path| {
        !["lib", "testing", "tests"].iter().any(|name| path.file_stem().unwrap() == *name)
    });
    let mut found = Vec::new();
    for path in &modules {
        let module = path.file_stem().unwrap().to_str().unwrap();
        for file in sources(path.clone()) {
            for import in upward_imports(module, &fs::read_to_string(&file).unwrap()) {
                found.push(format!("{} imports `{import}`", file.display()));
            }
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
    assert_eq!(modules.len(), LAYERS.split_whitespace().count(), "LAYERS has a removed module");
}

#[test]
fn an_upward_import_is_found_outside_comments_and_tests() {
    let source = "use crate::{names, driver};\n/// [`crate::story`]\nfn f() { crate::check::g() }\n\
        #[cfg(test)]\nmod tests {\nuse crate::workload; }";
    assert_eq!(upward_imports("plan", source), ["driver", "check"]);
}
