//! `cargo test` leaves out no crate by accident.

use crate::cli_support::{Ended, repository};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::canonicalize;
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
