//! Scenarios: the user's programs that request the steps of a run.

use crate::cli_support::{Ended, Home, says};
use serde_json::json;

const PYTEST: &str = "/usr/bin/python3 -m pytest -p no:cacheprovider test_reads.py";
const LOCAL_READ: &str = "        elif command.startswith(\"GET\"):\n            respond(client, self.execute(command))\n";

/// Runs a Python program against the built-in Raft in real time. It has `cluster`, and `post` for raw requests.
fn against_raft(program: &str, keys: &str) -> Ended {
    let home = Home::with(&format!("target: raft\nnodes: 3\nscenario: python3 s.py\n{keys}"));
    let start = "import json, os, time, urllib.request, chaos_api
cluster = chaos_api.Cluster()
def post(body, path='/steps'):
    try:
        response = urllib.request.urlopen(os.environ['CHAOS_CONTROL'] + path, body)
    except urllib.error.HTTPError as error:
        response = error
    return response.status, json.load(response)
";
    home.write("s.py", &format!("{start}{program}"));
    home.chaos(&["run", "w.yaml", "--seed", "1", "--no-shrink"])
}

#[test(slow, needs(Kernel, PythonModule("pytest")))]
fn a_test_finds_the_stale_read_of_the_example_and_its_fix_is_verified() {
    let home = Home::like("examples/raft");
    // pytest lists the working directory, so the run and its replay must find the same entries there.
    for out in ["found", "again"] {
        std::fs::create_dir(home.path().join(out)).unwrap();
    }
    let found = home
        .uncached("run raft.yaml --exact --seed 1 --out found --no-shrink --scenario", &[PYTEST])
        .code(1);
    says(&found, "Scenario failure `test_reads.py::test_a_deposed_leader_serves_no_reads`");
    says(&found, "test_reads.py:10: AssertionError");
    says(&found, "✗ linearizable");
    let run = home.campaign("found").join("runs/1");
    let run = run.to_str().unwrap();
    let story = home.uncached("logs --story", &[run]).code(0);
    // The column of the node is empty.
    assert!(story.out.contains("    ⇒ the scenario's step 4 is {\"await-leader\""), "{story}");
    home.uncached("replay --exact --out again", &[run]).code(1);
    for file in ["history.jsonl", "faults.jsonl", "nodes/n1/stderr.log"] {
        assert_eq!(home.run_file("again", file), home.run_file("found", file), "{file}");
    }
    let (program, test) = (home.read("raft.py"), home.read("test_reads.py"));
    assert!(program.contains(LOCAL_READ));
    home.write(
        "test_reads.py",
        &test.replace("cluster.put(\"k1\", \"2\")", "__import__('pytest').skip()"),
    );
    home.uncached("replay --exact", &[run]).code(2);
    home.write("test_reads.py", &test);
    home.write("raft.py", &program.replace(LOCAL_READ, ""));
    home.uncached("run raft.yaml --exact --seed 1 --scenario", &[PYTEST]).code(0);
}

#[test(slow, needs(Namespaces, Python))]
fn each_step_gets_its_result_or_an_error_and_the_run_goes_on() {
    let program = r#"
old = cluster.leader()
assert [node.id for node in cluster.nodes()] == ["n1", "n2", "n3"]
assert cluster.put("k1", "7").outcome in ("ok", "info")
status, body = post(b'{"send": {"op": "get", "key": "k2", "expect": "8"}}')
assert status == 409 and body["error"].startswith('expected `get` to return "8", found'), body
for malformed, message in [(b'{"kil": {}}', "did you mean `kill`"), (b'{"kill": {"nodes": ["n4"]}}', "n4"), (b'{', "step:1"), (b'\xff', "step")]:
    status, body = post(malformed)
    assert status == 400 and message in body["error"], body
assert post(b"", "/faults")[0] == 404
with cluster.kill(old) as fault:
    assert fault.victims == [old] and not cluster.node(old).running
    assert post(json.dumps({"kill": {"nodes": [old]}}).encode())[0] == 409
    assert cluster.get("k1", at=old).outcome != "ok"
    assert cluster.leader(other_than=old) != old
assert cluster.node(old).running
"#;
    says(&against_raft(program, "recovery: 60s").code(0), "✓ script");
}

