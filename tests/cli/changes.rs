//! `chaos replay --verify` tests the user's present work, built as the failing program was.

use crate::cli_support::{Ended, Home};
use crate::diagnostics::codes;
use std::fs;
use std::process::Command;

fn verify(home: &Home, found: &Ended, flags: &[&str]) -> Ended {
    let report = found.json();
    let command = report["findings"][0]["verify"].as_str().unwrap_or_else(|| panic!("{found}"));
    home.uncached(&format!("{} -j 1 -n 1", command.strip_prefix("chaos ").unwrap()), flags)
}

fn test(home: &Home, words: &[&str]) -> Ended {
    home.uncached("test -n 1 -j 1 --seed 1 --format json", words).code(1)
}

fn edit(home: &Home, file: &str, old: &str, new: &str) {
    let text = fs::read_to_string(home.path().join(file)).unwrap();
    assert!(text.contains(old), "{text}");
    home.write(file, &text.replace(old, new));
}

fn build(home: &Home, line: &str) {
    assert!(
        Command::new("sh").args(["-c", line]).current_dir(home.path()).status().unwrap().success()
    );
}

fn cargo_project(files: &[(&str, &str)]) -> Home {
    let home = Home::new();
    home.write("Cargo.toml", "[package]\nname = 'ex'\nedition = '2021'\n[workspace]\n");
    build(&home, "mkdir src tests");
    for (name, text) in files {
        home.write(name, text);
    }
    home
}

const CARGO: [&str; 5] = ["--", "cargo", "test", "--offline", "--target-dir=target"];

#[test(slow, needs(Kernel, Program("cargo")))]
fn a_build_has_the_flags_of_the_first_one() {
    let home = cargo_project(&[("src/lib.rs", "#[test] fn strict() { assert!(!cfg!(strict)); }")]);
    let found = test(&home, &[&["--env", "RUSTFLAGS=--cfg strict"], &CARGO[..]].concat());
    assert!(codes(&found).contains(&"note doctests-left-out".to_owned()), "{found}");
    let same = verify(&home, &found, &[]).code(1);
    assert!(same.err.contains("`RUSTFLAGS` as in the first run"), "{same}");
    assert!(same.out.contains("not fixed") && !same.words().contains("programs changed"), "{same}");
    edit(&home, "src/lib.rs", "!cfg", "cfg");
    let fixed = verify(&home, &found, &[]).code(0);
    assert!(fixed.words().contains("`src/lib.rs` changed"), "{fixed}");
}

#[test(slow, needs(Kernel, Program("cargo")))]
fn a_build_has_the_variables_that_the_first_one_compiled_in() {
    const TEST: &str = r#"#[test] fn shards() { assert_eq!(option_env!("SHARDS").is_some(), option_env!("SPARE").is_some()); }"#;
    let home = cargo_project(&[("src/lib.rs", TEST)]);
    let found = test(&home, &[&["--env", "SHARDS=3"], &CARGO[..]].concat());
    edit(&home, "src/lib.rs", "#[test]", "// A comment.\n#[test]");
    let command = found.json()["findings"][0]["verify"].as_str().unwrap().to_owned();
    let mut command = home.command(&Vec::from_iter(command.split(' ').skip(1)));
    let kernel = chaos_cli::exact::kernel::find(None).unwrap().path;
    command.env("XDG_CACHE_HOME", home.path().join(".cache")).env("CHAOS_KERNEL", kernel);
    let same = Ended::from(command.env("SPARE", "1").output().unwrap()).code(1);
    assert!(same.err.contains("`SHARDS`, `SPARE` as in the first run"), "{same}");
}

