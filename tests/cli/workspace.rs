//! The structure of the source: `cargo test` leaves out no crate by accident, and `src` keeps its layers.

use crate::cli_support::{Ended, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::{self, canonicalize};
use std::path::PathBuf;
use std::process::Command;

#[test]
fn the_unit_tests_of_each_library_are_compiled_once() {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args(["metadata", "--no-deps", "--format-version", "1"]).current_dir(repository(""));
    let metadata = Ended::from(cargo.output().unwrap()).code(0).json();
    let list = |value: &Value| value.as_array().unwrap().clone();
    let (mut libraries, mut tested) = (BTreeSet::new(), BTreeSet::new());
    for package in list(&metadata["packages"]) {
        let is_default = list(&metadata["workspace_default_members"]).contains(&package["id"]);
        assert_eq!(is_default, package["name"] != "chaos-crates", "{}", package["name"]);
        for target in list(&package["targets"]) {
            let source = canonicalize(target["src_path"].as_str().unwrap()).unwrap();
            if target["kind"][0] == "lib" {
                libraries.insert(source.clone());
            }
            if target["test"] == true {
                assert!(tested.insert(source), "{target}");
            }
        }
    }
    let missing = Vec::from_iter(libraries.difference(&tested));
    assert!(missing.is_empty(), "add them to tests/unit/Cargo.toml: {missing:?}");
}

/// The files below a path whose code, without comments and tests, has a path through one of these modules or crates.
fn importers(path: PathBuf, modules: &[&str]) -> Vec<PathBuf> {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
        return entries.flat_map(|entry| importers(entry, modules)).collect();
    }
    if path.extension().is_none_or(|extension| extension != "rs") || path.ends_with("tests.rs") {
        return Vec::new();
    }
    let source = fs::read_to_string(&path).unwrap();
    let lines = source.lines().take_while(|line| !line.ends_with("mod tests {"));
    let code = String::from_iter(lines.map(|line| line.split("//").next().unwrap()));
    if modules.iter().any(|module| code.contains(module)) { vec![path] } else { Vec::new() }
}

#[test]
fn no_layer_of_the_tool_imports_a_higher_one() {
    let layers = ["crate::record", "crate::report", "crate::campaign", "crate::cli"];
    for (index, layer) in layers.iter().enumerate().skip(1) {
        let directory = |layer: &str| repository(&layer.replace("crate::", "src/"));
        assert!(!importers(directory(layer), &layers[index - 1..index]).is_empty(), "{layer}");
        let found = importers(directory(layers[index - 1]), &layers[index..]);
        assert!(found.is_empty(), "{found:?} import {:?}", &layers[index..]);
    }
}

#[test]
fn only_the_platform_names_the_crates_that_need_linux() {
    let manifest = fs::read_to_string(repository("Cargo.toml")).unwrap();
    let feature = manifest.lines().find(|line| line.starts_with("backend = [")).unwrap();
    let feature = feature.replace('-', "_");
    let crates = Vec::from_iter(feature.split('"').filter_map(|word| word.strip_prefix("dep:")));
    let found = importers(repository("src"), &crates);
    let platform = repository("src/platform");
    assert!(!found.is_empty() && found.iter().all(|file| file.starts_with(&platform)), "{found:?}");
}
