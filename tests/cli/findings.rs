//! Findings: telling them apart, accepting them, and verifying their fixes.

use crate::cli_support::{Ended, Home};
use std::fs;

const JOBS: &str = include_str!("findings/w.yaml");
const STORE: &str = "confirmation/never-confirmed@restart:store";
const WORKER: &str = "confirmation/never-confirmed@restart:worker";
const MONITOR: &str = "no-crash/monitor/jobs.py:request@outage";

fn jobs(bugs: &str, keys: &str) -> Home {
    let home = Home::with(&format!("{JOBS}{keys}"));
    home.write("jobs.py", include_str!("findings/jobs.py"));
    home.write("bugs", bugs);
    home
}

fn run(home: &Home, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --no-shrink --format json {flags}"), &[])
}

/// The sorted ids of the findings in this state.
fn ids(ended: &Ended, state: &str) -> Vec<String> {
    let report = ended.json();
    let all = report["findings"].as_array().unwrap().iter().filter(|it| it["state"] == state);
    let mut ids: Vec<_> = all.map(|it| it["id"].as_str().unwrap().to_owned()).collect();
    ids.sort();
    ids
}

#[test(slow, needs(Kernel, Python))]
fn three_bugs_are_three_findings() {
    three_findings(&[1]);
}

#[test(slow, needs(Kernel, Python))]
fn three_bugs_are_three_findings_from_any_seed() {
    three_findings(&[100, 200]);
}

