//! JUnit XML, JSON, GitHub annotations, and `chaos logs`.

use crate::cli_support::{Ended, Home, repository};
use std::fs;

/// A campaign that finds a violation on every machine.
const BAD: [&str; 9] =
    ["run", "w.yaml", "--sim", "--seed", "1", "-n", "200", "--mutant", "deposed-leader-read"];

fn home() -> Home {
    Home::with(&fs::read_to_string(repository("workloads/raft-kv.yaml")).expect("a workload"))
}

#[test]
fn all_reports_have_the_same_sentence_and_command() {
    let home = home();
    let more = ["--fail-fast", "--no-shrink", "--format", "json", "--junit", "ci/junit.xml"];
    let mut command = home.command(&[&BAD[..], &more].concat());
    command.env("GITHUB_ACTIONS", "true");
    command.env("GITHUB_STEP_SUMMARY", home.path().join("summary.md"));
    let ended = Ended::from(command.output().expect("the program starts")).code(1);
    let report: serde_json::Value = serde_json::from_str(&ended.out).expect("JSON alone");
    let failure = &report["failures"][0];
    let word = |name: &str| failure[name].as_str().expect(name).to_owned();
    let (sentence, replay) = (word("sentence"), word("replay"));
    assert!(!sentence.is_empty() && replay.starts_with("chaos replay "), "{failure}");

    let folder = home.campaign("reports").join(word("folder"));
    let page = fs::read_to_string(folder.join("report.html")).expect("a page");
    let junit = home.read("ci/junit.xml");
    let summary = home.read("summary.md");
    let escaped = sentence.replace('"', "&quot;");
    for (name, text) in [("page", &page), ("JUnit", &junit), ("summary", &summary)] {
        assert!(text.contains(&escaped) && text.contains(&replay), "{name}\n{escaped}\n{text}");
    }
    let annotation = ended.err.lines().find(|line| line.starts_with("::error title="));
    let annotation = annotation.expect("an annotation");
    assert!(annotation.contains(&sentence) && annotation.ends_with(&replay), "{annotation}");

    let again = home.shell(&replay).code(1);
    assert!(again.words().contains(&sentence), "the terminal says it too: {again}");
}

/// The second workload violates several properties with one finding.
#[test]
fn all_reports_count_and_name_findings_alike() {
    let home = Home::with(
        "{ target: raft, duration: 300ms, faults: [], invariants: [{ name: none, check: 'echo wrong; exit 1' }] }",
    );
    home.write(
        "lossy.yaml",
        "target: { name: raft, mutant: ack-before-sync, options: { election_timeout: 400ms } }
nodes: 3\nclients: 2\nrate: 20/s\nduration: 3s
faults: [kill: { victims: [all], every: 1500ms, lasts: 100ms }]",
    );
    let run = "run w.yaml lossy.yaml --sim --seed 1 -n 1 --no-shrink --junit j.xml";
    let terminal = home.chaos(&Vec::from_iter(run.split(' '))).code(1);
    let html = home.read(home.campaign("reports").join("index.html"));
    let json =
        home.chaos(&["merge", "reports", "--out", "merged", "--format", "json"]).code(1).json();
    let (findings, junit) = (json["findings"].as_array().unwrap(), home.read("j.xml"));
    let ids = Vec::from_iter(findings.iter().map(|finding| finding["id"].as_str().unwrap()));
    assert_eq!(ids.len(), 2, "{json}");

    let between = |text: &str, start: &str, end: char| -> Vec<String> {
        text.split(start).skip(1).map(|rest| rest.split(end).next().unwrap().to_owned()).collect()
    };
    assert_eq!(between(&terminal.out, "\n    id      ", '\n'), ids, "{terminal}");
    assert_eq!(between(&html, "new</span><code>", '<'), ids, "{html}");
    assert_eq!(between(&junit, "\nid: ", '\n'), ids, "{junit}");
    assert_eq!(junit.matches("<failure ").count(), ids.len(), "{junit}");
    assert!(html.contains("2 new, 0 accepted"), "{html}");
    let title = findings[1]["title"].as_str().unwrap();
    for text in [&terminal.words(), &html, &junit] {
        assert!(text.contains(title), "{title}: {text}");
    }
    let consequences = findings[1]["consequences"].as_array().unwrap().len();
    let skipped = format!("<skipped message=\"violated as a consequence of {}\"", ids[1]);
    assert!(consequences > 0 && junit.matches(&skipped).count() == consequences, "{junit}");
}

