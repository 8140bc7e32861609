//! Nodes that were written for Maelstrom.

use crate::cli_support::{Ended, Home, repository};

/// Runs a workload with a command for its nodes, in the repository's folder.
fn nodes(home: &Home, workload: &str, command: &[&str]) -> Ended {
    let (workload, out) = (format!("workloads/maelstrom/{workload}.yaml"), home.path().join("out"));
    let out = out.to_str().expect("a path in UTF-8");
    let args = ["run", &workload, "-n", "1", "--no-shrink", "--no-regressions", "--out", out, "--"];
    let mut run = home.command(&[&args, command].concat());
    run.current_dir(repository("")).output().expect("the program starts").into()
}

/// Runs an example of the repository, which must be clean.
fn is_clean(workload: &str, command: [&str; 2]) {
    let home = Home::new();
    let ended = nodes(&home, workload, &command);
    for run in home.runs("out") {
        assert_ne!(run["status"], "invalid", "{ended}");
        assert!(run["operations"]["ok"].as_u64() > Some(0), "no operation succeeded: {ended}");
    }
}

#[test(needs(Namespaces, Python))]
fn a_node_in_python_spreads_values() {
    is_clean("broadcast", ["python3", "examples/maelstrom/broadcast.py"]);
}

#[test(slow, needs(Namespaces, Program("node")))]
fn a_node_in_javascript_uses_a_service() {
    is_clean("g-counter", ["node", "examples/maelstrom/counter.js"]);
}

#[test(needs(Namespaces, Python))]
fn a_node_in_python_is_a_store() {
    is_clean("lin-kv", ["python3", "examples/maelstrom/lin_kv.py"]);
}

#[test]
fn without_a_command_the_missing_part_is_named() {
    let home = Home::new();
    let workload = repository("workloads/maelstrom/broadcast.yaml").display().to_string();
    let ended = home.chaos(&["run", &workload]).code(64);
    assert!(ended.err.contains("Add its command: `chaos run"), "{ended}");
    assert!(ended.err.contains("-- ./my-node`"), "{ended}");
}

/// A node in Python that answers each request after `prepare` has run, which sees its `body`.
fn node(prepare: &str) -> String {
    format!(
        "
import json, sys
for line in sys.stdin:
    message = json.loads(line)
    body = message['body']
    answer = {{'type': body['type'] + '_ok', 'in_reply_to': body['msg_id']}}
    {prepare}
    print(json.dumps({{'src': message['dest'], 'dest': message['src'], 'body': answer}}), flush=True)
"
    )
}

/// Runs `echo` with such a node for a second.
fn echo(prepare: &str) -> Ended {
    let home = Home::with(
        "target: { client: maelstrom, api: echo, patience: 5s }\nnodes: 1\nduration: 1s\nfaults: []\n",
    );
    let node = node(prepare);
    let args = ["run", "w.yaml", "-n", "1", "--no-shrink", "--", "python3", "-c", &node];
    home.chaos(&args)
}

#[test(slow, needs(Namespaces, Python))]
fn mistakes_of_nodes_are_explained() {
    let mistakes = [
        ("continue", "n1 did not respond to `init` within 5s"),
        (
            "raise ValueError('no port')",
            "n1 ended before it was ready (exit status: 1): ValueError: no port",
        ),
        ("print('hello', flush=True)", "the node printed what is no message: hello"),
        ("answer['type'] = 'done'", "the node answered `init` with {\"type\": \"done\""),
        (
            "pass",
            "n1 answered `echo` with {\"in_reply_to\":1,\"type\":\"echo_ok\"}, expected `echo_ok` with `echo`",
        ),
    ];
    for (prepare, wanted) in mistakes {
        let ended = echo(prepare).code(2);
        assert!(ended.words().contains(wanted), "{prepare}: {ended}");
    }
}

#[test(needs(Namespaces, Python))]
fn a_wrong_answer_and_a_late_crash_are_violations() {
    let wrong = "answer['echo'] = body.get('echo') and 'hello'";
    let crash = "answer['echo'] = body.get('echo'); body['msg_id'] < 5 or sys.exit('enough')";
    for (prepare, wanted) in [(wrong, "same-answer"), (crash, "no-crash")] {
        let ended = echo(prepare).code(1);
        assert!(ended.words().contains(wanted), "{prepare}: {ended}");
    }
}