#[test(slow, needs(Kernel, Program("cargo")))]
fn a_test_of_the_same_name_in_another_target_is_no_evidence() {
    let home = cargo_project(&[
        ("src/main.rs", "fn main() {}"),
        ("tests/a.rs", "#[test] fn saves() {}"),
        (
            "tests/b.rs",
            r#"#[test] fn saves() { assert!(!std::process::Command::new(env!("CARGO_BIN_EXE_ex")).status().unwrap().success()) }"#,
        ),
    ]);
    let found = test(&home, &CARGO);
    edit(&home, "tests/b.rs", "#[test]", "#[test] #[ignore]");
    verify(&home, &found, &[]).code(3);
    // Cargo builds the program that the test starts, too.
    edit(&home, "tests/b.rs", "#[ignore]", "");
    edit(&home, "src/main.rs", "{}", "{ std::process::exit(1) }");
    verify(&home, &found, &[]).code(0);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_program_that_lacks_the_edit_gets_no_verdict() {
    const BUILD: &str = "cc -o server server.c";
    let home = Home::new();
    home.write("server.c", "int main(void) { return 1; }");
    home.write("tool.c", "int main(void) { return 0; }");
    home.write("t.sh", "./tool && ./server");
    build(&home, &format!("cc -o tool tool.c && {BUILD}"));
    let found = test(&home, &["--", "sh", "t.sh"]);
    edit(&home, "server.c", "1", "0");
    let stale = verify(&home, &found, &[]).code(3);
    assert!(stale.err.contains("`server` is older than `server.c`"), "{stale}");
    verify(&home, &found, &["--build-command", "true"]).code(3);
    verify(&home, &found, &["--build-command", "cc -o tool tool.c"]).code(3);
    verify(&home, &found, &["--build-command", BUILD]).code(0);
    edit(&home, "server.c", "0", "2");
    verify(&home, &found, &[]).code(3);
    verify(&home, &found, &["--build-command", BUILD]).code(1);
    verify(&home, &found, &["--build-command", "false"]).code(64);
}

#[test(slow, needs(Kernel))]
fn a_pass_without_any_change_is_no_fix() {
    let home = Home::new();
    home.write("t.sh", r#"[ -n "$LUCKY" ]"#);
    let found = test(&home, &["--", "sh", "t.sh"]);
    let unchanged = verify(&home, &found, &["--env", "LUCKY=1"]).code(3);
    assert!(unchanged.words().contains("nothing has changed since the failure"), "{unchanged}");
}

const COUNTER: &str = "target:
  run: node counter.js memory
  api: counter
  client: { tcp: { add: 'add ${key}', read: 'read ${key}' } }
nodes: 1
rate: 20/s
faults: [kill: {}]
";

#[test(slow, needs(Kernel, Program("node")))]
fn the_present_target_counts_and_its_new_io_points_get_the_faults() {
    let home = Home::with(COUNTER);
    home.write("counter.js", include_str!("verification/counter.js"));
    let found =
        home.uncached("run w.yaml --exact --seed 1 -j 1 --until-fail --format json", &[]).code(1);
    edit(&home, "w.yaml", "memory", "removes");
    let half = verify(&home, &found, &[]).code(1);
    assert!(half.words().contains("`run` of the target changed"), "{half}");
    edit(&home, "w.yaml", "removes", "renames yes");
    edit(&home, "w.yaml", "[kill: {}]", "[]");
    let fixed = verify(&home, &found, &[]).code(0);
    assert!(!fixed.words().contains("bin/yes"), "{fixed}");
    for text in ["passed with faults at new I/O points", "notes stored-workload"] {
        assert!(fixed.words().contains(text), "{fixed}");
    }
}

/// The example of the guide to flaky tests.
#[test(slow, needs(Kernel, Program("go")))]
fn a_race_in_a_server_of_the_test_is_found_and_its_fix_verified() {
    let home = Home::like("examples/flaky/voter");
    let words = ["--build-command", "go build -o voterd ./server", "--", "go", "test"];
    let found = home.uncached("test --until-fail --seed 1 --format json", &words).code(1);
    let cause = found.json()["failures"][0]["cause"].to_string();
    assert!(cause.contains("main.go:"), "{found}");
    assert!(verify(&home, &found, &[]).code(1).out.contains("not fixed"));
    let check = "*granted = voter.votedFor == \"\"";
    edit(
        &home,
        "server/main.go",
        check,
        &format!("{check}\nif *granted {{ voter.votedFor = candidate }}"),
    );
    verify(&home, &found, &[]).code(0);
}