#[test]
fn annotations_are_written_on_github_only() {
    let home = home();
    let mut command = home.command(&[&BAD[..], &["--fail-fast", "--no-shrink"]].concat());
    command.env_remove("GITHUB_ACTIONS");
    let ended = Ended::from(command.output().expect("the program starts")).code(1);
    assert!(!ended.err.contains("::error"), "{ended}");
}

#[test]
fn an_impossible_junit_path_is_reported_before_the_first_run() {
    let home = home();
    for place in [".", "w.yaml/junit.xml"] {
        let ended = home.chaos(&["run", "w.yaml", "--sim", "--junit", place]).code(64);
        assert!(ended.err.contains(&format!("--junit {place}")), "{ended}");
        assert!(!home.path().join("reports").exists());
    }
}

/// To update it: `chaos schema report > docs/report.schema.json`.
#[test]
fn the_committed_schema_of_reports_is_current() {
    let printed = Home::new().chaos(&["schema", "report"]).code(0);
    let committed = fs::read_to_string(repository("docs/report.schema.json")).unwrap_or_default();
    assert!(printed.out == committed, "docs/report.schema.json is old: print it anew");
}

#[test]
fn logs_and_replay_trace_print_the_same_columns() {
    let home = home();
    let ended = home.chaos(&["run", "w.yaml", "--sim", "--seed", "2", "--keep"]).code(0);
    assert!(ended.out.contains(" valid in "), "{ended}");
    let run = home.campaign("reports").join("runs/2").display().to_string();
    let look = ["--topics", "role", "--width", "160", "--color", "never"];
    let logs = home.chaos(&[&["logs", run.as_str()], &look[..]].concat()).code(0);
    for word in ["n1", "n5", "LEADER"] {
        assert!(logs.out.contains(word), "{word}: {logs}");
    }
    assert!(!logs.out.contains('\u{1b}'), "{logs}");
    assert!(logs.out.lines().all(|line| line.chars().count() <= 160), "{logs}");
    let again = ["replay", run.as_str(), "--trace", "--out", "again"];
    let again = home.chaos(&[&again[..], &look].concat()).code(0);
    // The last lines differ: each is the replay command of its own folder.
    let columns = |ended: &Ended| {
        let from = ended.out.find("time, s").expect("a head");
        let (columns, _) = ended.out[from..].trim_end().rsplit_once('\n').expect("lines");
        columns.to_owned()
    };
    assert_eq!(columns(&again), columns(&logs), "the same run reads the same, in the same world");
}

#[test]
fn a_finding_and_its_saved_run_have_the_same_evidence() {
    let home = Home::with(
        "{ target: raft, duration: 300ms, faults: [], invariants: [{ name: none, check: 'echo wrong; echo operations: 1; exit 1' }] }",
    );
    let json = |text: &str| serde_json::from_str::<serde_json::Value>(text).unwrap();
    let report = json(
        &home.uncached("run w.yaml --sim --seed 1 --no-shrink --format json", &[]).code(1).out,
    );
    let (evidence, run) =
        (&report["findings"][0]["evidence"], home.campaign("reports").join("runs/1"));
    assert_eq!(evidence["operations"].as_array().map(Vec::len), Some(1), "{evidence}");
    assert!(
        evidence["log"][0]["node"].is_string() && evidence.to_string().len() < 8000,
        "{evidence}"
    );
    assert_eq!(
        json(&home.chaos(&["logs", run.to_str().unwrap(), "--format", "json"]).code(0).out)[0],
        *evidence
    );
}

#[test(slow)]
fn the_json_has_the_write_before_a_wrong_read_and_the_result_of_a_verification() {
    let home = Home::with(
        "{ target: { name: raft, mutant: deposed-leader-read }, nodes: 3, operations: { get: 1, put: 1 }, checks: [linearizable] }",
    );
    let report = home
        .uncached("run w.yaml --sim --seed 1 -j 1 -n 5000 --fail-fast --format json", &[])
        .code(1)
        .json();
    let finding = &report["findings"][0];
    assert!(finding["evidence"]["operations"].as_array().unwrap().len() > 1, "{finding}");
    assert!(finding["remarks"].to_string().contains("other schedules"), "{finding}");
    let verify = finding["verify"].as_str().unwrap().trim_start_matches("chaos ");
    assert_eq!(
        home.uncached(verify, &["--format", "json"]).code(1).json()["verification"],
        "The counterexample still fails."
    );
}