fn three_findings(seeds: &[u64]) {
    let home = jobs("volatile no-lease fragile", "");
    for seed in seeds {
        let ended = run(&home, &format!("--exact -n 3 --seed {seed}")).code(1);
        assert_eq!(ids(&ended, "new"), [STORE, WORKER, MONITOR], "{ended}");
        // Without shrinking, the faults in the title are those of the run that failed first.
        let report = ended.json();
        let crash = report["findings"].as_array().unwrap().iter().find(|it| it["id"] == MONITOR);
        let title = crash.unwrap()["title"].as_str().unwrap();
        assert!(
            title.starts_with("`monitor` crashes after ") && title.contains("(jobs.py:"),
            "{title}"
        );
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_finished_campaign_keeps_its_findings_when_it_is_resumed_after_a_fix() {
    let home = jobs("volatile", "");
    let findings = |ended: Ended| ended.code(1).json()["findings"].clone();
    let before = findings(run(&home, "--exact -n 2 --seed 1"));
    assert_eq!(before[0]["id"], STORE);
    home.write("bugs", "");
    let resume = format!("run --resume {} --format json", home.campaign("reports").display());
    let after = findings(home.uncached(&resume, &[]));
    for key in ["id", "provisional", "runs"] {
        assert!(!before[0][key].is_null() && after[0][key] == before[0][key], "{before}\n{after}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn an_accepted_finding_hides_no_other_cause_of_its_symptom() {
    let home = jobs("volatile no-lease", &format!("accept:\n  {STORE}: in memory by design"));
    let ended = run(&home, "--exact -n 3 --seed 1").code(1);
    assert_eq!([ids(&ended, "accepted"), ids(&ended, "new")], [[STORE], [WORKER]], "{ended}");
    home.write("bugs", "volatile");
    let ended = run(&home, "--exact -n 3 --seed 1 --fail-fast").code(0);
    assert_eq!(ids(&ended, "accepted"), [STORE], "{ended}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_second_cause_that_shows_later_in_the_run_is_a_second_finding() {
    let home = Home::with(
        "target: { run: redis-server --port $CHAOS_PORT --dir $CHAOS_DATA --protected-mode no, client: redis }
nodes: 1
swarm: false
duration: 4s
operations: { get: 1, put: 1 }
faults:
  - kill: { every: 1s }
  - command: { run: redis-cli -h $CHAOS_IP -p $CHAOS_PORT flushall, every: 1s }",
    );
    let ended = run(&home, "--exact -n 3 --seed 1").code(1);
    let found = ids(&ended, "new");
    assert_eq!(
        found,
        ["linearizable/lost-write@command", "linearizable/lost-write@restart"],
        "{ended}"
    );
}

const RAFT: &str = "target: { name: raft, mutant: answer-before-commit }\nnodes: 3\nrate: 20/s\nfaults: [partition: {}]\n";

#[test]
fn all_reports_agree_on_what_is_accepted() {
    let (home, flags) = (Home::with(RAFT), "--sim --seed 3 -n 1 --junit all.xml");
    let found = ids(&run(&home, flags).code(1), "new");
    assert_eq!(found, ["linearizable/lost-write@network"]);
    home.write("w.yaml", &format!("{RAFT}accept:\n  recovery/did-not-serve: old"));
    let failed = run(&home, &format!("{flags} --out failed")).code(1);
    assert!(!failed.out.contains("did not occur"), "a new failure may hide it: {failed}");
    home.write(
        "w.yaml",
        &format!("{RAFT}accept:\n  {}: <b>known</b>\n  recovery/did-not-serve: old", found[0]),
    );
    let ended = run(&home, &format!("{flags} --deny-warnings --out accepted")).code(0);
    assert!(
        ended.out.contains("the accepted finding `recovery/did-not-serve` did not occur"),
        "{ended}"
    );
    let junit = home.read("all.xml");
    assert!(junit.contains("<skipped") && !junit.contains("<failure"), "{junit}");
    let page = fs::read_to_string(home.campaign("accepted").join("index.html")).unwrap();
    assert!(page.contains("0 new, 1 accepted, 0 fixed") && page.contains("&lt;b&gt;known"));
    let merged = home.chaos(&["merge", "accepted"]).code(0);
    assert!(merged.out.contains("reason: <b>known</b>"), "{merged}");
}

#[test]
fn a_bad_acceptance_is_an_error_with_its_line() {
    for (keys, message) in [
        ("accept: { recovery/x: }", "needs the reason"),
        ("accept: { recovery/x@kill: y }", "is not the id of a finding"),
        ("accept: { recover/x: y }", "`recover`"),
        ("accept: { recovery/x: y }\nexpect: linearizable", "remove it to use `accept`"),
    ] {
        let ended = run(&Home::with(&format!("{RAFT}{keys}")), "--sim").code(64);
        assert!(ended.err.contains(message) && ended.err.contains("w.yaml:5"), "{ended}");
    }
}

#[test]
fn a_regression_outlives_edits_of_its_workload_until_the_fix() {
    let home = Home::with(RAFT);
    run(&home, "--sim --seed 3 --keep-regressions").code(1);
    home.write("w.yaml", &RAFT.replace("partition: {}", ""));
    run(&home, "--sim --seed 1").code(1);
    home.write("w.yaml", &RAFT.replace(", mutant: answer-before-commit", ""));
    let fixed = run(&home, "--sim --seed 1").code(0);
    assert_eq!(fixed.json()["fixed"][0]["id"], "linearizable/lost-write@network", "{fixed}");
    home.write("w.yaml", "name: renamed\ntarget: raft");
    let renamed = run(&home, "--sim --seed 1").code(0);
    assert!(renamed.out.contains("regressions-orphaned"), "{renamed}");
}

#[test]
fn a_fix_is_verified_only_in_the_mode_of_its_failure() {
    let home = Home::with(RAFT);
    let found = run(&home, "--sim --seed 3").code(1).json();
    let replay = found["findings"][0]["replay"].as_str().unwrap().strip_prefix("chaos ").unwrap();
    let ended = home.uncached(&replay.replace("--sim", "--exact --verify"), &[]).code(64);
    assert!(ended.err.contains("was measured on `simulation`"), "{ended}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn an_accepted_crash_in_every_run_leaves_recovery_unknown() {
    let workload = "target:
  run: mkdir $CHAOS_DATA/lock && exec redis-server --port $CHAOS_PORT --protected-mode no
  client: redis
nodes: 1
faults: [kill: {}]
";
    let (home, flags) = (Home::with(workload), "--exact -n 1 --seed 1");
    let found = ids(&run(&home, flags).code(1), "new");
    home.write("w.yaml", &format!("{workload}accept: {{ '{}': known }}", found[0]));
    let ended = run(&home, flags).code(2);
    assert!(ended.out.contains("`recovery` was checked in no run"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn an_accepted_finding_does_not_fail_the_verification_of_another() {
    let workload = JOBS.replace("kill: {}", "kill: { victims: [store], lasts: 1s }");
    let home = jobs("fragile", "");
    home.write("w.yaml", &workload);
    let found = run(&home, "--exact -n 1 --seed 1").code(1).json();
    let replay = found["findings"][0]["replay"].as_str().unwrap().strip_prefix("chaos ").unwrap();
    let verify = || home.uncached(&format!("{replay} --verify -n 3"), &[]);
    home.write("bugs", "volatile");
    verify().code(1);
    home.write("w.yaml", &format!("{workload}accept: [{STORE}"));
    assert!(verify().code(64).err.contains("w.yaml"));
    home.write("w.yaml", &format!("{workload}accept: {{ '{STORE}': by design }}"));
    // The failure was not shrunk, so its rate is unknown.
    let ended = verify().code(3);
    assert!(ended.err.contains("warning: this failure was never measured"), "{ended}");
}

#[test(slow, needs(Kernel))]
fn an_edit_that_only_hides_the_saved_run_is_no_fix() {
    let home = Home::new();
    let test = |condition: &str| {
        home.write("t.sh", &format!("[ $(od -An -N1 -tu1 /dev/urandom) {condition} ]"))
    };
    test("-lt 128");
    let found =
        home.uncached("test --seed 1 --until-fail --format json -- sh t.sh", &[]).code(1).json();
    let command = found["findings"][0]["verify"].as_str().unwrap().strip_prefix("chaos ").unwrap();
    test("-ge 128");
    let moved = home.uncached(command, &[]).code(1);
    assert!(moved.out.contains("✗ not fixed"), "{moved}");
    test("-lt 256");
    let fixed = home.uncached(command, &[]).code(0);
    assert!(fixed.out.contains("✓ fixed"), "{fixed}");
}

fn store(edit: &str, keys: &str) -> Home {
    let workload = "target:
  run: exec /usr/bin/python3 -S store.py
  client: { http: { get: 'GET /${key}', put: 'GET /${key}/${value}' } }
nodes: 1
clients: 1
rate: 20/s
duration: 1s
swarm: false
faults: [kill: { every: 10s, lasts: 10s }]
";
    let home = Home::with(&format!("{workload}{keys}"));
    home.write("store.py", include_str!("findings/store.py"));
    home.write("edit", edit);
    home
}

#[test(slow, needs(Kernel, Python))]
fn half_a_fix_fails_a_verification_and_a_whole_one_states_its_limits() {
    let home = store("volatile", "");
    let found = home
        .uncached("run w.yaml --exact --seed 1 --format json --keep-regressions", &[])
        .code(1)
        .json();
    let command = found["findings"][0]["verify"].as_str().unwrap().strip_prefix("chaos ").unwrap();
    home.write("edit", "inserts");
    let regression = run(&home, "--exact --seed 1 -j 1 --fail-fast --out again").code(1).json();
    let folder = home.campaign("again").join(regression["findings"][0]["folder"].as_str().unwrap());
    assert!(fs::read_to_string(folder.join("trials.jsonl")).unwrap().contains("original-plan"));
    let half = home.uncached(command, &[]).code(1);
    for text in [
        "✗ not fixed",
        "The counterexample passes now",
        "smallest counterexample so far: 2 operations and 1 fault, 1 client and 1 node",
        "id linearizable/",
    ] {
        assert!(half.words().contains(text), "{half}");
    }
    let [refuted, shrinking] =
        ["that is the same failure", "shrinking "].map(|text| half.err.find(text));
    assert!(refuted.is_some() && refuted < shrinking, "{half}");
    home.write("edit", "right");
    let fixed = home.uncached(command, &[]).code(0);
    assert!(fixed.words().contains("in which it was found passes. 6 new runs passed."), "{fixed}");
    let stages = "the counterexample passes, also in 8 other schedules\nthe larger run in which it was found passes\nsearching with 6 new runs\n";
    let lines = fixed.err.split_inclusive('\n').filter(|line| stages.contains(line));
    assert_eq!(String::from_iter(lines), stages, "{fixed}");
    assert!(fixed.last_line().starts_with("✓ 17 executions passed"), "{fixed}");
}

#[test(slow, needs(Kernel, Python))]
fn a_slow_recovery_is_not_blamed_although_trials_wait_only_briefly() {
    let (home, campaign) = (store("hangs", ""), "run w.yaml --exact --seed 1 --format json");
    let found = home.uncached(campaign, &[]).code(1);
    assert_eq!(ids(&found, "new"), ["recovery/did-not-serve@restart"]);
    let command = found.json()["findings"][0]["verify"].as_str().unwrap().replacen("chaos ", "", 1);
    home.write("edit", "dawdles");
    let fixed = home.uncached(&format!("{command} -n 1"), &[]).code(0);
    assert!(fixed.words().contains("schedules before, 0 of 24 now"), "{fixed}");
    home.uncached(campaign, &[]).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn the_counterexample_of_a_hang_does_not_become_a_crash() {
    let home = store("crashes-or-hangs", "");
    let found = home.uncached("run w.yaml --exact --seed 1 --format json", &[]).code(1);
    assert_eq!(ids(&found, "new"), ["recovery/did-not-serve@restart"]);
    let folder = found.json()["findings"][0]["folder"].as_str().unwrap().to_owned();
    let verdict = home.read(home.campaign("reports").join(&folder).join("verdict.json"));
    assert!(folder.ends_with("shrunk") && !verdict.contains("KeyError"), "{verdict}");
}

#[test(slow, needs(Python))]
fn a_livelock_that_happens_once_is_violated_and_saved() {
    let home = store("stuck", "recovery: 1s\ntimeouts: { attempt: 1s, operation: 5s }");
    let ended = run(&home, "--seed 1").code(1);
    assert!(ids(&ended, "new")[0].starts_with("recovery/"), "{ended}");
    let trials = home.run_file("reports", "trials.jsonl");
    assert!(trials.contains(r#"{"purpose":"control","#), "{trials}");
}

#[test]
fn an_accepted_subtest_of_go_hides_no_other() {
    let home = Home::with(
        "target: { test: { run: cat out; exit 1 } }\naccept: { tests/TestA/known: by design }",
    );
    for (word, new) in [("PASS", None), ("FAIL", Some("tests/TestA/new"))] {
        let known = "=== RUN   TestA\n--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/known (0.00s)";
        home.write("out", &format!("{known}\n    --- {word}: TestA/new (0.00s)\nFAIL\n"));
        let ended = run(&home, "-n 1 --real-time").code(new.is_some().into());
        assert_eq!(ids(&ended, "new"), Vec::from_iter(new));
    }
}

#[test]
fn an_accepted_test_that_stops_its_runner_leaves_the_campaign_unknown() {
    let home = Home::with("target: { test: { run: sh t.sh } }\naccept: { tests/known: by design }");
    for (rest, code) in [("ok 2 - new", 0), ("not ok 2 - new", 1), ("", 2)] {
        home.write(
            "t.sh",
            &format!("echo 'TAP version 13\n1..2\nnot ok 1 - known\n{rest}'; exit 1"),
        );
        let ended = run(&home, "-n 1 --real-time").code(code);
        assert_eq!(ended.out.contains("tests-masked"), code == 2, "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn the_raft_of_the_guide_and_its_steps_fail_until_the_fix() {
    let guide = include_str!("../../docs/guides/YOUR_RAFT.md");
    let block =
        |language: &str| guide.split("```").find_map(|it| it.strip_prefix(language)).unwrap();
    assert_eq!(block("yaml\n"), include_str!("../../examples/raft/raft.yaml"));
    let workload =
        include_str!("../../examples/raft/raft.yaml").replace("python3", "/usr/bin/python3 -S");
    let (home, source) = (Home::with(&workload), include_str!("../../examples/raft/raft.py"));
    home.write("raft.py", source);
    let found = home.uncached("run w.yaml --exact --seed 1 -n 12 -j 1 --fail-fast", &[]).code(1);
    let steps = found.out.split("\n\n").find(|part| part.starts_with("steps:"));
    let steps = steps.unwrap_or_else(|| panic!("{found}"));
    assert!(found.out.contains("✗ linearizable"), "{found}");
    let runs = home.runs("reports").len();
    let order = [" violated: ", "reproduce it: ", "its counterexample: ", "after a fix: "];
    assert!(order.map(|line| found.err.find(line).unwrap()).is_sorted(), "{found}");

    home.write("w.yaml", &format!("{workload}{steps}"));
    run(&home, "--exact --seed 7 -n 4 --fail-fast").code(1);
    home.write("raft.py", &source.replace(block("python\n"), ""));
    run(&home, "--exact --seed 7 -n 4").code(0);
    home.write("w.yaml", &workload);
    run(&home, &format!("--exact --seed 1 -n {runs}")).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn the_steps_of_a_lost_job_submit_it_and_name_the_service() {
    let home = jobs("volatile", "");
    let found = home.uncached("run w.yaml --exact --seed 1 -n 3 --format json", &[]).code(1);
    assert_eq!(ids(&found, "new"), [STORE]);
    let steps: Vec<String> =
        serde_json::from_value(found.json()["findings"][0]["steps"].clone()).unwrap();
    let steps = steps.join("\n");
    assert!(steps.contains("op: submit") && steps.contains("nodes: [store]"), "{steps}");
    home.write("w.yaml", &JOBS.replace("faults: [kill: {}]", &steps));
    run(&home, "--exact --seed 7 -n 3 --fail-fast").code(1);
    home.write("bugs", "");
    run(&home, "--exact --seed 7 -n 3").code(0);
}
