//! Models that are programs of the user's.

use crate::cli_support::{Ended, Home, says};
use serde_json::json;

/// A history in which one client writes 1 and 2 to `x`, and then reads this value of `key`.
fn history(key: &str, read: Option<i64>) -> String {
    let operations = [
        ("write", "x", json!(1), json!(1)),
        ("write", "x", json!(2), json!(2)),
        ("read", key, json!(null), json!(read)),
    ];
    let events = operations.iter().flat_map(|(f, key, argument, result)| {
        [("invoke", argument), ("ok", result)].map(|(kind, value)| json!({ "process": 0, "type": kind, "f": f, "key": key, "value": value }))
    });
    Vec::from_iter(events.map(|event| event.to_string())).join("\n")
}

#[test(needs(Python))]
fn a_register_in_python_checks_each_key_and_explains_a_violation() {
    let home = Home::like("examples/raft");
    let check = |key, read| {
        home.write("h.jsonl", &history(key, read));
        home.chaos(&["check", "h.jsonl", "--model", "./model.py", "--html", "h.html"])
    };
    says(&check("x", Some(2)).code(0), "linearizable (./model.py");
    check("y", None).code(0);
    says(&check("x", Some(1)).code(1), "NOT linearizable");
    assert!(home.read("h.html").contains("write"));
    home.write("model.py", &home.read("model.py").replace("per_key=True", "per_key=False"));
    check("y", None).code(1);
}

#[test(needs(Python))]
fn a_broken_model_makes_the_check_unknown_with_its_output() {
    let home = Home::new();
    home.write("h.jsonl", &history("x", Some(1)));
    for (program, message) in [
        ("model(lambda: 0, lambda state, op: 1 / 0)", "ZeroDivisionError"),
        ("model(lambda: 0, lambda state, op: state)", "must return (True or False, state)"),
        ("model(object, lambda state, op: (True, state))", "use a dataclass"),
        ("print('hello')", "printed `hello` instead of"),
        ("def", "SyntaxError"),
    ] {
        home.write("m.py", &format!("from chaos_api import model\n{program}\n"));
        says(&home.chaos(&["check", "h.jsonl", "--model", "./m.py"]).code(2), message);
    }
    home.write("m.py", "import os\nraise ValueError(os.environ['MY_TOKEN'])");
    let mut check = home.command(&["check", "h.jsonl", "--model", "./m.py"]);
    let ended = Ended::from(check.env("MY_TOKEN", "hunter-22-x").output().unwrap()).code(2);
    assert!(ended.out.contains("ValueError") && !ended.out.contains("hunter"), "{ended}");
    says(&home.chaos(&["check", "h.jsonl", "--model", "./missing"]).code(2), "not found");
}

#[test(needs(Python))]
fn a_workload_can_have_a_model_that_a_saved_run_does_not_execute() {
    let home = Home::like("examples/raft");
    let workload = "target: raft\nnodes: 3\nmodel: ./model.py\nchecks: [linearizable]
steps: [send: { op: put, value: '1' }, send: { op: put, value: '2' }, send: { op: get }]";
    home.write("w.yaml", workload);
    home.chaos(&["run", "w.yaml", "--sim", "--seed", "1"]).code(0);
    // This register keeps its first value, which Raft does not.
    let model =
        home.read("model.py").replace("return True, op.value", "return True, state or op.value");
    home.write(
        "model.py",
        &format!("{}\n", model.replace("def step", "open('started', 'w')\ndef step")),
    );
    says(
        &home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "--out", "found"]).code(1),
        "✗ linearizable",
    );
    std::fs::remove_file(home.path().join("started")).unwrap();
    let run = home.campaign("found").join("runs/1");
    let run = run.to_str().unwrap();
    assert!(home.chaos(&["check", run]).code(64).err.contains("if you trust it"));
    home.chaos(&["logs", "--story", run]).code(0);
    assert!(!home.path().join("started").exists());
    home.chaos(&["check", run, "--model", "./model.py"]).code(1);
}

#[test]
fn a_check_program_gets_the_faults_and_the_logs() {
    let check = r#"grep -q '"kind":"kill"' "$CHAOS_FAULTS" && test -f "$CHAOS_LOGS/n3/stderr.log" && echo seen && exit 1"#;
    let workload = json!({
        "target": "raft",
        "steps": [{ "kill": { "nodes": ["n1"] } }],
        "invariants": [{ "name": "own", "check": check }],
    });
    let ended = Home::with(&workload.to_string()).chaos(&["run", "w.yaml", "--sim", "--no-shrink"]);
    says(&ended.code(1), "does not hold: seen");
}
