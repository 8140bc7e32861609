use super::{Diagnosis, GO_LOGS, TestScanner, without_framing};
use chaos_plan::facts::notes::TestOutcome;
use chaos_plan::plan::LoggedCrashes;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

/// In each, `a` passes, `b` fails with "got 3", and `c` is skipped.
const RUNS: [(&str, &str); 17] = [
    (
        "=== RUN   TestA\n✖ no\n--- FAIL: TestFake (0.00s)\nx--- PASS: TestA (0.10s)\n=== RUN   TestB\n\
         === RUN   TestB/x\n    b_test.go:7: got 3\n=== RUN   TestB/y\n    b_test.go:8: well\n\
         --- FAIL: TestB (2.00s)\n    --- FAIL: TestB/x (2.00s)\n    --- PASS: TestB/y (0.00s)\nFAIL",
        "TestA=Passed TestB=Failed",
    ),
    (
        "\x16=== RUN   TestB\n\x16=== RUN   TestA\n\x16=== NAME  TestB\n    b_test.go:7:\n        got 3\n\
         \x16=== NAME  TestA\n    a_test.go:1: well\n--- FAIL: TestA (0.00s)\n\
         \x16--- FAIL: TestB (0.00s)\n\x16--- PASS: TestA (0.00s)\n\x16FAIL",
        "TestB=Failed TestA=Passed",
    ),
    ("--- FAIL: TestB (0.00s)\n    b_test.go:7: got 3\nFAIL\nFAIL\tex\t0.1s", "TestB=Failed"),
    (
        r#"{"Action":"run","Test":"TestB"}
{"Action":"output","Test":"TestB","Output":"    b_test.go:7: got 3\n"}
{"Action":"fail","Test":"TestB","Elapsed":0.1}"#,
        "TestB=Failed",
    ),
    (
        "running 3 tests\nthread 'a' panicked at a.rs:1:1:\nexpected\ntest a - should panic ... ok\n\
         test b ... hello\nFAILED\ntest c ... ignored, slow\n---- b stdout ----\n\
         thread 'b' (7) panicked at a.rs:2:1:\ngot 3\nnote: run\ntest result: FAILED. 1 passed; 1 failed; 1 ignored",
        "a=Passed b=Failed c=Skipped",
    ),
    (
        r#"{ "type": "suite", "event": "started", "test_count": 1 }
{ "type": "test", "name": "b", "event": "failed", "stdout": "thread 'b' panicked at a.rs:\ngot 3" }"#,
        "b=Failed",
    ),
    (
        "    Starting 2 tests across 1 binary\n  TRY 1 FAIL [   0.1s] r a\nrunning 1 test\ntest a ... FAILED
  TRY 2 PASS [   0.1s] (1/2) r a\n        FAIL [   0.1s] (2/2) r b\n    thread 'b' panicked at a.rs:
    got 3\n\n     Summary [   0.1s] 2 tests run: 1 passed, 1 failed, 0 skipped",
        "r a=Passed r b=Failed",
    ),
    (
        "== test session starts ==\nERROR t.py::x\n== short test summary info ==\nPASSED t.py::a\n\
         \x1b[31mFAILED\x1b[0m t.py::b[1] - got 3\n== 1 failed, 1 passed in 0.1s ==",
        "t.py::a=Passed t.py::b[1]=Failed",
    ),
    (
        "test_a (T)\nDoc. ... ok\ntest_b (T) ... FAIL\ntest_c (T) ... skipped 'db'\n\n\
         ======================================================================\nFAIL: test_b (T)\n\
         Traceback (most recent call last):\n  File\nAssertionError: got 3\n\nRan 3 tests in 0.0s\n\n\
         FAILED (failures=1, skipped=1)",
        "test_a (T)=Passed test_c (T)=Skipped test_b (T)=Failed",
    ),
    ("ok 1 - a\nnot ok 2 - b\n  error: |-\n    got 3\nnot ok 3 c # TODO x\nok then\n1..3", "a=Passed b=Failed c=Skipped"),
    ("FAIL ./t.js\n  ● Console\n  ● s › b\n\n    got 3\nTests:       1 failed, 1 total", "t.js > s > b=Failed"),
    (" RUN  v3.2.4 /x\n⎯⎯ Failed Tests 1 ⎯⎯\n FAIL  t.js > b\nError: got 3\n      Tests  1 failed (1)", "t.js > b=Failed"),
    (
        "  1 passing (2ms)\n  1 pending\n  1 failing\n\n  1) s\n       b:\n     Error: got 3",
        "s > b=Failed unnamed test 1=Skipped",
    ),
    ("✔ a (1.2ms)\n✖ b (3ms)\nℹ pass 1\nℹ fail 1\n✖ failing tests:\n✖ b (3ms)\n  Error: got 3", "a=Passed b=Failed"),
    ("JUnit version 4.13.2\n.E.\nThere was 1 failure:\n1) b(T)\ngot 3\nTests run: 2,  Failures: 1", "b(T)=Failed"),
    ("Failures (1):\n  JUnit Jupiter:T:b()\n    => got 3\n[         1 tests failed          ]", "T:b()=Failed"),
    (
        "│ iterations │ 1 │ 0 │\n│ requests │ 3 │ 0 │\n  #  failure  detail\n 01.  JSONError   \n   Unexpected 'g'\n   got 3
   ^\n   at test-script\n   inside \"s / b\"  \n\n 02.  AssertionError  has d\n   no\n   at assertion:0\n   inside \"d\"",
        "s / b=Failed d=Failed",
    ),
];
const NOISE: &str =
    "✖ 1 problem (0 errors, 1 warning)\n✕ lint (3 ms)\nFAILED t.py::x\nFAIL lint\n  1) x:\n";

