//! The strategies of a campaign, and plans that no seed gives.

use crate::cli_support::{Ended, Home, names};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;

/// It keeps a backup of its file, and has no file between the two renames.
const SERVER: &str = r#"
import _socket, os
data = os.environ["CHAOS_DATA"] + "/data"
server = _socket.socket()
server.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
server.bind(("", int(os.environ["CHAOS_PORT"])))
server.listen()
while True:
    client = server._accept()[0]
    for path in os.read(client, 999).split()[1:2]:
        if value := path.split(b"/")[2]:
            with open(data + ".new", "wb") as file: file.write(value)
            if os.path.exists(data) and not FIXED: os.rename(data, data + ".old")
            os.rename(data + ".new", data)
        found = open(data, "rb").read() if os.path.exists(data) else b""
        os.write(client, b"HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (200 if found else 404, len(found), found))
    os.close(client)
"#;

fn home(is_fixed: bool) -> Home {
    let home = Home::with(
        "
target:
  run: exec /usr/bin/python3 -S server.py
  client: { http: { get: 'GET /${key}/', put: 'GET /${key}/${value}' } }
nodes: 1
keys: 1
rate: 15/s
duration: 1s
faults: [kill: {}]",
    );
    set_server(&home, is_fixed);
    home
}

fn set_server(home: &Home, is_fixed: bool) {
    home.write("server.py", &format!("FIXED = {}{SERVER}", u8::from(is_fixed)));
}

fn run(home: &Home, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --exact {flags}"), &[])
}

#[test(slow, needs(Kernel, Python))]
fn a_kill_between_two_renames_is_found_and_kept_as_a_regression() {
    let home = home(false);
    let found =
        run(&home, "--seed 1 -n 200 --fail-fast --no-shrink --keep-regressions --out out -v")
            .code(1);
    assert!(found.err.contains("(child of "), "{found}");
    let runs = home.campaign("out").join("runs");
    let faults = fs::read_to_string(runs.join(&names(&runs)[0]).join("faults.jsonl")).unwrap();
    assert!(
        faults.contains("kill n1 between the rename of `data` and the rename of `data.new`"),
        "{faults}"
    );
    let again = run(&home, "--seed 900 -n 1 --no-shrink").code(1);
    assert!(again.out.contains("1 still failing"), "{again}");
    set_server(&home, true);
    let fixed = run(&home, "--seed 900 -n 1 -v").code(0);
    assert!(
        fixed.out.contains("0 still failing")
            && fixed.out.contains("0 of the 1 run with one fault"),
        "{fixed}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn the_first_child_kills_after_a_truncation_among_random_names_and_appends() {
    const WRITE: &str = r#"
            temporary = data + "." + "".join(chr(97 + it % 26) for it in os.urandom(8))
            os.close(os.open(temporary, os.O_CREAT | os.O_EXCL, 0o600))
            os.remove(temporary)
            with open(data + ".log", "ab") as file: file.write(value)
            with open(data, "wb") as file: file.write(value)
        "#;
    let home = home(false);
    let (start, end) = (SERVER.find("with open").unwrap(), SERVER.find("found =").unwrap());
    home.write("server.py", &[&SERVER[..start], WRITE, &SERVER[end..]].concat());
    run(&home, "--seed 1 -n 40 -j 1 --fail-fast --no-shrink --out out").code(1);
    let runs = home.runs("out");
    let classes = runs[0]["feedback"].to_string();
    assert!(classes.contains("create:data.*>remove:data.*"), "{classes}");
    assert!(classes.contains("remove:data.*>write:data.log"), "{classes}");
    let child = runs.iter().find(|it| it["lineage"]["strategy"] == "child").unwrap();
    let saved = home.campaign("out").join(format!("runs/{}/plan.json", child["seed"]));
    let plan = fs::read_to_string(saved).unwrap();
    let point = plan.split('"').find(|it| it.starts_with("truncate:data>write:data@")).unwrap();

    // The class that earlier releases saved, and an occurrence that never comes.
    for (other, is_hit) in
        [("create:data>write:data", true), ("truncate:data>write:data@999", false)]
    {
        home.write("edited.json", &plan.replace(point, other));
        let ended = home.uncached("replay edited.json --exact", &[]);
        assert_eq!(ended.out.contains("✗ linearizable"), is_hit, "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn derived_runs_are_the_same_for_any_number_of_jobs_after_a_resume_and_in_a_replay() {
    let home = home(true);
    let runs = |out: &str| -> BTreeMap<u64, [Value; 3]> {
        let essence =
            |run: &Value| ["lineage", "operations", "cluster_time"].map(|key| run[key].clone());
        home.runs(out).iter().map(|run| (run["seed"].as_u64().unwrap(), essence(run))).collect()
    };
    run(&home, "--seed 1 -n 10 -j 2 --out out").code(0);
    let (whole, campaign) = (runs("out"), home.campaign("out"));
    assert_eq!(whole.values().filter(|it| it[0]["strategy"] == "child").count(), 2);

    let journal = fs::read_to_string(campaign.join("runs.jsonl")).unwrap();
    fs::write(
        campaign.join("runs.jsonl"),
        journal.split_inclusive('\n').take(5).collect::<String>(),
    )
    .unwrap();
    home.uncached("run -j 1 --resume", &[campaign.to_str().unwrap()]).code(0);
    assert_eq!(runs("out"), whole);

    home.uncached("merge out --out merged", &[]).code(0);
    fs::remove_dir_all(campaign.join("plans")).unwrap();
    let child = home.runs("merged").into_iter().find(|run| run["seed"] == 10).unwrap();
    home.uncached(&child["replay"].as_str().unwrap()["chaos ".len()..], &["--out", "again"])
        .code(0);
    assert_eq!(runs("again")[&10], whole[&10]);

    run(&home, "--seed 1 -n 2 --random --out plain").code(0);
    assert!(runs("plain").values().all(|it| it[0].is_null()));
}

#[test(slow, needs(Kernel, Python))]
fn a_node_that_does_not_survive_a_kill_in_its_first_startup_is_found() {
    const JOINS: &str = r#"
import time
if os.path.exists(data + ".joining") and not FIXED: raise SystemExit("half joined")
if not os.path.exists(data + ".member"):
    open(data + ".joining", "w").close()
    time.sleep(1.5)
    os.rename(data + ".joining", data + ".member")
FIXED = True
"#;
    for (is_fixed, code) in [(false, 1), (true, 0)] {
        let home = home(is_fixed);
        let edit = |name: &str, old: &str, new: &str| {
            home.write(name, &home.read(name).replace(old, new));
        };
        edit("server.py", "server.listen()\n", &format!("server.listen(){JOINS}"));
        edit("w.yaml", "nodes: 1", "nodes: 2\nchecks: [no-crash, recovery]");
        edit("w.yaml", "  client:", "  ready: joined\n  client:");
        edit("server.py", "while True:", "print('joined')\nwhile True:");
        edit("w.yaml", "\nkeys: 1", "\nkeys: 1\nclients: 1\noperations: { get: 1 }");
        let ended = run(&home, "--seed 1 -n auto --fail-fast").code(code);
        assert!(is_fixed || ended.words().contains("during the first startup"), "{ended}");
    }
}

#[test]
fn an_edited_plan_is_shrunk_and_kept_as_a_regression() {
    let home = Home::with("target: { name: raft, mutant: answer-before-commit }\nnodes: 3");
    let chaos = |line: &str| home.chaos(&line.split(' ').collect::<Vec<_>>());
    chaos("run w.yaml --sim --seed 1 -n 500 -j 1 --fail-fast --no-shrink --out out").code(1);
    let runs = home.campaign("out").join("runs");
    let text = fs::read_to_string(runs.join(&names(&runs)[0]).join("plan.json")).unwrap();
    let mut plan: Value = serde_json::from_str(&text).unwrap();
    plan["workload"] = "by hand".into();
    home.write("edited.json", &plan.to_string());
    chaos("shrink edited.json --sim --until-readable --keep-regression w.yaml").code(1);
    let again = chaos("run w.yaml --sim --seed 1 -n 1 --no-shrink").code(1);
    assert!(again.out.contains("1 known failure, 1 still failing"), "{again}");
    home.write("w.yaml", "target: raft\nnodes: 3");
    let fixed = chaos("run w.yaml --sim --seed 1 -n 1").code(0);
    assert!(fixed.out.contains("1 known failure, 0 still failing"), "{fixed}");
}
