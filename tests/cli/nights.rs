//! Campaigns with `--state`.

use crate::cli_support::{Ended, Home, names, repository, says};
use serde_json::{Value, json};
use std::fs;
use std::process::Stdio;

const STATE: &str = "state/chaos-state.json";

const STORE: &str = "target:
  run: exec /usr/bin/python3 -S store.py
  client: { tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }, missing: none }
nodes: 1
faults: [kill: {}, pause: {}]
max_value_size: 0B";

const CORRECT: &str = "target: { name: raft }\nnodes: 3\nduration: 1s\n\
                       faults:\n  - kill: { victims: [all], every: 600ms, lasts: 100ms }\n";

fn broken() -> String {
    CORRECT.replace("raft", "raft, mutant: ack-before-sync")
}

fn store() -> Home {
    let home = Home::with(STORE);
    home.write("store.py", include_str!("nights/store.py"));
    home
}

fn exact_night(home: &Home, number: u64, defects: &str, flags: &str) -> Ended {
    home.write("defects", defects);
    let line = format!("run w.yaml --exact --seed {number}000 --out reports/{number} {flags}");
    home.uncached(&line, &[])
}

fn simulated(home: &Home, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --sim -n 20 --seed 1 {flags}"), &[])
}

fn headline(ended: &Ended) -> &str {
    ended.out.trim_start().lines().next().unwrap_or_default()
}

#[track_caller]
fn refuses(ended: Ended, message: &str) {
    let ended = ended.code(64);
    assert!(ended.err.contains(message), "{message}: {ended}");
}

fn state(home: &Home) -> Value {
    serde_json::from_str(&home.read(STATE)).unwrap()
}

#[test(slow, needs(Kernel, Python))]
fn a_finding_is_new_then_fixed_then_back() {
    let home = store();
    let night = |number, defects: &str, code, expected: &str| {
        let ended = exact_night(&home, number, defects, "-n 4 --state state --junit junit.xml");
        assert!(headline(&ended).starts_with(expected), "night {number}: {ended}");
        assert!(home.read("junit.xml").contains(headline(&ended)), "night {number}");
        ended.code(code)
    };
    night(1, "unflushed", 1, "1 new · ");
    says(&night(2, "", 0, "1 fixed · "), "✓ fixed");
    let slow = night(3, "slow", 0, "1 stays fixed · recovery after a kill ");
    assert!(!slow.err.contains("other schedules"), "a fix is verified once: {slow}");
    night(4, "watchdog", 1, "1 new · 1 stays fixed · ");
    let last = night(5, "watchdog unflushed", 1, "1 back · 1 open · ");
    for life in ["back after the fix of night 2", "open since night 4"] {
        says(&last, life);
        assert!(home.read("junit.xml").contains(life), "{life}");
    }
    assert!(!last.err.contains("shrinking"), "{last}");
    assert_eq!(last.out.matches("--verify").count(), 2, "{last}");
}

#[test(slow, needs(Kernel, Python))]
fn short_nights_work_through_the_list_without_a_slowdown() {
    let (home, mut shares) = (store(), Vec::new());
    for number in 1..=5 {
        let flags = "-n 8 --state state --deny-warnings --format json";
        let night = exact_night(&home, number, "", flags).code(0).json()["night"].take();
        assert_eq!(night["slowdowns"], json!([]));
        shares.push((night["tried"].as_u64().unwrap(), night["situations"].as_u64().unwrap()));
    }
    assert!(shares[0].0 < shares[1].0 && shares[1].0 < shares[2].0, "{shares:?}");
    assert!(shares[4].0 * 10 >= shares[4].1 * 9, "{shares:?}");
}

#[test]
fn a_pull_request_tells_new_from_open_and_leaves_the_state_alone() {
    let home = Home::with(&broken());
    assert!(headline(&simulated(&home, "--read-state state").code(1)).starts_with("1 new"));
    assert!(!home.path().join("state").exists());
    simulated(&home, "--state state").code(1);
    let before = home.read(STATE);
    let mut command = home.command(&["run", "w.yaml", "--sim", "-n20", "--read-state", "state"]);
    command
        .args(["--seed", "1"])
        .env("GITHUB_ACTIONS", "true")
        .env("GITHUB_STEP_SUMMARY", "summary");
    let ended = Ended::from(command.output().unwrap()).code(1);
    assert_eq!(headline(&ended), "1 open · night 2", "{ended}");
    assert!(home.read("summary").contains("1 open · night 2"), "{ended}");
    assert!(!ended.err.contains("shrinking"), "{ended}");
    assert_eq!(home.read(STATE), before);
}