fn scan(output: &str) -> (String, TestScanner) {
    let mut scanner = TestScanner::default();
    output.lines().for_each(|line| scanner.line(line));
    (listed(&scanner), scanner)
}

fn listed(scanner: &TestScanner) -> String {
    let results = scanner.results().into_iter();
    results.map(|test| format!("{}={:?}", test.name, test.outcome)).collect::<Vec<_>>().join(" ")
}

#[test]
fn each_runner_names_its_failure_with_its_message() {
    for (output, results) in RUNS {
        let (found, scanner) = scan(&format!("{NOISE}{output}"));
        assert_eq!(found, results);
        assert!(!scanner.has_tested_nothing(), "{output}");
        let message = scanner.diagnosis().message.unwrap_or_default();
        assert!(message.ends_with("got 3"), "{output}: {message}");
    }
}

#[test]
fn a_message_names_the_line_that_failed() {
    let log = "    a_test.go:6: bad\n    panic.go:694: deferred\n        more\n    a_test.go:3: cleanup\n";
    let traceback = "Traceback (most recent call last):\n  File \"/a/t.py\", line 7, in test_b\nKeyError\n\n\
        During handling of the above exception, another exception occurred:\n\n\
        Traceback (most recent call last):\n  File \"/a/t.py\", line 9, in test_b\n    check()\n  \
        File \"/lib/l.py\", line 4, in check\n    assert False\nAssertionError\n  a\n- b\n";
    let setup = "Traceback (most recent call last):\n  File \"/a/t.py\", line 3, in setUp\n  \
        File \"/lib/l.py\", line 4, in check\nKeyError\n";
    let group = "  + Exception Group Traceback (most recent call last):\n  |   File \"/a/t.py\", line 5, in test_b\n  \
        | ExceptionGroup: g\n  +-+--- 1 ---\n    | KeyError\n    +------\n";
    let unittest = |traceback: &str| {
        let rule = "=".repeat(70);
        format!("{rule}\nFAIL: test_b (T)\n{traceback}\nRan 1 test in 0.0s\n\nFAILED (failures=1)")
    };
    for (output, expected) in [
        (format!("=== RUN   TestA\n{log}--- FAIL: TestA (0.00s)\nFAIL"), "a_test.go:6: bad"),
        (format!("--- FAIL: TestA (0.00s)\n{log}FAIL"), "a_test.go:6: bad"),
        (unittest(traceback), "t.py:9: AssertionError"),
        (unittest(setup), "t.py:3: KeyError"),
        (unittest(group), "t.py:5: ExceptionGroup: g"),
    ] {
        assert_eq!(scan(&output).1.diagnosis().message.as_deref(), Some(expected), "{output}");
    }
}

#[test]
fn a_message_of_javascript_names_the_innermost_line_outside_of_libraries() {
    let stack = "at eq (/p/node_modules/chai/a.js:9:1)\n      at new Promise (<anonymous>)\n      \
                 at f (/p/t.js:7:3)\n      at /p/t.js:2:1";
    let node = "ℹ fail 1\n✖ failing tests:\n\ntest at t.js:2:1\n✖ b (3ms)\n  Error:\n  \n  got 3";
    let jest = "FAIL t.js\n  ● b\n\n    Error:\n    got 3\n\n    > 7 | f()\n        | ^\n";
    let vitest = " RUN  v5.1.2 /p\n⎯⎯ Failed Tests 1 ⎯⎯\n FAIL  t.js > b\nError: got 3\n- Expected";
    for (output, place) in [
        (format!("{node}\n      {stack} {{\n    code: 1\n  }}"), "t.js:7"),
        (format!("{node}\n\ntest at t.js:4:1\n⚠ c (1ms) # TODO\n  Error\n      {stack}"), "t.js:2"),
        (format!("{jest}\n      {stack}\nTests:       1 failed, 1 total"), "t.js:7"),
        (format!("  0 passing (2ms)\n  1 failing\n  1) b:\n     Error: got 3\n      {stack}"), "t.js:7"),
        (format!("{vitest}\n ❯ f t.js:7:3\n      7| f()\n      Tests  1 failed (1)"), "t.js:7"),
        (
            "not ok 1 - b\n  error: 'Error: got 3'\n  code: 1\n  stack: |-\n    f (/p/t.js:7:3)\n1..1".to_owned(),
            "t.js:7",
        ),
    ] {
        let message = scan(&output).1.diagnosis().message;
        assert_eq!(message, Some(format!("{place}: Error: got 3")), "{output}");
    }
}

