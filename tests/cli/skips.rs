//! The test harness itself: no test is skipped unseen.

use crate::cli_support::{Ended, names, repository};
use std::process::Command;

/// A test that needs a program in `PATH`.
const NEEDS_GIT: &str = "regressions::regressions_hold_the_commit_and_must_be_valid";
const SLOW: &str = "maelstrom::a_node_in_javascript_uses_a_service";

fn without_programs(require: &str, options: &[&str]) -> Ended {
    run(NEEDS_GIT, require, options)
}

fn run(test: &str, require: &str, options: &[&str]) -> Ended {
    let mut tests = Command::new(std::env::current_exe().expect("this program"));
    tests.args([test, "--exact", "--color", "never"]).args(options);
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
fn a_slow_test_is_ignored_with_the_command_that_runs_it() {
    let ended = run(SLOW, "all", &[]).code(0);
    assert!(ended.out.contains("ignored (slow: add `-- --ignored`)"), "{ended}");
    assert_eq!(run(SLOW, "all", &["--list", "--ignored"]).out, format!("{SLOW}: test\n"));
    for option in ["--ignored", "--include-ignored"] {
        assert!(run(SLOW, "all", &[option]).code(101).out.contains("needs `node`"));
    }
}

#[test]
fn every_test_file_is_a_module() {
    for root in [
        "tests/cli/main.rs",
        "tests/cli/host/mod.rs",
        "tests/cli/pages/mod.rs",
        "tests/process_world/main.rs",
        "checker/tests/main.rs",
        "targets/crates/tests/main.rs",
    ] {
        let text = std::fs::read_to_string(repository(root)).expect("a test program");
        let files = names(&repository(root).with_file_name(""));
        for module in files.iter().filter_map(|name| name.strip_suffix(".rs")) {
            let declared =
                ["main", "mod"].contains(&module) || text.contains(&format!("\nmod {module};"));
            assert!(declared, "{root} lacks `mod {module};`");
        }
    }
}
