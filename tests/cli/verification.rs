//! The stages of `chaos replay --verify`, and the counterexamples that it starts from.

use crate::cli_support::{Ended, Home};
use serde_json::{Value, json};
use std::fs;

const STORE: &str = "target:
  run: exec /usr/bin/python3 -S store.py
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
max_value_size: 100B
";

fn store(edit: &str, keys: &str) -> Home {
    let home = Home::with(&format!("{STORE}{keys}"));
    home.write("store.py", include_str!("findings/store.py"));
    home.write("edit", edit);
    home
}

fn verify(home: &Home, found: &Ended, flags: &str) -> Ended {
    let report = found.json();
    let command = report["findings"][0]["verify"].as_str().unwrap_or_else(|| panic!("{found}"));
    home.uncached(&format!("{} {flags}", command.strip_prefix("chaos ").unwrap()), &[])
}

#[test(slow, needs(Kernel, Python))]
fn a_fix_that_only_a_crash_point_refutes_gets_steps_and_a_verification_of_its_own() {
    let home = store("volatile", "rate: 20/s\nfaults: [kill: {}]");
    let found =
        home.uncached("run w.yaml --exact --seed 1 -j 1 --until-fail --format json", &[]).code(1);
    home.write("edit", "rewrites");
    let half = verify(&home, &found, "-j 1").code(1);
    let steps =
        half.out.split("\n\n").find(|part| part.contains("- watch: { point: 'truncate:log>"));
    let steps = steps.unwrap_or_else(|| panic!("{half}"));
    home.write("pasted.yaml", &format!("{STORE}{steps}"));
    home.uncached("run pasted.yaml --seed 1 --no-shrink", &[]).code(1);

    home.write("edit", "right");
    home.uncached("run pasted.yaml --seed 1", &[]).code(0);
    let command =
        half.out.lines().find_map(|line| line.strip_prefix("    verify  chaos ")).unwrap();
    let fixed = home.uncached(&format!("{command} -n 2"), &[]).code(0);
    assert!(fixed.words().contains("2 new runs passed"), "{fixed}");
}

#[test(slow, needs(Kernel))]
fn a_verification_continues_in_each_of_its_stages() {
    let home = Home::new();
    home.write("t.sh", "exit 1");
    let found = home.uncached("test --seed 1 -n 1 --format json -- sh t.sh", &[]).code(1);
    home.write("t.sh", "exit 0");
    verify(&home, &found, "-n 4 --out whole").code(0);
    let folder = home.campaign("whole");
    let read = |file: &str| fs::read_to_string(folder.join(file)).unwrap();
    for (runs, schedules) in [(3, 8), (0, 20)] {
        let journal: String = read("runs.jsonl").split_inclusive('\n').take(runs).collect();
        let mut campaign: Value = serde_json::from_str(&read("campaign.json")).unwrap();
        campaign["end"]["interrupted"] = json!(true);
        campaign["end"]["verification"]["now"]["of"] = json!(schedules);
        fs::write(folder.join("runs.jsonl"), journal).unwrap();
        fs::write(folder.join("campaign.json"), campaign.to_string()).unwrap();
        let ended = verify(&home, &found, &format!("--resume {}", folder.display())).code(0);
        assert!(ended.words().contains(&format!("0 of {schedules} now")), "{ended}");
        assert_eq!(home.runs("whole").len(), 5, "{ended}");
    }
    for (script, message) in [("exit 0", "has ended"), ("exit 2", "t.sh")] {
        home.write("t.sh", script);
        let refused = verify(&home, &found, &format!("--resume {}", folder.display())).code(64);
        assert!(refused.err.contains(message), "{refused}");
    }
    home.write("t.sh", "exit 1");
    let other =
        verify(&home, &found, &format!("--resume {}", home.campaign("reports").display())).code(64);
    assert!(other.err.contains("not a verification of that counterexample"), "{other}");
}

#[test(slow, needs(Kernel, Python))]
fn data_that_expires_while_a_run_idles_is_not_blamed() {
    let home = store("expires", "keys: 2\nclients: 2\nfaults: [pause: {}]");
    let ended = home.uncached("run w.yaml --exact --seed 1 -n auto --no-shrink", &[]).code(0);
    assert!(ended.words().contains("warning[limit-found] data lasted"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn data_that_expires_while_a_long_run_is_busy_is_not_blamed() {
    let home = store("ages", "clients: 2\nfaults: [pause: {}]");
    let ended = home.uncached("run w.yaml --exact --seed 1 -n 4 --no-shrink", &[]).code(0);
    assert!(ended.words().contains("warning[limit-found] data lasted"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_read_meets_a_pending_write_in_the_steps() {
    let home = Home::with("target:
  run: exec /usr/bin/python3 -S backups.py
  client: { tcp: { get: 'get ${key}', put: 'put ${key} ${value}' }, missing: none, redirect: backup }
nodes: 3
keys: 1
rate: 20/s
swarm: false
network: { delay: 20ms }
faults: []");
    home.write("backups.py", include_str!("verification/backups.py"));
    let found = home.uncached("run w.yaml --exact --seed 1 -j 1 --until-fail", &[]).code(1);
    assert!(found.out.contains("A read goes back") && found.out.contains("wait: false"), "{found}");
}
