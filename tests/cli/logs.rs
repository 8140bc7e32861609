//! Logs as evidence, from programs that buffer or decorate them.

use crate::cli_support::{Ended, Home};
use std::fs;
use std::process::Command;

/// sed prints with C's stdio, and its input stays open.
const BUFFERED: &str =
    r"(printf 'leads in \033[1mterm\033(B\033[m\033[2K 1\n'; sleep 999) | sed s/x/y/";

fn buffered_lines_are_evidence(flags: &str) {
    for (target, keys, property) in [
        (r"leader: 'in term (\d)'", "", "✗ election-safety"),
        ("leader: leads", "invariants: [{ name: humble, never_logged: in term 1 }]", "humble"),
    ] {
        let home = Home::with(&format!(
            "target: {{ run: sh node, ready: term 1$, {target} }}\nnodes: 2\nduration: 100ms\nrecovery: 100ms\nfaults: []\n{keys}"
        ));
        home.write("node", BUFFERED);
        let ended = home.uncached(&format!("run w.yaml --no-shrink {flags}"), &[]).code(1);
        assert!(ended.out.contains(property), "{ended}");
    }
}

#[test(needs(Namespaces))]
fn the_json_of_a_finding_has_the_lines_that_its_nodes_printed() {
    let home = Home::with(
        "target: { run: 'echo leads 1; sleep 999', ready: leads, leader: 'leads (\\d)' }\nnodes: 2\nduration: 100ms\nfaults: []",
    );
    let report = home.uncached("run w.yaml --no-shrink --format json", &[]).code(1).json();
    let log = report["findings"][0]["evidence"]["log"].as_array().unwrap();
    assert!(log.iter().any(|line| line["node"] == "n1" && line["text"] == "leads 1"), "{report}");
}

#[test(needs(Namespaces))]
fn buffered_lines_are_evidence_in_real_time() {
    buffered_lines_are_evidence("--seed 1");
}

#[test(slow, needs(Kernel))]
fn buffered_lines_are_evidence_in_exact_runs() {
    buffered_lines_are_evidence("--seed 1 --exact");
}

#[test(needs(Namespaces))]
fn a_terminal_loses_and_changes_nothing_and_the_error_comes_last() {
    let home = Home::with(
        "target: { run: 'seq 30000; [ -t 2 ] || echo failed >&2', ready: never, leader: never, terminal: true }\nnodes: 1",
    );
    home.chaos(&["run", "w.yaml", "--seed=1", "--keep"]).code(2);
    let log = home.run_file("reports", "nodes/n1/stderr.log");
    let printed = (1..=30_000).map(|number| number.to_string()).chain(["failed".to_owned()]);
    assert!(log.split_terminator('\n').eq(printed));
}

