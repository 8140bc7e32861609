//! The list of situations, and `-n auto`.

use crate::cli_support::{Ended, Home};
use chaos::workload::load;
use std::collections::BTreeMap;
use std::fs;

fn store(variant: &str, keys: &str) -> Home {
    let home = Home::with(&format!(
        "
target:
  run: exec /usr/bin/python3 -S store.py {variant}
  client: {{ tcp: {{ get: '${{key}}', put: '${{key}} ${{value}}' }}, missing: none }}
nodes: 1
rate: 10/s
faults: [kill: {{}}]
{keys}"
    ));
    home.write("store.py", include_str!("situations/store.py"));
    home
}

fn run(home: &Home, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --exact --seed 1 {flags}"), &[])
}

#[test(slow, needs(Kernel, Python))]
fn a_bug_that_needs_a_long_value_is_found_and_a_limit_is_no_bug() {
    let found = run(&store("wraps", ""), "-n auto --fail-fast -j 1").code(1);
    assert!(found.out.contains("max_value_size: ") && found.out.len() < 5000, "{found}");
    let limited = run(&store("cuts", ""), "-n 3 -v").code(0);
    for limit in ["values have at most 100B", "`rate` rules out", "note[situations-left]"] {
        assert!(limited.words().contains(limit), "{limited}");
    }
    let crashed = run(&store("dies", ""), "-n 3 --fail-fast --no-shrink").code(1);
    assert!(crashed.out.contains("✗ no-crash"), "{crashed}");
    run(&store("numbers", ""), "-n 3").code(0);
    let stated = run(&store("cuts", "max_value_size: 100kB"), "-n 1 --no-shrink").code(1);
    assert!(stated.words().contains("truncated to 300 of"), "{stated}");
}

#[test(slow, needs(Kernel, Python))]
fn an_automatic_campaign_ends_with_its_list_also_after_a_resume() {
    let home = store("sound", "keys: 1");
    let runs = || -> BTreeMap<_, _> {
        let runs = home.runs("out").into_iter();
        runs.map(|run| {
            (run["seed"].as_u64(), ["lineage", "operations"].map(|key| run[key].clone()))
        })
        .collect()
    };
    let ended = run(&home, "-n auto -j 2 --out out -v").code(0);
    assert!(ended.out.contains("note[situations-tried]"), "{ended}");
    let (whole, campaign) = (runs(), home.campaign("out"));
    let journal = fs::read_to_string(campaign.join("runs.jsonl")).unwrap();
    let first: String = journal.split_inclusive('\n').take(8).collect();
    fs::write(campaign.join("runs.jsonl"), first).unwrap();
    home.uncached("run -j 1 --resume", &[campaign.to_str().unwrap()]).code(0);
    assert_eq!(runs(), whole);
}

#[test(slow, needs(Kernel, Python))]
fn the_number_of_writes_grows_until_a_store_loses_data() {
    let home = store("forgets", "max_value_size: 0B");
    let workload = home.read("w.yaml");
    home.write("w.yaml", &workload.replace("rate: 10/s", ""));
    let short = run(&home, "-n 3 -v").code(0);
    assert!(short.out.contains("note[amounts-tried]"), "{short}");
    let found = run(&home, "-n auto --fail-fast --no-shrink -j 1").code(1);
    assert!(found.out.contains("kill with 3200 writes"), "{found}");
}

#[test(slow, needs(Kernel, Python))]
fn a_restart_precedes_the_first_write() {
    let found = run(&store("fresh", ""), "-n auto --fail-fast -j 1").code(1);
    assert!(found.out.contains("kill before the first write"), "{found}");
}

#[test]
fn auto_names_a_flag_that_needs_a_number() {
    let ended =
        Home::with("target: raft").chaos(&["run", "w.yaml", "-n", "auto", "--random"]).code(64);
    assert!(ended.err.contains("`--random`"), "{ended}");
}

#[test]
fn a_campaign_whose_faults_had_no_effect_is_unknown() {
    let workload = "target: bully\nnodes: 3\nrate: 5/s\nduration: 500ms\nchecks: [no-crash]\nswarm: false\n\
                    faults: [partition: { every: 1h, lasts: 1ms, when: anytime }]";
    for (keys, runs, code, diagnostic) in [
        ("", "2", 2, "unknown[faults-untested]"),
        ("", "1", 0, "\nwarning[no-effect]"),
        ("allow_warnings: [no-effect]", "2", 0, "notes    no-effect"),
    ] {
        let home = Home::with(&format!("{workload}\n{keys}"));
        let ended = home.chaos(&["run", "w.yaml", "--sim", "--seed", "2", "-n", runs]).code(code);
        assert!(ended.out.contains(diagnostic), "{ended}");
    }
}

#[test]
fn a_step_takes_a_name_with_an_underscore() {
    let text = "target: raft\nsteps:\n  - inject: { fault: { pause: {} }, nodes: [one], as: job_queue }\n  \
                - inject: { fault: { kill: {} }, nodes: [job_queue] }";
    assert_eq!(load("w", text, &chaos_cli::targets::builtin()).unwrap().script.len(), 2);
}
