//! `chaos why`, and the snapshots inside runs on which it rests.

use crate::cli_support::{Ended, Home};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

/// A register in memory. Its eighth write is the cause of a failure, which shows 100 ms later: always, or if it samples
/// the number in the file `doom`. Its first write takes long enough to be worth a snapshot.
const SERVER: &str = r#"
import os, time
from http.server import BaseHTTPRequestHandler, HTTPServer

doom, values, breaks = open("doom").read(), {}, float("inf")

class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body):
        self.wfile.write(b"HTTP/1.1 %d X\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))

    def do_GET(self):
        value = b"999999" if time.monotonic() > breaks else values.get(self.path)
        self.respond(200 if value else 404, value or b"")

    def do_PUT(self):
        global breaks
        value = values[self.path] = self.rfile.read(int(self.headers["Content-Length"]))
        if value == b"1":
            sum(range(10_000_000))
        if value == b"8":
            print("<script>sampled next", flush=True)
            time.sleep(0.001)
            number = os.urandom(8).hex()
            print("<script>sampled", number, flush=True)
            if doom in (number, "always"):
                breaks = time.monotonic() + 0.1
        self.respond(200, b"")

HTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
"#;

/// Without `-I`, Python lists the working directory, which gains the results of each run.
const WORKLOAD: &str = "target:\n  run: python3 -I server.py\n  client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }\n\
                        nodes: 1\nclients: 1\nkeys: 1\nrate: 30/s\nduration: 1s\nswarm: false\nfaults: []\n";

fn home(doom: &str) -> Home {
    let home = Home::with(WORKLOAD);
    home.write("server.py", SERVER);
    home.write("doom", doom);
    home
}

fn run(home: &Home, out: &str, code: i32) -> PathBuf {
    let args = ["run", "w.yaml", "--exact", "--seed", "1", "-n", "1", "--no-shrink", "--keep"];
    home.chaos(&[&args[..], &["--out", out]].concat()).code(code);
    home.campaign(out).join("runs/1")
}

fn why(home: &Home, run: &Path, more: &[&str]) -> Ended {
    let args = ["why", run.to_str().unwrap(), "--futures", "4", "--time", "10m"];
    Ended::from(home.command(&args).args(more).env("CHAOS_SNAPSHOT_MB", "4000").output().unwrap())
}

fn text(run: &Path, name: &str) -> String {
    fs::read_to_string(run.join(name)).unwrap()
}

fn json(run: &Path, name: &str) -> Value {
    serde_json::from_str(&text(run, name)).unwrap()
}

fn lines(run: &Path, name: &str) -> Vec<Value> {
    text(run, name).lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn jump(run: &Path) -> [u64; 2] {
    let finding = json(run, "why.json");
    let [from, to] = ["from", "to"].map(|end| finding["jump"][end].as_u64().unwrap());
    assert!(to - from <= 20_000_000, "{finding}");
    [from, to]
}

fn assert_points_at_the_eighth_write(run: &Path) {
    let history = lines(run, "history.jsonl");
    let writes: Vec<_> = history.iter().filter(|event| event["f"] == "put").collect();
    let [call, response] = [14, 15].map(|index| writes[index]["time"].as_u64().unwrap());
    let [from, to] = jump(run);
    assert!(from < response && call < to, "{from} to {to}, but {call} to {response}");
}

#[test(slow, needs(Kernel, Python))]
fn why_finds_the_moment_of_bad_luck() {
    let home = home("0000000000000000");
    let valid = run(&home, "valid", 0);
    assert!(why(&home, &valid, &[]).code(64).err.contains("no violation to explain"));
    let log = text(&valid, "nodes/n1/stderr.log");
    home.write("doom", log.split_whitespace().last().unwrap());
    let failed = run(&home, "failed", 1);

    let found = why(&home, &failed, &[]).code(0);
    assert!(found.words().contains("became inevitable between"), "{found}");
    assert_points_at_the_eighth_write(&failed);
    let finding = json(&failed, "why.json");
    assert_eq!(finding["keep"], "operations");
    // One end of the jump may lie between the sample and a line beside it.
    let printed = finding["logs"]["1"].as_str().unwrap_or_default();
    assert!(printed.contains("<script>sampled") && log.contains(printed), "{finding}");
    let moments = finding["moments"].as_object().unwrap();
    assert!(moments.values().any(|tally| tally["resumed"] != 0), "{finding}");
    let report = text(&failed, "report.html");
    assert!(report.contains("&lt;script&gt;sampled") && !report.contains("<script>sampled"));

    let hurried = home.chaos(&["why", failed.to_str().unwrap(), "--time", "0s"]).code(2);
    assert!(
        hurried.words().contains("No jump found") && hurried.words().contains("longer `--time`"),
        "{hurried}"
    );
    assert_eq!(text(&failed, "report.html").matches("id=\"why\"").count(), 1);
    home.write("doom", "0000000000000000");
    let missed = why(&home, &failed, &[]).code(3);
    assert!(
        missed.words().contains("does not reproduce") && missed.out.contains("doom"),
        "{missed}"
    );
}

#[test(slow, needs(Kernel, Python))]
fn why_finds_the_operation_if_operations_alone_fail() {
    let home = home("always");
    let failed = run(&home, "failed", 1);
    why(&home, &failed, &[]).code(0);
    assert_points_at_the_eighth_write(&failed);
    assert_eq!(json(&failed, "why.json")["keep"], "nothing");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn why_finds_the_fault() {
    let home = Home::with(&super::redis("no", "power-cut: { every: 1s, lasts: 20ms }"));
    let failed = run(&home, "failed", 1);
    let found = why(&home, &failed, &[]).code(0);
    assert!(found.words().contains("when `power cut n1` was injected"), "{found}");
    let ([from, to], cut) = (jump(&failed), &lines(&failed, "faults.jsonl")[0]);
    assert!((from..to).contains(&cut["applied"].as_u64().unwrap()), "{found}\n{cut}");
}

#[test]
fn why_refuses_what_is_no_exact_run() {
    let home = Home::with(super::FORGETFUL);
    home.chaos(&["replay", "w.yaml", "--sim", "--seed", "1", "--out", "out"]);
    let simulated = why(&home, &home.campaign("out").join("runs/1"), &[]).code(64);
    assert!(simulated.err.contains("only exact runs can be forked"), "{simulated}");
    assert!(why(&home, home.path(), &[]).code(64).err.contains("expected the folder of a run"));
}

/// Of three replays the second leaves snapshots, and the third resumes from the last. Each is compared with an
/// execution from the start, on another boot.
#[test(slow, needs(Kernel, Python))]
fn late_noise_keeps_the_past_and_a_resumed_run_has_the_same_bytes() {
    const AT: u64 = 555_555_555;
    let home = home("never");
    let plain = run(&home, "plain", 0);
    let mut plan = json(&plain, "plan.json");
    plan["noise"] = json!([{ "at": AT, "seed": 5 }]);
    home.write("noisy.json", &plan.to_string());
    let mut replay =
        home.command(&["replay", "noisy.json", "--exact", "-n", "3", "-j", "1", "--out", "noisy"]);
    Ended::from(replay.env("CHAOS_SNAPSHOT_MB", "4000").output().unwrap()).code(0);
    let change = json(&plain, "verdict.json")["phases"]["ready"].as_u64().unwrap() + AT;
    let parts = |run: &Path| -> (Vec<Value>, Vec<Value>) {
        lines(run, "history.jsonl")
            .into_iter()
            .partition(|it| it["time"].as_u64().unwrap() < change)
    };
    let (past, future) = parts(&plain);
    for name in ["1", "1-2", "1-3"] {
        let noisy = home.campaign("noisy").join("runs").join(name);
        assert_eq!(json(&noisy, "verdict.json")["exact"]["repeat"], "alike");
        assert!(past.len() > 10 && parts(&noisy).0 == past && parts(&noisy).1 != future);
    }

    plan["noise"] = json!([{ "at": 2, "seed": 5 }, { "at": 1, "seed": 5 }]);
    home.write("noisy.json", &plan.to_string());
    assert!(home.chaos(&["replay", "noisy.json", "--exact"]).code(64).err.contains("noise[1]"));
}

#[test(slow, needs(Kernel, Python))]
fn a_generated_script_resumes_at_a_step_and_has_the_same_bytes() {
    let home = home("never");
    let mut plan = json(&run(&home, "plain", 0), "plan.json");
    let wait = |time: u64| json!({ "line": 0, "act": { "wait": { "time": time * 1_000_000 } } });
    (plan["script"], plan["duration"]) = (json!([600, 300, 200].map(wait)), json!(2_000_000_000));
    home.write("steps.json", &plan.to_string());
    let mut replay =
        home.command(&["replay", "steps.json", "--exact", "-n", "3", "-j", "1", "--out", "steps"]);
    replay.env("CHAOS_SNAPSHOT_MB", "4000").env("CHAOS_LOG", "chaos_backend_exact=debug");
    let ended = Ended::from(replay.output().unwrap()).code(0);
    let mut starts = ended.err.lines().filter(|line| line.contains(" of its plan"));
    assert!(!starts.next_back().unwrap().contains("starts at 0s"), "{ended}");
    let runs = ["1", "1-2", "1-3"].map(|name| home.campaign("steps").join("runs").join(name));
    for run in &runs {
        assert_eq!(json(run, "verdict.json")["exact"]["repeat"], "alike");
        assert_eq!(lines(run, "history.jsonl"), lines(&runs[0], "history.jsonl"));
    }
}
