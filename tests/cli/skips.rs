//! The test harness itself: no test is skipped unseen.

use crate::cli_support::{Ended, names, repository};
use std::process::Command;

/// A test that needs a program in `PATH`.
const NEEDS_GIT: &str = "workflows::git_bisect_finds_the_first_bad_commit";

fn without_programs(require: &str, options: &[&str]) -> Ended {
    let mut tests = Command::new(std::env::current_exe().expect("this program"));
    tests.args([NEEDS_GIT, "--exact", "--color", "never"]).args(options);
    tests.env("PATH", "/nowhere").env("CHAOS_REQUIRE", require).output().expect("it starts").into()
}

#[test]
fn a_test_with_a_missing_requirement_is_ignored_with_the_reason() {
    let ended = without_programs("", &[]).code(0);
    assert!(ended.out.contains("ignored (needs `git`)"), "{ended}");
    assert!(ended.out.contains(" 0 passed; 0 failed; 1 ignored;"), "{ended}");
    let listed = without_programs("", &["--list", "--ignored"]).code(0);
    assert_eq!(listed.out, format!("{NEEDS_GIT}: test\n"));
}

#[test]
fn a_missing_requirement_is_a_failure_if_all_are_required() {
    let ended = without_programs("all", &[]).code(101);
    assert!(ended.out.contains("needs `git`, and CHAOS_REQUIRE is `all`"), "{ended}");
    assert!(ended.out.contains(" 0 passed; 1 failed; 0 ignored;"), "{ended}");
    assert!(without_programs("yes", &[]).code(101).err.contains("must be `all` or empty"));
}

#[test]
fn every_test_file_is_a_module() {
    for program in ["cli", "host_process", "pages", "process_world"] {
        let folder = repository("tests").join(program);
        let main = std::fs::read_to_string(folder.join("main.rs")).expect("a test program");
        for module in names(&folder).iter().filter_map(|name| name.strip_suffix(".rs")) {
            let declared = module == "main" || main.contains(&format!("\nmod {module};"));
            assert!(declared, "tests/{program}/main.rs lacks `mod {module};`");
        }
    }
}
