//! `chaos test`.

use crate::cli_support::{Ended, Home, names};
use crate::diagnostics::codes;
use std::fs;

/// The test about the order of a map fails in half of the runs. One of its failures is replayed ten times.
fn reproduces(example: &str, command: &[&str], name: &str) {
    let home = Home::like(example);
    let ended = home.uncached("test --seed 1 -n 12 --format json --", command).code(1);
    let report = ended.json();
    let test = report["tests"].as_array().unwrap().iter().find(|it| it["name"] == name);
    assert!(test.is_some_and(|it| it["passed"] != 0 && it["failed"] != 0), "{ended}");
    let failure = &report["failures"][0];
    assert_eq!(failure["kind"], format!("tests: {name}"), "{ended}");
    assert_eq!(
        failure["cause"][0], "fails without any variation, in a guest with 4 CPUs",
        "{ended}"
    );
    let run =
        home.path().join(report["out"].as_str().unwrap()).join(failure["folder"].as_str().unwrap());
    let again = home.uncached("replay -n 10", &[run.to_str().unwrap()]).code(1);
    assert!(again.out.contains(&format!("✗ {name} failed in 10 of 10 runs")), "{again}");
}

#[test(slow, needs(Kernel, Program("go")))]
fn a_flaky_go_test_reproduces() {
    reproduces("examples/flaky/go", &["go", "test", "-run", "MapOrder"], "TestMapOrder");
}

#[test(slow, needs(Kernel, Program("cargo")))]
fn a_flaky_rust_test_reproduces() {
    reproduces(
        "examples/flaky/rust",
        &["cargo", "test", "--target-dir=target", "map_order"],
        "map_order",
    );
}

#[test(slow, needs(Kernel, PythonModule("pytest")))]
fn pytest_names_its_tests_and_does_not_see_the_reports() {
    let home = Home::new();
    home.write("test_a.py", "import os\ndef test_good(): assert not os.listdir('reports')\ndef test_bad(): check()\ndef check(): assert 1 == 2\n");
    let ended = home.uncached("test -n 1 --no-shrink -- /usr/bin/python3 -m pytest", &[]).code(1);
    let rows = ["test failed runs time test_a.py::test_bad 1 1", "test_a.py::test_good 0 1"];
    assert!(
        rows.iter().all(|row| ended.words().contains(row))
            && ended.out.contains("test_bad failed in 1 of 1 run\n  test_a.py:3: assert 1 == 2"),
        "{ended}"
    );
    assert_eq!(names(home.path()), [".cache", "reports", "test_a.py"]);
}

#[test(slow, needs(Namespaces, PythonModule("pytest")))]
fn a_message_of_pytest_names_the_tests_line_or_its_missing_fixture() {
    let home = Home::new();
    home.write("test_a.py", "def test_bad(): assert 1 == 2\ndef test_needy(db): pass\n");
    let line = "test -n 1 --real-time --no-shrink -- /usr/bin/python3 -m pytest --full-trace";
    let ended = home.uncached(line, &[]).code(1);
    for message in ["\n  test_a.py:1: assert 1 == 2", "\n  fixture 'db' not found"] {
        assert!(ended.out.contains(message), "{ended}");
    }
}

fn shell(home: &Home, flags: &str, script: &str) -> Ended {
    home.uncached(&format!("test -n 2 --seed 1 --no-shrink {flags} --"), &[script])
}

#[test(slow, needs(Kernel))]
fn a_timeout_fails_and_a_run_without_tests_is_unknown() {
    let home = Home::new();
    let hung = shell(&home, "--timeout 90s", "echo '=== RUN   TestHang'; sleep 100").code(1);
    assert!(hung.out.contains("TestHang did not finish within 90s"), "{hung}");
    let idle = shell(&home, "-j 1", "echo 'testing: warning: no tests to run'").code(2);
    assert!(idle.out.contains("the command ran no test"), "{idle}");
    let hidden = shell(&home, "-j 1", "false | tee log").code(2);
    assert!(hidden.words().contains("`| tee` hides the exit code"), "{hidden}");
    let missing = shell(&home, "-j 1", "true; no-such-program").code(2);
    assert!(missing.words().contains("no-such-program: not found"), "{missing}");
    let refused = home.uncached("test -- no-such-program x", &[]).code(64);
    assert!(refused.err.contains("cannot run `no-such-program`"), "{refused}");
}