#[test]
fn a_log_line_of_go_does_not_replace_an_error() {
    let output = "=== RUN   TestA\n    a_test.go:6: bad\n    a_test.go:8: done\n        more\n--- FAIL: TestA (0.00s)";
    let mut scanner = TestScanner::default().for_script(&format!("./a.test{GO_LOGS}a_test.go:8"));
    output.lines().for_each(|line| scanner.line(line));
    assert_eq!(scanner.diagnosis().message.as_deref(), Some("a_test.go:6: bad"));
}

#[test]
fn a_failure_that_is_only_counted_is_unnamed() {
    let counts = [
        ("1 failed", "3 failed"),
        ("failures=1", "failures=2, errors=1, expected failures=5"),
        ("1 failing", "3 failing"),
        ("fail 1", "fail 2\nℹ cancelled 1"),
        ("Failures: 1", "Failures: 3"),
        ("1 tests failed", "3 tests failed"),
        ("│ 3 │ 0 │", "│ 3 │ 0 │\n│ assertions │ 4 │ 4 │"),
        ("1..3", "1..3\n# fail 3"),
    ];
    let mut compared = 0;
    for (output, _) in RUNS {
        assert_eq!(scan(output).1.unnamed_failures(), 0, "{output}");
        // The failed attempt of nextest's sample has a name too.
        let output = output.replace("TRY 1 FAIL", "TRY 1 PASS");
        if let Some((old, new)) = counts.iter().find(|(old, _)| output.contains(old)) {
            assert_eq!(
                scan(&output.replace(old, new)).1.diagnosis().unnamed_failures,
                2,
                "{output}"
            );
            compared += 1;
        }
    }
    assert_eq!(compared, 12);
    let subtests = "== short test summary info ==\nSUBFAILED[a b] (i=1) t.py::b - got 3\n\
                    FAILED t.py::b - contains 1 failed subtest\n== 2 failed in 0.1s ==";
    let (results, scanner) = scan(subtests);
    assert_eq!((&*results, scanner.unnamed_failures()), ("t.py::b=Failed", 0));

    let (_, mut scanner) = scan(" RUN  v5.1.2 /p\n      Tests  1 failed (1)\n     Errors  1 error");
    scanner.event(r#"{"runner":"vitest","name":"b","outcome":"failed"}"#);
    assert_eq!(scanner.unnamed_failures(), 1);
    let many = Vec::from_iter((1..=53).map(|number| format!("not ok {number} - t{number}")));
    assert_eq!(scan(&format!("1..53\n{}", many.join("\n"))).1.unnamed_failures(), 2);
}

#[test]
fn no_id_stands_for_two_failures() {
    assert_eq!(scan("1..2\nnot ok 1 - a b\nnot ok 2 - a-b").1.unnamed_failures(), 1);
    let failure = |number| format!("  {number}) s\n       saves:\n     Error: lost\n\n");
    let mocha = format!("  0 passing (1ms)\n  2 failing\n\n{}{}", failure(1), failure(2));
    assert_eq!(scan(&mocha).0, "s > saves=Failed s > saves #2=Failed");
}

#[test]
fn node_names_each_failure_that_it_counts() {
    let tree = "✖ a (1ms) # EXPECTED FAILURE\n✔ b (1ms) # EXPECTED FAILURE\n▶ p\n  ✖ c\n✖ p (1ms)\n\
                ℹ fail 2\nℹ cancelled 1\n✖ failing tests:\n";
    let list = "test at t.js:1:1\n✖ a (1ms) # EXPECTED FAILURE\ntest at t.js:2:1\n✖ c\n\
                test at t.js:3:1\n✖ d (1ms) # later";
    let (results, scanner) = scan(&format!("{tree}{list}"));
    assert_eq!((&*results, scanner.unnamed_failures()), ("b=Passed a=Failed c=Failed", 0));
    assert_eq!(scan(tree).1.unnamed_failures(), 2);
}

#[test]
fn a_go_package_that_does_not_compile_has_failed() {
    let (results, scanner) = scan("ok  \tex/a\t0.1s\nFAIL\tex/b [build failed]\nFAIL");
    assert_eq!(results, "ex/b=Failed");
    assert_eq!(scanner.diagnosis().message.as_deref(), Some("build failed"));
}

#[test]
fn tests_that_were_cached_or_only_planned_are_noticed() {
    for (output, words) in [
        ("ok  \tex/a\t0.1s\nok  \tex/b\t(cached)\tcoverage: 50.0% of statements", Some("ex/b")),
        ("=== RUN   TestA\n--- PASS: TestA (0.00s)\nPASS\nok  \tex\t(cached)", Some("ex")),
        (r#"{"Action":"output","Package":"ex","Output":"ok  \tex\t(cached)\n"}"#, Some("ex")),
        ("ok  \tex/a\t0.1s\nok  \tex/b\t(cached) [no tests to run]", None),
        ("TAP version 13\n1..3\nok 1", Some("lacks 2 ")),
        ("1..2\nok 1\n1..1\nok 1", Some("lacks 1 ")),
        ("1..1\n    ok 1\n    1..1\nok 1\nok 1\nok 2\n1..2\nok", None),
    ] {
        let (_, scanner) = scan(output);
        assert_eq!(scanner.omission().is_some(), words.is_some(), "{output}");
        assert!(scanner.omission().unwrap_or("").contains(words.unwrap_or("")), "{output}");
    }
}

/// With words of the reason, if tests were cached.
const CACHES: [(&str, Option<&str>); 9] = [
    ("> Task :test FROM-CACHE\nBUILD SUCCESSFUL in 4s", Some("Gradle did not run `:test`")),
    ("> Task :a:test\n> Task :b:integrationTest UP-TO-DATE", Some(":b:integrationTest")),
    ("> Task :compileTestJava FROM-CACHE\n> Task :cleanTest UP-TO-DATE\n> Task :test", None),
    ("test: cache hit, replaying logs 56d65ec1", Some("Turborepo did not run `test`")),
    ("web:test:unit: cache hit, suppressing logs 56d65ec1", Some("web:test:unit")),
    ("test-utils:build: cache hit, replaying logs 56d65ec1\nweb:test: cache miss", None),
    ("web:test: cache hit for user 7", None),
    ("ok 1\n1..1\n  Time:    9ms >>> FULL TURBO\n\n", Some("ran no task")),
    ("  Time:    9ms >>> FULL TURBO\n\nok 1\n1..1", None),
];

#[test]
fn a_cached_test_task_is_noticed_although_its_report_is_restored() {
    for (output, words) in CACHES {
        let (_, mut scanner) = scan(output);
        scanner.junit_xml(r#"<testcase name="a"/>"#);
        assert_eq!(scanner.omission().is_some(), words.is_some(), "{output}");
        assert!(scanner.omission().unwrap_or("").contains(words.unwrap_or("")), "{output}");
    }
}

#[test]
fn a_file_in_which_node_selected_nothing_is_no_test() {
    for (output, is_empty) in [
        ("✔ a.test.js (2ms)\n✔ test/b.mjs (2ms)\nℹ pass 2\nℹ fail 0", true),
        ("TAP version 13\n1..0\nok 1 - a.js\n1..0\nok 2 - b.js\n1..2\n# pass 2", true),
        ("✔ a.test.js (2ms)\n✔ runs on Node.js (2ms)\nℹ pass 2\nℹ fail 0", false),
        ("▶ a.js\n  ✔ b.js (1ms)\n✔ a.js (2ms)\nℹ pass 1\nℹ fail 0", false),
        ("TAP version 13\nok 1 - a\n1..0\nok 2 - b.js\n1..2\n# pass 2", false),
    ] {
        let (_, mut scanner) = scan(output);
        assert_eq!(
            (scanner.has_tested_nothing(), scanner.omission()),
            (is_empty, None),
            "{output}"
        );
        scanner.event(r#"{"runner":"script"}"#);
        assert!(!scanner.has_tested_nothing(), "{output}");
    }
}

#[test]
fn a_tap_stream_that_bails_out_has_failed() {
    let (results, scanner) = scan("1..3\nok 1 - a\nBail out! no db");
    assert_eq!(results, "a=Passed Bail out!=Failed");
    assert_eq!(scanner.diagnosis().message.as_deref(), Some("no db"));
}

#[test]
fn text_of_no_runner_has_no_tests() {
    let (found, scanner) = scan(&format!("{NOISE}not ok 1 - x\ntest x ... FAILED\n✔ x (1ms)"));
    assert!(found.is_empty() && scanner.failed().is_none() && !scanner.has_tested_nothing());
}

#[test]
fn an_unfinished_test_is_blamed_only_if_it_is_known() {
    let two = "=== RUN   TestA\n=== RUN   TestB\npanic: nil map\n";
    assert_eq!(scan(two).1.diagnosis().test, None);
    let (_, scanner) = scan(&format!("{two}\ngoroutine 7 [running]:\nex.TestB.func1()"));
    let (test, message) = (Some("TestB".to_owned()), Some("panic: nil map".to_owned()));
    assert_eq!(
        scanner.diagnosis(),
        Diagnosis {
            test,
            is_unfinished: true,
            message,
            stopped_early: true,
            ..Diagnosis::default()
        }
    );

    let (_, mut scanner) =
        scan("=== RUN   TestA\n=== PAUSE TestA\n=== RUN   TestB\n=== RUN   TestC");
    scanner.timed_out();
    assert_eq!(scanner.diagnosis().test.as_deref(), Some("TestB"));
}

#[test]
fn an_empty_selection_has_tested_nothing() {
    for output in [
        "testing: warning: no tests to run\nPASS",
        "--- PASS: TestA (0.00s)\ntesting: warning: no tests to run\nPASS",
        "ok  \tex\t0.1s [no tests to run]",
        "testing: warning: no tests to run\nPASS\nok  \tex\t0.1s",
        "running 0 tests",
        "== 3 deselected in 0.01s ==",
        "1 test collected in 0.00s",
        "1..0",
        "ok 1 # skip no db\n1..1\nok\nAll tests successful.",
        "Files=1, Tests=0\nResult: NOTESTS",
        "TAP version 13\n    ok 1 - a # SKIP\nok 1 - suite\n1..1",
        "Ran 2 tests in 0.000s\n\nOK (skipped=2)",
        "Tests:       2 skipped, 2 total",
        " RUN  v3.2.4 /x\n      Tests  2 skipped (2)",
        "  0 passing (1ms)",
        "JUnit version 4.13.2\nI\nOK (0 tests)",
        "[INFO] --- surefire:3.2.5:test (default-test) @ a ---",
        "> Task :app:test UP-TO-DATE",
    ] {
        assert!(scan(output).1.has_tested_nothing(), "{output}");
    }
    for output in [
        "running 0 tests\nrunning 1 test\ntest a ... ok",
        "Ran 2 tests in 0.000s\n\nOK (skipped=1)",
        "s.\nRan 1 test in 0.000s\n\nOK (skipped=1)",
        "running 0 tests\ntest result: ok. 2 passed; 0 failed; finished in 0.00s",
        "1 passed, 1 skipped in 0.02s",
        "1..2\nok # skip\nok",
        "testing: warning: no tests to run\nBenchmarkA-4 \t 1\t 90 ns/op\nPASS",
        "?   \tcmd\t[no test files]\nok  \tex\t0.1s",
        "testing: warning: no tests to run\nPASS\nok  \tex\t0.1s\nPASS\nok  \tex\t0.1s",
        "=== RUN   TestA\n--- PASS: TestA (0.00s)\nPASS\ntesting: warning: no tests to run\nPASS",
    ] {
        assert!(!scan(output).1.has_tested_nothing(), "{output}");
    }
    assert!(scan("No tests found, exiting with code 1").1.has_found_nothing());
    assert!(!scan("Tests:       0 total").1.has_found_nothing());
}

#[test]
fn a_listing_of_ctest_is_an_omission_unless_tests_also_ran() {
    let listed = "Test project /b\n  Test #1: a\n\nTotal Tests: 1\n";
    for output in [listed, "Test project /b\n\nTotal Tests: 0"] {
        assert!(scan(output).1.omission().is_some_and(|why| why.contains("`-N`")), "{output}");
    }
    let ran = "Test project /b\n    Start 1: a\n1/1 Test #1: a ...   Passed    0.00 sec\n\n\
               100% tests passed, 0 tests failed out of 1\n\nTotal Test time (real) =   0.00 sec\n";
    for output in [
        [listed, ran],
        [ran, listed],
        [listed, "running 1 test\ntest a ... ok"],
        ["Total Tests: 1\n", "Passed: 1"],
    ] {
        assert_eq!(scan(&output.concat()).1.omission(), None, "{output:?}");
    }
}

#[test]
fn events_replace_the_text_of_their_runner() {
    let (_, mut scanner) = scan("FAIL t.js\n  ● printed\nTests:       1 failed, 1 total");
    scanner.event(r#"{"runner":"jest"}"#);
    assert!(scanner.has_tested_nothing() && scanner.failed().is_none());
    scanner.event(r#"{"runner":"jest","name":"b","outcome":"failed","message":"got\n3"}"#);
    scanner.event(r#"{"runner":"jest","na"#);
    assert_eq!(scanner.diagnosis().message.as_deref(), Some("got 3"));
}

#[test]
fn junit_xml_is_read_up_to_an_error() {
    let mut scanner = TestScanner::default();
    scanner.junit_xml(
        r#"<testsuite><testcase name="a"><flakyFailure message="once"/></testcase>
        <testcase classname="T" name="b"><failure message="got &lt;3&gt;"/></testcase>
        <testcase name="c"><skipped/></testcase><testcase name="d"/><testcase na"#,
    );
    let outcomes: Vec<_> = scanner.results().iter().map(|it| it.outcome).collect();
    assert_eq!(format!("{outcomes:?}"), "[Passed, Failed, Skipped, Passed]");
    assert_eq!(scanner.failed(), Some("T.b"));
    assert_eq!(scanner.diagnosis().message.as_deref(), Some("got <3>"));
}

const REPORT: &str = r#"<testsuite timestamp="1970-01-01T01:00:50+01:00"><testcase classname="a" name="a"/>
    <testcase name="b" status="disabled"/><testcase classname="test" name="c.js"/></testsuite>"#;

fn with_report(output: &str, xml: &str) -> TestScanner {
    let mut scanner = TestScanner::with_reports("out.xml");
    output.lines().for_each(|line| scanner.line(line));
    scanner.junit_file("out.xml", xml.as_bytes(), &(50..=60));
    scanner
}

#[test]
fn named_reports_replace_passes_in_the_text_but_hide_no_failure() {
    let passed = with_report("running 1 test\ntest x ... ok", REPORT);
    let results: Vec<_> =
        passed.results().iter().map(|it| format!("{}={:?}", it.name, it.outcome)).collect();
    assert_eq!(results, ["a=Passed", "b=Skipped", "test.c.js=Skipped"]);
    assert_eq!(passed.omission(), None);
    assert_eq!(with_report("not ok 1 - x\n1..1", REPORT).failed(), Some("x"));
    assert!(with_report("ok 1 - x\n1..1", "<testsuite/>").omission().is_some());
}

#[test]
fn a_report_with_another_date_was_cached() {
    for (time, is_cached) in [("00:49+01:00", true), ("01:01+01:00", true), ("00:49", false)] {
        let scanner = with_report("", &REPORT.replace("00:50+01:00", time));
        assert_eq!(scanner.omission().is_some(), is_cached, "{time}");
    }
}

const GO_FAILURE: &str = "=== RUN   TestA\n    a_test.go:13: known\n--- FAIL: TestA (0.00s)\n";
const QUIET_GO_FAILURE: &str = "--- FAIL: TestA (0.00s)\n    a_test.go:13: known\n";
const RUST_FAILURE: &str = "running 2 tests\ntest a ... FAILED\n";

/// The further failures, with `?` for one without a name, and whether tests were left.
fn aftermath(scanner: TestScanner) -> (String, bool) {
    let diagnosis = scanner.diagnosis();
    let mut names: Vec<_> = diagnosis.also_unfinished.iter().map(|test| &*test.name).collect();
    names.extend(diagnosis.has_unexplained_exit.then_some("?"));
    (names.join(" "), diagnosis.stopped_early)
}

#[test]
fn a_failed_test_does_not_explain_a_later_hang_or_exit() {
    let hang = "panic: test timed out after 1s\n\ngoroutine 5 [chan receive]:\ntesting.(*T).Parallel(0x1)\n\
                ex.TestP(0x1)\n\ngoroutine 19 [select]:\nex.com/shop.TestB(0xc0?)";
    let parallel = "=== RUN   TestB\n=== PAUSE TestB\n=== RUN   TestA\n=== CONT  TestB\n";
    for (first, rest, further) in [
        (GO_FAILURE, "=== RUN   TestB\n04:56:24 new", "TestB"),
        (GO_FAILURE, "=== RUN   TestB\npanic: test timed out after 1s", "TestB"),
        (GO_FAILURE, "=== RUN   TestB\nFAIL\tex/a\t0.1s\n=== RUN   TestC", "TestB TestC"),
        (GO_FAILURE, "=== RUN   TestA", "?"),
        (GO_FAILURE, "FAIL\npanic: init", "?"),
        (GO_FAILURE, "FAIL\nFAIL\tex/a\t0.1s\npanic: init\nFAIL\tex/b\t0.1s", "?"),
        (GO_FAILURE, "panic: known [recovered]\nFAIL\tex\t0.1s", ""),
        (parallel, "--- FAIL: TestA (0.00s)\npanic: known [recovered]", ""),
        (QUIET_GO_FAILURE, hang, "TestB"),
        (QUIET_GO_FAILURE, "new\nexit status 1\nFAIL\tex\t0.1s\nFAIL", "?"),
        (RUST_FAILURE, "test b ... ", "b"),
        (RUST_FAILURE, "running 0 tests\ntest result: ok. 0 passed", "?"),
        (RUST_FAILURE, "test result: FAILED. 1 passed; 1 failed\nrunning 3 tests", "?"),
    ] {
        let (_, scanner) = scan(&format!("{first}{rest}"));
        assert_eq!(aftermath(scanner), (further.to_owned(), true), "{rest}");
    }
    for end in [TestScanner::killed, TestScanner::timed_out] {
        let (_, mut scanner) = scan(&format!("{GO_FAILURE}FAIL"));
        end(&mut scanner);
        assert_eq!(aftermath(scanner), ("?".to_owned(), true));
    }
}

#[test]
fn a_runner_that_reaches_its_summary_has_run_all_tests() {
    // The samples of JSON have no summary.
    for (output, _) in RUNS.iter().filter(|(output, _)| !output.starts_with('{')) {
        assert_eq!(aftermath(scan(output).1), (String::new(), false), "{output}");
    }
}

#[test]
fn the_output_shows_that_tests_were_left() {
    let cargo = "error: test failed, to rerun pass `--lib`";
    for output in [
        cargo,
        "    Starting 4 tests across 2 binaries\n     Summary [   0.034s] 1/4 tests run: 1 failed",
        "!!!! stopping after 1 failures !!!!\n1 failed in 0.02s",
        "Test Suites: 1 failed, 1 of 2 total\nTests:       1 failed, 1 total",
        " RUN  v3.2.4 /x\n      Tests  1 failed (2)",
        "> mocha --bail\n  0 passing (1ms)",
        "1..1\nok 1\nBail out!",
        "1..2\nnot ok 1",
        "TAP version 13\nnot ok 1",
        "[INFO] web ........ SKIPPED",
    ] {
        assert_eq!(aftermath(scan(output).1), (String::new(), true), "{output}");
    }
    assert!(!scan(&format!("{cargo}\nerror: 1 target failed:")).1.diagnosis().stopped_early);
}

#[test]
fn the_command_line_shows_that_tests_were_left() {
    for (command, stops) in [
        ("exec ./a.test '-test.failfast=true'", true),
        ("GOFLAGS=-failfast make test", true),
        ("python3 -m unittest -vf", true),
        ("node_modules/.bin/mocha -b", true),
        ("go test -failfast=false", false),
        ("vitest --bail 0", false),
        ("cargo test --no-fail-fast", false),
        ("sh -x -c 'pytest -rx'", false),
        ("python3 -m unittest -b; rm -f log", false),
    ] {
        let mut scanner = TestScanner::default();
        scanner.command(command);
        assert_eq!(scanner.diagnosis().stopped_early, stops, "{command}");
    }
}

#[test]
fn a_reporter_knows_whether_tests_were_left() {
    for (rest, further, stops) in [
        (&[r#""stopped_early":false"#][..], "", false),
        (&[r#""name":"b""#, r#""stopped_early":true"#], "", true),
        (&[r#""name":"b""#], "b", true),
        (&[], "?", true),
    ] {
        let mut scanner = TestScanner::default();
        scanner.command("mocha --bail");
        for fields in [r#""name":null"#, r#""name":"a","outcome":"failed""#].iter().chain(rest) {
            scanner.event(&format!(r#"{{"runner":"mocha",{fields}}}"#));
        }
        assert_eq!(aftermath(scanner), (further.to_owned(), stops), "{rest:?}");
    }
}

#[test]
fn tests_with_one_name_are_distinguished_in_text() {
    let go = format!("{GO_FAILURE}FAIL\n");
    for (output, results) in [
        (
            "# Subtest: s\n    not ok 1 - a\nnot ok 1 - s\n# Subtest: t\n    ok 1 - a\n    ok 2 - b\nok 2 - t\n1..2",
            "s > a=Failed s=Failed t > a=Passed b=Passed",
        ),
        ("# Subtest: a\nok 1 - a\n# Subtest: a\nnot ok 2 - a\n1..2", "a=Passed a #2=Failed"),
        (
            "▶ s\n  ✖ a (1ms)\n▶ t\n  ✖ a (1ms)\nℹ fail 2\n✖ failing tests:\n✖ a (1ms)\n✖ a (1ms)",
            "s > a=Failed t > a=Failed",
        ),
        (&go.repeat(3), "TestA=Failed"),
        (&(go.repeat(2) + &go.replace("a_test", "b_test")), "TestA=Failed TestA #2=Failed"),
    ] {
        assert_eq!(scan(output).0, results);
    }
}

#[test]
fn a_test_is_identified_by_its_package_and_its_name() {
    let go = |result| format!("=== RUN   TestA\n--- {result}: TestA (0.00s)\nPASS\n");
    let summed = |result, package| format!("{}ok  \t{package}\t0.1s\n", go(result));
    let json = |action, package| {
        format!(r#"{{"Action":"{action}","Package":"{package}","Test":"TestA"}}{}"#, '\n')
    };
    let rust = |result, path| {
        format!(
            "     Running tests/it.rs (deps/{path})\nrunning 1 test\ntest a ... {result}\ntest result: ok. 1 passed\n"
        )
    };
    for (output, results) in [
        (summed("PASS", "a") + &summed("SKIP", "b"), "a > TestA=Passed b > TestA=Skipped"),
        (summed("PASS", "a") + &summed("SKIP", "a"), "TestA=Passed"),
        (
            summed("PASS", "a") + &summed("PASS", "b") + &summed("PASS", "a"),
            "a > TestA=Passed b > TestA=Passed",
        ),
        (
            format!("chaos: testing a\n{}chaos: testing b\n{}", go("SKIP"), go("PASS")),
            "a > TestA=Skipped b > TestA=Passed",
        ),
        (
            json("run", "a") + &json("run", "b") + &json("pass", "a") + &json("skip", "b"),
            "a > TestA=Passed b > TestA=Skipped",
        ),
        (rust("ok", "it-01") + &rust("ignored", "it-02"), "it > a=Passed it #2 > a=Skipped"),
        (rust("ok", "it-01") + &rust("ignored", "it-01"), "a=Passed"),
    ] {
        assert_eq!(scan(&output).0, results, "{output}");
    }
    let crash = summed("PASS", "a") + "=== RUN   TestA\npanic: no\nFAIL\tb\t0.1s";
    assert_eq!(scan(&crash).1.diagnosis().test.as_deref(), Some("b > TestA"));
}

#[test]
fn a_subtest_has_the_package_of_its_parent() {
    let go = |result: &str| {
        format!(
            "=== RUN   TestA\n--- {result}: TestA (0.00s)\n    --- {result}: TestA/x (0.00s)\n{result}\n"
        )
    };
    for output in [
        format!("chaos: testing a\n{}chaos: testing b\n{}", go("FAIL"), go("PASS")),
        format!("{}FAIL\ta\t0.1s\n{}ok  \tb\t0.1s", go("FAIL"), go("PASS")),
    ] {
        let subtests = format!("{:?}", scan(&output).1.subtests());
        assert_eq!(subtests, r#"{"a > TestA/x": Failed, "b > TestA/x": Passed}"#, "{output}");
    }
}

#[test]
fn a_race_report_fails_the_test_that_was_running() {
    let go = "=== RUN   TestA\n--- PASS: TestA (0.00s)\n=== RUN   TestB\n==================\nWARNING: DATA RACE
Write at 0x00c0 by goroutine 7:\n  runtime.mapassign()\n      /usr/lib/go/src/runtime/map.go:203 +0x0
  main.vote()\n      /p/vote.go:15 +0x44\n\nPrevious read at 0x00c0 by main goroutine:\n  main.main()
      /p/main.go:17 +0x1\n==================\n--- PASS: TestB (0.00s)\nPASS";
    let tsan =
        "WARNING: ThreadSanitizer: data race (pid=7)\n  Write of size 4 at 0x7f by thread T1:
    #0 work /p/a.c:7 (a+0x1)\nok 1 - a\n1..1";
    let allowing = |pattern: &str| LoggedCrashes::Except { allow: vec![pattern.to_owned()] };
    for (output, setting, race, results) in [
        (
            go,
            allowing("other"),
            "data race between vote.go:15 and main.go:17",
            "TestA=Passed TestB=Failed",
        ),
        (go, allowing("main.vote"), "", "TestA=Passed TestB=Passed"),
        (go, LoggedCrashes::Fail(false), "", "TestA=Passed TestB=Passed"),
        (tsan, LoggedCrashes::default(), "data race at a.c:7", "a=Passed"),
    ] {
        let (_, mut scanner) = scan(output);
        assert_eq!(scanner.fail_for_races(&setting).unwrap_or_default(), race);
        assert_eq!(listed(&scanner), results);
    }
}

#[test]
fn the_suites_of_a_report_qualify_names_and_can_fail() {
    let suite = |attributes, body| format!("<testsuite {attributes}>{body}</testsuite>");
    let failed = "<testcase name='a'><failure/></testcase>";
    let todo = "<testcase name='a'><skipped type='todo'/><failure/></testcase>";
    for (xml, expected) in [
        (suite("name='s'", failed) + &suite("name='t'", failed), "s > a=Failed t > a=Failed"),
        (suite("name='s'", failed).repeat(2), "a=Failed"),
        (suite("name='s'", "<error message='setup'/>"), "s=Failed"),
        (suite("name='s' errors='1'", "<testcase name='a'/>"), "a=Passed s=Failed"),
        (suite("name='s' failures='2'", failed), "a=Failed s=Failed"),
        (suite("failures='1'", "<testcase name='a'><flakyFailure/></testcase>"), "a=Passed"),
        (suite("failures='1'", todo), "a=Skipped"),
    ] {
        let scanner = with_report("", &format!("<testsuites failures='1'>{xml}</testsuites>"));
        let results: Vec<_> = scanner
            .results()
            .iter()
            .map(|test| format!("{}={:?}", test.name, test.outcome))
            .collect();
        assert_eq!(results.join(" "), expected);
    }
}

#[test]
fn a_report_is_decoded_or_its_defect_is_named() {
    let marked = format!("\u{feff}<?xml version='1.0' encoding='UTF-16'?>{REPORT}");
    let oversize = [b"</a>".to_vec(), vec![b' '; super::LARGEST_REPORT]].concat();
    for (bytes, words) in [
        (marked.clone().into_bytes(), None),
        (marked.encode_utf16().flat_map(u16::to_le_bytes).collect(), None),
        (marked.encode_utf16().flat_map(u16::to_be_bytes).collect(), None),
        (REPORT.encode_utf16().flat_map(u16::to_le_bytes).collect(), None),
        (b"<testsuite></a>".to_vec(), Some("`r.xml` is cut off or malformed")),
        (b"{}".to_vec(), Some("malformed")),
        (b"<testsuite tests='2'/>".to_vec(), Some("lists none")),
        (oversize, Some("64 MiB")),
    ] {
        let mut scanner = TestScanner::with_reports("*.xml");
        scanner.junit_file("r.xml", &bytes, &(50..=60));
        assert_eq!(scanner.omission().is_some(), words.is_some(), "{words:?}");
        assert!(scanner.omission().unwrap_or("").contains(words.unwrap_or("")), "{words:?}");
    }
}

#[test]
fn the_log_has_no_framing() {
    assert_eq!(&*without_framing(b"x\x16PASS\n"), b"xPASS\n");
    assert!(without_framing(b"\x16=== NAME  \n").is_empty());
}

/// Lines of all runners, some of them cut off.
fn lines() -> impl Strategy<Value = String> {
    let outputs = RUNS.iter().map(|it| it.0).chain(CACHES.iter().map(|it| it.0));
    let all: Vec<_> = outputs.flat_map(str::lines).collect();
    let line = (prop::sample::select(all), 0..200_usize)
        .prop_map(|(line, end)| &line[..line.floor_char_boundary(end)]);
    prop::collection::vec(line, 0..60).prop_map(|lines| lines.join("\n"))
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 2000, ..ProptestConfig::default() })]

    #[test]
    fn a_failure_is_blamed_if_the_table_has_one(output in lines()) {
        let (results, scanner) = scan(&output);
        let failed = format!("{}={:?}", scanner.failed().unwrap_or_default(), TestOutcome::Failed);
        prop_assert_eq!(results.contains(&failed), scanner.failed().is_some());
    }

    #[test]
    fn a_report_that_is_cut_off_is_no_pass(output in lines(), end in 0..REPORT.len()) {
        prop_assert!(with_report(&output, &REPORT[..end]).omission().is_some());
    }

    #[test]
    fn a_go_test_may_print_anything(output in lines()) {
        let output = output.replace('\x16', "");
        let (results, _) = scan(&format!("\x16=== RUN   TestA\n{output}\x16--- PASS: TestA (0.00s)\n\x16PASS"));
        prop_assert_eq!(results, "TestA=Passed");
    }
}
