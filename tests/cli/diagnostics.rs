//! Exit code 0 means that all that was asked for ran, every report lists the same diagnostics, and their advice helps.

use crate::cli_support::{ENVIRONMENT, Ended, Home, program, repository};
use chaos::diagnostic::CODES;
use chaos::notation::Tree;
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

const LEFT_OUT: &str = "target: raft\nnodes: 3\nswarm: false\nfaults: [kill: {}, terminate: {}]\n";
const BROKEN: &str = "target: { name: raft, mutant: no-dedupe }\nnodes: 3\n";

fn run(home: &Home, line: &str) -> Ended {
    let line = format!("run --seed 1 -j 1 --no-shrink {line}");
    home.chaos(&line.split(' ').collect::<Vec<_>>())
}

/// The codes in the JSON report, each with its severity.
pub(crate) fn codes(ended: &Ended) -> Vec<String> {
    let all = ended.json()["diagnostics"].as_array().unwrap().clone();
    all.iter().map(|it| format!("{} {}", it["severity"], it["code"]).replace('"', "")).collect()
}

/// Runs `w.yaml`, and returns JSON, the terminal, JUnit, GitHub's summary and HTML.
pub(crate) fn reports(home: &Home, flags: &str, code: i32) -> Vec<String> {
    let line = format!("run w.yaml --seed 1 -j 1 --no-shrink --out o --junit j.xml {flags}");
    let mut command = home.command(&line.split(' ').collect::<Vec<_>>());
    command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", "summary.md");
    let terminal = Ended::from(command.output().unwrap()).code(code).words();
    // So the stored campaign must have them too.
    let json = home.chaos(&["merge", "o", "--format", "json"]).code(code).out;
    let files = [
        home.path().join("j.xml"),
        home.path().join("summary.md"),
        home.campaign("o").join("index.html"),
    ];
    [json, terminal].into_iter().chain(files.map(|it| fs::read_to_string(it).unwrap())).collect()
}

#[test]
fn a_fault_that_outlasts_the_default_duration_has_a_warning() {
    for (keys, warns) in [("", true), ("duration: 1s", false)] {
        let home = Home::with(&format!("target: raft\nfaults: [pause: {{ lasts: 9s }}]\n{keys}"));
        let found = codes(&run(&home, "w.yaml --sim -n 1 --format json").code(0));
        assert_eq!(found.contains(&"warning fault-cut-short".to_owned()), warns, "{found:?}");
    }
}

#[test]
fn every_report_has_a_warning_with_its_code_and_its_fix() {
    for report in reports(&Home::with(LEFT_OUT), "--sim -n 5", 0) {
        for text in ["fault-left-out", "left out terminate", "Use a mode that has this fault"] {
            assert!(report.contains(text), "{text}: {report}");
        }
    }
}

#[test]
fn a_warning_can_be_denied_and_allowed() {
    let gate = |keys: &str| {
        run(
            &Home::with(&format!("{LEFT_OUT}{keys}")),
            "w.yaml --sim -n 5 --deny-warnings --format json",
        )
    };
    assert_eq!(codes(&gate("allow_warnings: [no-effect]").code(2)), ["unknown fault-left-out"]);
    assert_eq!(codes(&gate("allow_warnings: [fault-left-out]").code(0)), ["note fault-left-out"]);
    assert!(gate("allow_warnings: [fault-leftout]").code(64).err.contains("fault-left-out"));
    assert!(
        gate("allow_warnings: [no-run]").code(64).err.contains("only a warning can be allowed")
    );
    assert!(reports(&Home::with(LEFT_OUT), "--sim -n 5 --deny-warnings", 2)[2].contains("<error "));
}

#[test]
fn an_expected_violation_ends_only_its_own_workload() {
    let home = Home::with(&format!("{BROKEN}expect: linearizable"));
    home.write("broken.yaml", BROKEN);
    home.write("sound.yaml", "target: raft\nnodes: 3");
    run(&home, "w.yaml broken.yaml --sim -n 100 --fail-fast --sequential").code(1);
    run(&home, "w.yaml --sim --until-fail").code(0);
    run(&home, "w.yaml broken.yaml --sim --until-fail --sequential").code(1);
    let report =
        run(&home, "w.yaml sound.yaml --sim -n 30 --fail-fast --format json").code(0).json();
    assert_eq!(report["workloads"][0]["runs"]["invalid"], 1);
    assert_eq!(report["workloads"][1]["runs"]["valid"], 30);
}

#[test]
fn a_workload_without_a_run_or_without_checks_is_unknown() {
    let home = Home::with("target: raft\nnodes: 3");
    home.write("unchecked.yaml", &format!("{BROKEN}checks: []"));
    let starved = run(
        &home,
        "w.yaml unchecked.yaml --sim -n 9999999 --sequential --budget 300ms --format json",
    );
    assert!(codes(&starved.code(2)).contains(&"unknown no-run".to_owned()));
    assert_eq!(
        codes(&run(&home, "unchecked.yaml --sim -n 20 --format json").code(2)),
        ["unknown no-checks"]
    );
}