#[test(slow, needs(Kernel))]
fn a_replay_says_whether_a_variable_changed_the_outcome() {
    let home = Home::new();
    let failed =
        shell(&home, "--env A=1", r#"echo "debug: $A $DEBUG"; [ "$DEBUG" = slow ]"#).code(1);
    let replay = failed.replay().strip_prefix("chaos ").unwrap();
    let same = home.uncached(replay, &["--env", "DEBUG=on", "--out", "same"]).code(1);
    assert!(same.err.contains("`DEBUG` did not change the outcome"), "{same}");
    let run = home.campaign("same").join("runs");
    let log = fs::read_to_string(run.join(&names(&run)[0]).join("nodes/n1/stderr.log"));
    assert_eq!(log.unwrap(), "debug: 1 on\n");
    let other = home.uncached(replay, &["--env", "DEBUG=slow"]).code(3);
    assert!(other.err.contains("`DEBUG` changed the outcome"), "{other}");
}

#[test(needs(Namespaces, Mounts))]
fn real_time_warns_and_leaves_the_directory_alone() {
    let home = Home::new();
    let ended =
        shell(&home, "--real-time --junit reports/j.xml", "[ ! -e made ] && touch made").code(0);
    assert!(ended.words().contains("notes nothing-varied"), "{ended}");
    assert!(ended.last_line().starts_with("✓ 2 runs valid"), "{ended}");
    assert_eq!(names(home.path()), [".cache", "reports"]);
    assert!(home.path().join("reports/j.xml").exists());
}

#[test(needs(Namespaces))]
fn the_exit_code_of_a_command_is_the_verdict_in_real_time() {
    shell(&Home::new(), "--real-time", "true").code(0);
    let failed = shell(&Home::new(), "--real-time", "false").code(1);
    assert!(failed.out.contains("✗ failed in 2 of 2 runs"), "{failed}");
}

#[test(needs(Namespaces))]
fn a_pass_that_no_runner_reports_has_a_warning() {
    let home = Home::new();
    let warns = |script| {
        let ended = shell(&home, "--real-time --format json", script).code(0);
        ended.json()["warnings"].to_string().contains("no test runner reported a test")
    };
    assert!(warns("false | sed s/a/b/") && warns("false; echo done"));
    assert!(warns(r"printf 'ok  \tex/a\t0.1s\n'"));
    assert!(!warns(r"printf 'ok 1 - a\n1..1\n' | tee log"));
}

/// Without `-count=1`, Go would repeat the result of the first execution.
#[test(slow, needs(Namespaces, Program("go")))]
fn go_in_a_script_runs_its_tests_or_the_run_is_unknown() {
    let home = Home::new();
    home.write("go.mod", "module ex\n");
    home.write(
        "a_test.go",
        "//go:build saved\n\npackage ex\n\nimport \"testing\"\n\nfunc TestA(t *testing.T) {}\n",
    );
    fs::create_dir_all(home.path().join(".config/go")).unwrap();
    home.write(".config/go/env", "GOFLAGS=-tags=saved\n");
    let variable = format!("HOME={}", home.path().display());
    let go = |script| home.uncached("test -n 1 --real-time --env", &[&variable, "--", script]);
    let twice = go("go test . && go test .").code(0);
    assert!(twice.words().contains("TestA 0 1"), "{twice}");
    let cached = go("unset GOFLAGS; go test . && go test .").code(2);
    assert!(cached.words().contains("Go did not run the tests of `ex`"), "{cached}");
    let idle = go("true; go test -run Nope").code(2);
    assert!(idle.words().contains("the command ran no test"), "{idle}");
}

#[test(slow, needs(Namespaces, Program("go")))]
fn a_go_program_that_exits_before_its_tests_is_unknown() {
    let home = Home::new();
    home.write("go.mod", "module ex\n");
    home.write(
        "a_test.go",
        r#"package ex
import ("os"; "testing")
func TestMain(m *testing.M) { if os.Getenv("DB") != "" { m.Run() } }
func TestA(t *testing.T) {}
func BenchmarkA(b *testing.B) {}"#,
    );
    let go = |line| home.uncached(&format!("test -n 1 --real-time {line}"), &[]);
    let idle = go("-- go test").code(2);
    assert!(idle.words().contains("the command ran no test"), "{idle}");
    go("--env DB=1 -- go test").code(0);
    go("--env DB=1 -- go test -run Nope -bench A -benchtime 1x").code(0);
}

/// Only the reporter names the tests that pass. `filter` is the flag that selects tests by name.
fn has_a_reporter(runner: &str, filter: &str) -> Home {
    let home = Home::new();
    home.write("package.json", "{}");
    home.write("a.test.js", "it('good', () => {});\nit('bad', () => { throw Error('got 3'); });");
    let run = |name| {
        let line = format!("test -n 1 --real-time --format json -- {runner} {filter} {name}");
        home.uncached(&line, &[])
    };
    let passed = run("good").code(0).json();
    assert!(passed["tests"][0]["name"].as_str().unwrap().ends_with("good"), "{passed}");
    let failed = run("bad").code(1);
    assert!(failed.out.contains("bad failed: a.test.js:2: "), "{failed}");
    assert!(failed.out.contains("got 3"), "{failed}");
    run("nope").code(2);
    home
}

#[test(slow, needs(Namespaces, Program("jest")))]
fn jest_has_a_reporter() {
    has_a_reporter("jest", "-t");
}

#[test(slow, needs(Namespaces, Program("vitest")))]
fn vitest_has_a_reporter() {
    let home = has_a_reporter("vitest run --globals", "-t");
    home.write(
        "a.test.js",
        "describe('s', () => { it('a', () => {}); it.skip('ab', () => {}); });",
    );
    let ended = home.uncached("test -n 1 --real-time -- vitest run --globals -t", &["s > a"]);
    assert!(ended.code(0).out.contains("[tests-skipped]"));
}

#[test(slow, needs(Namespaces, Program("mocha")))]
fn mocha_has_a_reporter() {
    let home = has_a_reporter("mocha a.test.js", "-g");
    home.uncached("test -n 1 --real-time -- mocha a.test.js --dry-run", &[]).code(2);
}

#[test(slow, needs(Namespaces, PythonModule("pytest")))]
fn pytest_names_the_test_that_crashed_and_counts_skipped_ones() {
    let home = Home::new();
    home.write(
        "test_a.py",
        "import os, pytest\ndef test_db(): pytest.skip()\ndef test_exit(): os._exit(3)\n",
    );
    let pytest =
        |words| home.uncached("test -n 1 --real-time -- /usr/bin/python3 -m pytest", words);
    let crashed = pytest(&[]).code(1);
    assert!(crashed.words().contains("test_a.py::test_exit failed (exit status: 3)"), "{crashed}");
    let idle = pytest(&["-k", "test_db"]).code(2);
    assert!(
        idle.words().contains("1 test was skipped in every run: `test_a.py::test_db`"),
        "{idle}"
    );
}

/// The fixture reports a subtest as pytest 9 does, so that older versions can run this too.
#[test(slow, needs(Namespaces, PythonModule("pytest")))]
fn a_subtest_of_pytest_that_now_skips_is_not_fixed() {
    let home = Home::new();
    let source = r#"
import pytest, types
@pytest.fixture
def subtest(request):
    def run(row, body):
        call = pytest.CallInfo.from_call(body, "call")
        report = pytest.TestReport.from_item_and_call(request.node, call)
        report.context = types.SimpleNamespace(msg=None, kwargs={"row": row})
        request.node.ihook.pytest_runtest_logreport(report=report)
    return run
def test_rows(subtest):
    subtest(1, lambda: None)
    subtest(2, lambda: pytest.fail("got 3"))
"#;
    home.write("test_a.py", source);
    let found = home.uncached("test -n 1 --seed 1 --real-time -- /usr/bin/python3 -m pytest", &[]);
    let run = home.campaign("reports").join("runs/1");
    assert!(found.code(1).out.contains("test_a.py::test_rows failed"));
    home.write("test_a.py", &source.replace("pytest.fail", "pytest.skip"));
    let ended = home.uncached("replay --verify", &[run.to_str().unwrap()]).code(3);
    assert!(ended.words().contains("`test_a.py::test_rows/row=2` was skipped"), "{ended}");
}

#[test(needs(Namespaces))]
fn only_junit_xml_of_the_run_is_read() {
    let home = Home::new();
    home.write("TEST-old.xml", r#"<testcase name="b"><failure message="got 3"/></testcase>"#);
    shell(&home, "--real-time", "echo ' T E S T S'").code(0);
    let failed =
        shell(&home, "--real-time", "echo ' T E S T S'; cp TEST-old.xml TEST-new.xml; false")
            .code(1);
    assert!(failed.out.contains("b failed in 2 of 2 runs\n  got 3"), "{failed}");
}

#[test(slow, needs(Namespaces, Program("cargo")))]
fn tests_get_the_variables_that_cargo_adds_and_no_run_saves_them() {
    let home = Home::new();
    fs::create_dir(home.path().join(".cargo")).unwrap();
    home.write(".cargo/config.toml", "[env]\nDB = \"it's hunter2\"\n");
    home.write("Cargo.toml", "[package]\nname = 'a'\n[lib]\npath = 'a.rs'\n[workspace]\n");
    home.write(
        "a.rs",
        r#"#[test] fn db() {
            assert!(std::env::var("DB").unwrap() == "it's hunter2");
            assert!(std::env::var("CHAOS_CACHE_MB").is_err(), "the tool only inherited it");
        }"#,
    );
    let cargo = |flag| {
        let line = format!("test -n 1 --real-time {flag} -- cargo test --target-dir=target");
        home.uncached(&line, &[])
    };
    cargo("--keep --seed 1").code(0);
    let plan = home.run_file("reports", "plan.json");
    assert!(!plan.contains("hunter2"), "{plan}");
    cargo("--env DB=other").code(1);
}

#[test(slow, needs(Namespaces, Program("cargo")))]
fn cargo_runs_a_library_before_its_namesake_and_leaks_no_variable() {
    let home = Home::new();
    fs::create_dir_all(home.path().join(".cargo")).unwrap();
    fs::create_dir(home.path().join("src")).unwrap();
    home.write(".cargo/config.toml", "[env]\nAPI_TOKEN = 'MADEUP-by-cargo'\n");
    home.write("src/lib.rs", r#"#[test] fn t() { panic!("{:?}", std::env::var("API_TOKEN")) }"#);
    home.write("src/main.rs", "fn main() {}\n#[test] fn t() {}");
    // The hashes in the names of the programs depend on the version.
    for version in ["0.1.0", "0.1.1", "0.1.2"] {
        home.write(
            "Cargo.toml",
            &format!("[package]\nname = 'a'\nversion = '{version}'\n[workspace]"),
        );
        let line = "test -n 1 --real-time -- cargo test --target-dir=target";
        let ended = home.uncached(line, &[]).code(1);
        assert!(ended.out.contains("✗ a::a > t failed"), "{ended}");
        assert!(ended.out.contains(r#"Ok("***")"#), "{ended}");
    }
}

#[test(needs(Namespaces, Mounts))]
fn a_secret_that_a_script_sets_is_hidden_even_in_part() {
    let home = Home::new();
    home.write(
        "t.sh",
        "export API_TOKEN=MADEUP-in-a-script\necho \"got ${API_TOKEN%-script}.\"; false",
    );
    let ended = shell(&home, "--real-time", "sh t.sh").code(1);
    assert!(ended.out.contains("got ***."), "{ended}");
    assert_eq!(home.run_file("reports", "nodes/n1/stderr.log"), "got ***.\n");
}

#[test(slow, needs(Namespaces, Program("go")))]
fn the_message_of_go_is_its_error_and_not_a_later_log_line() {
    let home = Home::new();
    home.write("go.mod", "module ex\n");
    let test = "func TestA(t *testing.T) {\nt.Errorf(\"got 3\")\nt.Log(\"done\")\n}";
    home.write("a_test.go", &format!("package ex\nimport \"testing\"\n{test}"));
    let ended = home.uncached("test -n 1 --real-time -- go test", &[]).code(1);
    assert!(ended.out.contains("\n  a_test.go:4: got 3"), "{ended}");
}

#[test(needs(Namespaces, Mounts))]
fn an_accepted_test_covers_no_failure_that_is_only_counted() {
    let home = Home::with(
        "target: { test: { run: cat out; exit $CODE }, env: [CODE] }\naccept: { tests/known: by design }",
    );
    for (name, failures, exit, code) in
        [("known", 1, "1", 0), ("known", 2, "1", 1), ("", 1, "0", 2)]
    {
        let first = if name.is_empty() { "" } else { "test known ... FAILED\n" };
        let summary = format!("test result: FAILED. 0 passed; {failures} failed");
        home.write("out", &format!("running {failures} tests\n{first}{summary}\n"));
        let mut command = home.command(&["run", "w.yaml", "--real-time", "--no-shrink"]);
        let ended = Ended::from(command.env("CODE", exit).output().unwrap()).code(code);
        assert_eq!(ended.out.contains("tests/1-unnamed-failure"), code == 1, "{ended}");
    }
}

#[test(slow, needs(Kernel))]
fn a_workload_with_a_test_gets_exact_runs() {
    let home = Home::with("target: { test: { run: 'false' } }");
    let ended = home.uncached("run w.yaml --no-shrink", &[]).code(1);
    assert!(ended.replay().ends_with(" --exact"), "{ended}");
    let ended = home.uncached("replay w.yaml --seed 1", &[]).code(1);
    assert!(ended.replay().ends_with(" --exact"), "{ended}");
}

#[test(needs(Namespaces))]
fn a_workload_with_a_test_gets_the_reporters_unless_it_turns_them_off() {
    for (variables, code) in [("{}", 0), ("{ CHAOS_TEST_REPORTERS: '0' }", 1)] {
        let test = format!("{{ run: printenv NODE_OPTIONS, variables: {variables} }}");
        let home = Home::with(&format!("target: {{ test: {test} }}"));
        home.chaos(&["run", "w.yaml", "--real-time", "-n", "1"]).code(code);
    }
}

#[test(needs(Namespaces))]
fn a_cached_or_empty_result_is_unknown() {
    for (output, words) in [
        ("> Task :test FROM-CACHE", "pass `--rerun-tasks`"),
        ("test: cache hit, replaying logs 56d65ec1", "pass `--force`"),
        ("No tests were found!!!", "the command ran no test"),
        ("✔ a.test.js (2ms)\nℹ pass 1", "the command ran no test"),
    ] {
        let ended = shell(&Home::new(), "--real-time", &format!("echo '{output}'")).code(2);
        assert!(ended.words().contains(words), "{ended}");
    }
}

#[test(slow, needs(Namespaces, Program("node")))]
fn a_plain_script_is_a_test_of_node_but_a_file_without_tests_is_not() {
    let home = Home::new();
    home.write("plain.js", "require('node:assert').ok(true);");
    home.write("empty.js", "require('node:test');");
    shell(&home, "--real-time", "node --test --test-reporter=spec plain.js").code(0);
    shell(&home, "--real-time", "node --test --test-reporter=spec empty.js").code(2);
}

#[test(needs(Namespaces, Mounts))]
fn any_runner_can_give_junit_xml() {
    let home = Home::new();
    home.write("good.xml", r#"<testsuite><testcase name="a"/></testsuite>"#);
    home.write("bad.xml", r#"<testcase name="b"><failure message="got 3"/></testcase>"#);
    home.write(
        "dated.xml",
        r#"<testsuite timestamp="2001-01-01T00:00:00Z"><testcase name="a"/></testsuite>"#,
    );
    for (pattern, script, code, words) in [
        ("**/r*.xml", "mkdir -p x/y; ln -s .. x/up; cp good.xml x/y/r1.xml", 0, "a 0 2"),
        ("./reports/r.xml", "cp good.xml reports/r.xml", 0, "a 0 2"),
        ("*.xml", "cp bad.xml r.xml; false", 1, "b failed in 2 of 2 runs got 3"),
        ("r.xml", "exit 3", 1, "exit status: 3"),
        ("r.xml", "cp bad.xml r.xml", 2, "b failed, but the command exited with 0"),
        ("r.xml", "cp dated.xml r.xml", 2, "is dated 2001"),
        ("r.xml", "echo '<testsuite/>' > r.xml", 2, "wrote no JUnit XML"),
        ("r.xml", "true", 2, "wrote no JUnit XML"),
        ("good.xml", "true", 2, "wrote no JUnit XML"),
    ] {
        let ended =
            shell(&home, &format!("--real-time --test-results {pattern}"), script).code(code);
        assert!(ended.words().contains(words), "{script}: {ended}");
    }
}

#[test(needs(Namespaces, Mounts))]
fn a_missing_kernel_is_a_warning_that_can_be_denied() {
    let home = Home::with("target: { test: { run: cat tap } }");
    home.write("tap", "ok 1 - a\n1..1\n");
    for (subcommand, target) in [("test", &["--", "cat", "tap"][..]), ("run", &["w.yaml"])] {
        let test = |flags: &[&str]| {
            let line = [subcommand, "-n1", "--deny-warnings", "--format=json"];
            let mut command = home.command(&[&line, flags, target].concat());
            Ended::from(command.env("CHAOS_KERNEL", "none").output().unwrap())
        };
        assert_eq!(codes(&test(&[]).code(2)), ["unknown no-kernel"]);
        assert_eq!(codes(&test(&["--real-time"]).code(0)), ["note nothing-varied"]);
    }
}

#[test(needs(Namespaces, Mounts))]
fn a_race_report_of_a_child_process_fails_its_test() {
    let home = Home::new();
    let script = |line| {
        format!(
            "echo '=== RUN   TestA'; sh -c 'echo \"{line}\"' >&2; echo '--- PASS: TestA (0.00s)'"
        )
    };
    shell(&home, "--real-time", &script("no race")).code(0);
    for report in ["WARNING: DATA RACE", "WARNING: ThreadSanitizer: data race (pid=7)"] {
        let failed = shell(&home, "--real-time --junit j.xml", &script(report)).code(1);
        assert!(failed.out.contains("✗ TestA failed in 2 of 2 runs"), "{failed}");
        let junit = home.read("j.xml");
        assert!(junit.contains(r#"<testcase name="tests: TestA""#), "{junit}");
    }
}

#[test(slow, needs(Namespaces, Mounts, Program("go")))]
fn a_profile_of_go_keeps_its_content() {
    let home = Home::like("examples/flaky/go");
    home.write("cover.out", "mine");
    home.uncached("test -n 1 --real-time -- go test -run NoSuchTest -coverprofile cover.out", &[])
        .code(2);
    assert_eq!(home.read("cover.out"), "mine");
}

#[test(slow, needs(Kernel, PythonModule("pytest")))]
fn trials_run_only_the_failing_test_unless_it_needs_another() {
    for (check, runs_both) in [("False", false), ("not done", true)] {
        let home = Home::new();
        let tests = format!(
            "done = []\ndef test_first(): done.append(1)\ndef test_second(): assert {check}\n"
        );
        home.write("test_a.py", &tests);
        home.uncached("test -n 1 --seed 1 -- /usr/bin/python3 -m pytest", &[]).code(1);
        let run = home.campaign("reports").join("runs/1");
        let shrunk = [run.join("shrunk"), run].into_iter().find(|folder| folder.exists()).unwrap();
        let log = fs::read_to_string(shrunk.join("nodes/n1/stderr.log")).unwrap();
        assert_eq!(log.contains("1 passed"), runs_both, "{log}");
    }
}