#[test(slow, needs(Namespaces, Python, Program("perl"), Program("cc")))]
fn each_runtime_flushes_its_lines_and_sees_no_terminal() {
    let home = Home::with("");
    home.write("node.c", "#include <stdio.h>\n#include <unistd.h>\nint main() { printf(\"terminal=%d\\n\", isatty(1)); pause(); }");
    for flags in [&["-o", "dynamic"][..], &["-o", "static", "-static"]] {
        assert!(
            Command::new("cc")
                .arg("node.c")
                .args(flags)
                .current_dir(home.path())
                .status()
                .unwrap()
                .success()
        );
    }
    for (run, key, expected) in [
        ("./dynamic 2>&1 | cat", "", 0),
        ("./dynamic", "terminal: true", 1),
        ("./static", "", 1),
        (r#"perl -e 'printf "terminal=%d\n", -t STDOUT; sleep'"#, "", 0),
        (
            r#"/usr/bin/python3 -I -c 'import os, time; print("terminal=%d" % os.isatty(1)); time.sleep(999)'"#,
            "",
            0,
        ),
    ] {
        let target = format!(
            "run: {run}\n  leader: terminal={expected}\n  steps_down: never\n  patience: 60s\n  {key}"
        );
        home.write(
            "w.yaml",
            &format!(
                "target:\n  {target}\nnodes: 1\nduration: 100ms\nfaults: []\nchecks: [no-crash]"
            ),
        );
        home.uncached("run w.yaml", &[]).code(0);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_program_that_cannot_be_flushed_is_named_and_tried_with_a_terminal() {
    let reopens = format!("{PYTHON} /dev/stdout");
    for node in ["env -i sh node", &reopens] {
        for (key, term, code) in [("", 1, 1), ("", 2, 0), (", terminal: true", 2, 0)] {
            let ended = forbidding(&format!("in term {term}"), node, key, &["--exact"]).code(code);
            let is_named = ended.out.contains("warning[log-buffered]");
            assert!(code == 1 || is_named == key.is_empty(), "{ended}");
        }
    }
}

#[test(slow, needs(Kernel, Python))]
fn an_election_is_not_blamed_for_a_line_that_is_still_in_a_buffer() {
    for (words, code) in [("resigns", 2), ("stays", 1)] {
        let home = Home::with(&format!(
            "target: {{ run: '/usr/bin/python3 -S node.py {words}', leader: elected, steps_down: resigns }}\nnodes: 2\n\
             steps: [inject: {{ fault: {{ pause: {{ lasts: 100ms }} }}, nodes: [n1] }}, wait: 4s]"
        ));
        home.write(
            "node.py",
            "import os, sys, time\nlog, is_first = open('/dev/stdout', 'a'), os.environ['CHAOS_ID'] == 'n1'\n\
             time.sleep(0 if is_first else 3)\nprint('elected', file=sys.stderr)\ntime.sleep(2)\n\
             print(sys.argv[1] if is_first else '', file=log)\ntime.sleep(9999)",
        );
        let ended = home.uncached("run w.yaml --exact --no-shrink", &[]).code(code);
        assert!(code == 1 || ended.words().contains("passes with a terminal"), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn output_that_is_redirected_into_a_file_keeps_its_buffer() {
    let python = "/usr/bin/python3 -S -c 'import os; print(1); os._exit(0)' > $CHAOS_DATA/out";
    let perl = "perl -MPOSIX -e 'print 1; _exit(0)' > $CHAOS_DATA/out";
    for (program, expected) in
        [(python, "empty"), (perl, "empty"), (&format!("PYTHONUNBUFFERED=1 {python}"), "written")]
    {
        let home = Home::with(&format!(
            "target: {{ run: sh node, leader: {expected}, steps_down: never }}\nnodes: 1\nduration: 100ms\nfaults: []\nchecks: [no-crash]"
        ));
        let report = "[ -s $CHAOS_DATA/out ] && echo written || echo empty; sleep 9999";
        home.write("node", &format!("{program}\n{report}"));
        home.uncached("run w.yaml --exact", &[]).code(0);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_terminal_does_not_help_a_program_behind_a_pipe() {
    let node = format!("{PYTHON} /dev/stdout | cat");
    let ended = forbidding("in term 2", &node, ", terminal: true", &["--exact"]).code(0);
    assert!(ended.out.contains("warning[log-buffered]"), "{ended}");
}

#[test(slow, needs(Namespaces, Python))]
fn the_settings_of_chaos_put_no_error_into_a_log() {
    let (node, flags) = (format!("{PYTHON} /dev/stdout"), ["--data-dir", "my data"]);
    forbidding("ERROR", &node, "", &flags).code(0);
    forbidding("in term 1", &node, "", &flags).code(1);
    forbidding("Traceback", &format!("{PYTHON} /dev/null >&-"), "", &[]).code(0);
}

const PYTHON: &str = "/usr/bin/python3 -S node.py";

/// The node logs `in term 1`, and then that it leads.
fn forbidding(pattern: &str, node: &str, key: &str, flags: &[&str]) -> Ended {
    let home = Home::with(&format!(
        "target: {{ run: '{node}', leader: elected, steps_down: never, patience: 60s{key} }}\nnodes: 1\nfaults: []\n\
         duration: 500ms\ninvariants: [{{ name: humble, never_logged: {pattern} }}]"
    ));
    home.write("node", &format!("echo elected; {BUFFERED}"));
    home.write(
        "node.py",
        "import sys, time\nlog = open(sys.argv[1], 'a')\nprint('in term 1', file=log)\nprint('elected', file=sys.stderr)\ntime.sleep(999)",
    );
    fs::create_dir(home.path().join("my data")).unwrap();
    home.uncached("run w.yaml --seed 1 --no-shrink", flags)
}