#[test]
fn saved_failures_of_another_mode_are_named() {
    let home = Home::with("target: raft\nnodes: 3");
    let saved = r#"{"workload":"w","world":"exact","seed":2,"plan":"0","kind":"linearizable: ","violation":""}"#;
    home.write("regressions.jsonl", &format!("{saved}\n"));
    let ended = run(&home, "w.yaml --sim").code(0);
    assert!(
        ended.words().contains("1 saved failure in regressions.jsonl, found with `--exact`"),
        "{ended}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn a_suite_that_never_connects_is_no_evidence() {
    let target = "{ run: exec python3 -m http.server 8000, port: 8000, tests: sh suite.sh }";
    let home = Home::with(&format!(
        "target: {target}\nnodes: 1\nduration: 1s\nswarm: false\nfaults: [kill: {{}}]"
    ));
    home.write(
        "suite.sh",
        r"sleep 0.3; printf 'TAP version 13\n1..2\nok 1 - sums\nnot ok 2 - checkout\n'; exit 1",
    );
    let reports = reports(&home, "--exact", 2);
    for report in &reports {
        assert!(
            report.contains("suite-unconnected")
                && report.contains("checkout failed before the faults"),
            "{report}"
        );
    }
    assert!(reports[2].contains(r#"<testcase name="checkout""#) && reports[2].contains("<skipped"));
}

/// `diagnostics/advice.yaml`. Its maps have codes as their keys.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct AdviceTable {
    /// Every case has these.
    files: BTreeMap<String, String>,
    simulated: Vec<Case>,
    processes: Vec<Case>,
    tested_by: BTreeMap<String, String>,
    not_followed: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Case {
    code: String,
    workload: String,
    /// A shell script that prints one summary. The default is one run of the workload.
    script: Option<String>,
    /// Quotations from the diagnostic's fix, each with the replacement in the workload and the script that follows it.
    advice: BTreeMap<String, [String; 2]>,
    /// The exit code after that.
    #[serde(default)]
    exit: i32,
}

impl AdviceTable {
    fn load() -> AdviceTable {
        let text = fs::read_to_string(repository("tests/cli/diagnostics/advice.yaml")).unwrap();
        Tree::parse(&text).unwrap().read().unwrap()
    }

    fn follow(&self, cases: &[Case], default_script: &str) {
        for case @ Case { code, workload, .. } in cases {
            let script = case.script.as_deref().unwrap_or(default_script);
            let has_code = |ended: &Ended| {
                let notes = ended.words().split_once(" notes ").map(|(_, rest)| rest.to_owned());
                let notes = notes.as_ref().and_then(|rest| rest.split_once(" (see"));
                ended.out.contains(&format!("[{code}]"))
                    || notes.is_some_and(|(names, _)| names.split(", ").any(|name| name == code))
            };
            let provoked = self.execute(workload, script);
            assert!(has_code(&provoked), "no `{code}`: {provoked}");
            for (advice, [old, new]) in &case.advice {
                let ended = self.execute(&workload.replace(old, new), &script.replace(old, new));
                let has_helped = ended.status.code() == Some(case.exit) && !has_code(&ended);
                assert!(has_helped, "`{code}`: \"{advice}\" does not help: {ended}");
            }
        }
    }

    fn execute(&self, workload: &str, script: &str) -> Ended {
        let home = Home::with(workload);
        for (name, text) in &self.files {
            home.write(name, text);
        }
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!(". ./prelude; {script}")]).current_dir(home.path());
        shell.env("CHAOS", program()).envs(ENVIRONMENT).output().unwrap().into()
    }
}

#[test]
fn the_table_of_advice_has_every_code_and_quotes_its_fix() {
    let table = AdviceTable::load();
    let fixes: BTreeMap<_, _> = CODES.iter().map(|code| (code.name, code.fix)).collect();
    let mut unlisted = fixes.clone();
    for case in table.simulated.iter().chain(&table.processes) {
        let fix = fixes.get(&*case.code).expect(&case.code);
        unlisted.remove(&*case.code);
        assert!(
            case.advice.keys().all(|quotation| fix.contains(quotation)),
            "{}: {fix}",
            case.code
        );
    }
    for code in table.tested_by.keys().chain(table.not_followed.keys()) {
        unlisted.remove(&**code).expect(code);
    }
    assert!(unlisted.is_empty(), "add these to diagnostics/advice.yaml: {unlisted:#?}");
    for (module, test) in table.tested_by.values().map(|path| path.rsplit_once("::").unwrap()) {
        let module = module.replace("::", "/");
        let source = fs::read_to_string(repository(&format!("tests/cli/{module}.rs"))).unwrap();
        assert!(source.contains(&format!("fn {test}(")), "{module} has no `{test}`");
    }
}

#[test]
fn advice_helps_in_the_simulator() {
    let table = AdviceTable::load();
    table.follow(&table.simulated, "run --sim");
}

#[test(slow, needs(Kernel, Namespaces, Program("busybox")))]
fn advice_helps_with_processes() {
    let table = AdviceTable::load();
    table.follow(&table.processes, "run --exact");
}