#[test(slow, needs(Namespaces, Python))]
fn a_scenario_passes_only_if_it_injects_a_fault_and_ends() {
    says(&against_raft("cluster.leader()", "").code(2), "injected no fault");
    says(&against_raft("import missing", "").code(2), "failed before its first step");
    says(
        &against_raft("cluster.pause('n1')\nassert False, 'wrong'", "").code(1),
        "AssertionError: wrong",
    );
}

#[test(slow, needs(Namespaces, PythonModule("pytest")))]
fn each_failed_test_is_a_finding_whose_fix_needs_the_same_faults() {
    let workload = "target: raft\nnodes: 3\nrecovery: 60s\nscenario: API_TOKEN=hunter-22-x /usr/bin/python3 -m pytest -p no:cacheprovider t.py\n";
    let home = Home::with(workload);
    let tests = "import os, pytest
def test_a(cluster):
    cluster.kill('n1')
    assert False, os.environ['API_TOKEN']
def test_b(cluster):
    assert all(node.running for node in cluster.nodes())
    assert False
";
    home.write("t.py", tests);
    let found = home.chaos(&["run", "w.yaml", "--seed", "1", "--no-shrink"]).code(1);
    says(&found, "id script/t.py::test_a");
    says(&found, "id script/t.py::test_b");
    assert!(!found.out.contains("hunter"), "{found}");
    home.write("w.yaml", &format!("{workload}accept: {{ 'script/t.py::test_b': known }}"));
    let rest =
        home.chaos(&["run", "w.yaml", "--seed", "1", "--no-shrink", "--keep-regressions"]).code(1);
    says(&rest, "id script/t.py::test_a");
    home.write(
        "t.py",
        &tests.replace("kill('n1')\n    assert False,", "pause('n1')\n    assert True,"),
    );
    says(
        &home.chaos(&["run", "w.yaml", "--seed", "1", "--no-shrink"]).code(2),
        "fewer faults `kill`",
    );
}

#[test(slow, needs(Kernel, Python))]
fn a_scenario_needs_no_client_and_must_not_hang() {
    let run = |last_line: &str| {
        let home = Home::with(
            "target: { run: exec python3 -S -m http.server $CHAOS_PORT }\nnodes: 1\nduration: 20s\nscenario: python3 s.py",
        );
        let program = "import time, urllib.request, chaos_api
cluster = chaos_api.Cluster()
def serves():
    node = cluster.node('n1')
    try:
        return urllib.request.urlopen(f'http://{node.address}:{node.port}/w.yaml').status == 200
    except OSError:
        return False
assert serves()
with cluster.kill('n1'):
    assert not serves()
cluster.await_listening('n1')
";
        home.write("s.py", &format!("{program}{last_line}"));
        home.uncached("run w.yaml --exact --seed 1 --no-shrink", &[])
    };
    run("assert serves()").code(0);
    says(&run("time.sleep(1e6)").code(1), "did not finish within 20s");
}

#[test]
fn a_send_can_expect_a_value() {
    let run = |expected: &str| {
        let steps = format!(
            "[send: {{ op: put, value: '7' }}, send: {{ op: get, key: k2, expect: null }}, send: {{ op: get, expect: {expected} }}]"
        );
        Home::with(&format!("target: raft\nsteps: {steps}")).chaos(&[
            "run",
            "w.yaml",
            "--sim",
            "--no-shrink",
        ])
    };
    run("7").code(0);
    says(&run("'8'").code(1), "expected `get` to return \"8\", found \"7\"");
    says(&run("null").code(1), "expected `get` to return nil");
}

#[test]
fn a_scenario_excludes_other_faults_and_the_simulator() {
    for (keys, message) in [
        (json!({ "faults": [] }), "`scenario` and `faults` exclude each other"),
        (json!({ "steps": ["heal"] }), "`steps` and `scenario` exclude each other"),
        (json!({ "scenario": " " }), "is empty"),
        (json!({}), "--sim cannot run a scenario"),
    ] {
        let mut workload = json!({ "target": "raft", "scenario": "true" });
        workload.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        let ended = Home::with(&workload.to_string()).chaos(&["run", "w.yaml", "--sim"]).code(64);
        assert!(ended.err.contains(message), "{ended}");
    }
}