#[test]
fn shards_read_the_state_and_their_merge_adds_one_night() {
    let home = Home::with(&broken());
    for shard in ["1/2", "2/2"] {
        simulated(&home, &format!("--state state --shard {shard} --out shards"));
    }
    assert!(!home.path().join(STATE).exists());
    for _ in 0..2 {
        let merged = home.chaos(&["merge", "shards", "--state", "state"]).code(1);
        assert!(headline(&merged).starts_with("1 new"), "{merged}");
        assert_eq!(state(&home)["nights"].as_array().unwrap().len(), 1);
    }
    simulated(&home, "--out plain").code(1);
    refuses(home.chaos(&["merge", "plain", "--state", "state"]), "ran without a state");
}

#[test]
fn jobs_at_once_keep_all_nights_and_a_resumed_one_replaces_its_own() {
    let home = Home::with(CORRECT);
    let start = |_| {
        let mut job = home.command(&["run", "w.yaml", "--sim", "-n9", "--seed=1", "--state=state"]);
        job.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    };
    for mut job in [(); 6].map(start) {
        assert!(job.wait().unwrap().success());
    }
    let first = format!("reports/{}", names(&home.path().join("reports"))[0]);
    home.chaos(&["run", "--resume", &first]).code(0);
    assert_eq!(state(&home)["nights"].as_array().unwrap().len(), 6);
    assert_eq!(names(&home.path().join("state")), ["chaos-state.json", "index.html"]);
}

#[test]
fn a_damaged_state_is_an_error_and_stays_as_it_is() {
    let home = Home::with(&broken());
    simulated(&home, "--state state").code(1);
    let whole = home.read(STATE);
    let newer = whole.replacen("\"version\": 1", "\"version\": 2", 1);
    for (text, message) in [
        (&whole[..whole.len() / 2], "The state is damaged"),
        ("", "The state is damaged"),
        (&whole.replace("\"changes\"", "\"lost\""), "The state is damaged"),
        (&whole.replace("\"1\": \"open\"", "\"99\": \"fixed\""), "it refers to night 99"),
        (&newer, "has version 2"),
    ] {
        home.write(STATE, text);
        for flag in ["--state", "--read-state"] {
            refuses(simulated(&home, &format!("{flag} state")), message);
        }
        assert_eq!(home.read(STATE), text);
    }
    refuses(simulated(&home, "--state w.yaml"), "w.yaml");
}

#[test]
fn the_first_stored_state_still_opens() {
    let home = Home::with(&broken());
    fs::create_dir(home.path().join("state")).unwrap();
    fs::copy(repository("tests/promises/chaos-state.json"), home.path().join(STATE)).unwrap();
    let before = state(&home);
    assert!(headline(&simulated(&home, "--state state").code(1)).starts_with("1 open"));
    let after = state(&home);
    assert_eq!(after["workloads"][1], before["workloads"][1]);
    assert_eq!(after["nights"][0], before["nights"][0]);
}

#[test(slow, needs(Kernel, Python))]
fn the_state_has_no_secret() {
    const SECRET: &str = "hunter2-of-the-night";
    let home = store();
    home.write("w.yaml", &STORE.replace("exec", &format!("API_TOKEN={SECRET} exec")));
    let program =
        home.read("store.py").replace("\"the loop was late\"", "os.environ[\"API_TOKEN\"]");
    home.write("store.py", &program);
    exact_night(&home, 1, "watchdog", "-n 4 --state state").code(1);
    assert!(home.read(STATE).contains("RuntimeError"));
    for file in [STATE, "state/index.html"] {
        assert!(!home.read(file).contains("hunter2"), "{file}");
    }
}

#[test]
fn a_thousand_nights_are_kept_and_have_a_small_page() {
    let home = Home::with(CORRECT);
    simulated(&home, "--state state").code(0);
    let mut stored = state(&home);
    let (night, figures) =
        (stored["nights"][0].clone(), stored["workloads"][0]["nights"]["1"].clone());
    for number in 2..=1000 {
        stored["nights"].as_array_mut().unwrap().push(night.clone());
        stored["workloads"][0]["nights"][number.to_string()] = figures.clone();
    }
    home.write(STATE, &stored.to_string());
    assert_eq!(headline(&simulated(&home, "--state state").code(0)), "nothing new · night 1001");
    assert_eq!(state(&home)["nights"].as_array().unwrap().len(), 1001);
    assert!(home.read("state/index.html").len() < 500_000);
}

#[test]
fn a_workload_may_move_but_not_share_its_name() {
    let home = Home::with(&broken());
    simulated(&home, "--state state").code(1);
    fs::create_dir(home.path().join("other")).unwrap();
    home.write("other/w.yaml", &broken());
    let other = || home.uncached("run other/w.yaml --sim -n 20 --seed 1 --state state", &[]);
    refuses(other(), "by the name `w`");
    fs::remove_file(home.path().join("w.yaml")).unwrap();
    assert!(headline(&other().code(1)).starts_with("1 open"));
}
