//! Graceful shutdowns, resets, DNS and commands, against `tests/services/fragile.py`.

use crate::cli_support::{Ended, Home, names, repository, says};
use std::fs;

/// The shell stays the parent of each program.
fn application(flaws: &str, fault: &str) -> Home {
    let role = |name| {
        format!(
            "{{ name: {name}, run: 'true; python3 fragile.py {name} {flaws}', ready: listening }}"
        )
    };
    let client = "{ http: { add: 'POST /${key}', read: 'GET /${key}' } }";
    let home = Home::with(&format!(
        "target: {{ api: counter, client: {client}, patience: 60s, roles: [{}, {}] }}\n\
         clients: 2\nrate: 30/s\nduration: 1500ms\nswarm: false\nfaults: [{{ {fault} }}]\n",
        role("app"),
        role("db")
    ));
    fs::copy(repository("tests/services/fragile.py"), home.path().join("fragile.py")).unwrap();
    home
}

/// A run in real time whose time bound no busy machine exceeds.
fn run_in_real_time(home: &Home) -> Ended {
    let text = home.read("w.yaml");
    home.write("w.yaml", &text.replace("1500ms", "4s\nrecovery: 5m"));
    run(home, "").code(0)
}

fn run(home: &Home, flags: &str) -> Ended {
    let line = format!("run w.yaml --seed 1 --no-shrink --fail-fast --keep -j 1 --out out {flags}");
    home.chaos(&line.split_whitespace().collect::<Vec<_>>())
}

/// A file of all runs.
fn saved(home: &Home, file: &str) -> String {
    let runs = home.campaign("out").join("runs");
    names(&runs)
        .into_iter()
        .map(|run| fs::read_to_string(runs.join(run).join(file)).unwrap())
        .collect()
}

/// The flaw violates the property, and the correct application is valid although the fault has this effect.
fn finds(flaw: &str, fault: &str, property: &str, effect: &str) {
    let ended = run(&application(flaw, fault), "--exact -n 5").code(1);
    assert!(ended.out.contains(&format!("✗ {property}")), "{ended}");
    let home = application("", fault);
    run(&home, "--exact -n 1").code(0);
    let faults = saved(&home, "faults.jsonl");
    assert!(faults.contains(effect), "{faults}");
}

const RESET: &str = "reset: { victims: [n2], share: 20%, every: 200ms, lasts: 400ms }";

#[test(slow, needs(Kernel, Python))]
fn writes_during_a_shutdown_are_lost() {
    finds("hasty", "terminate: { victims: [n2] }", "linearizable", "n2 exited after 2");
}

#[test(slow, needs(Kernel, Python))]
fn a_wrapper_that_exits_at_once_leaves_the_server_its_grace_period() {
    let home = application("", "terminate: { victims: [n2] }");
    let text = home.read("w.yaml");
    home.write(
        "w.yaml",
        &text.replace(
            "'true; python3 fragile.py db '",
            "'trap exit TERM; python3 fragile.py db & wait'",
        ),
    );
    run(&home, "--exact").code(0);
    assert!(saved(&home, "faults.jsonl").contains("n2 exited after 2"));
}

#[test(slow, needs(Kernel, Python))]
fn the_time_to_recover_begins_after_the_grace_period() {
    let home = application("deaf", "terminate: { victims: [n2], grace: 5s }");
    home.write("w.yaml", &(home.read("w.yaml") + "checks: [no-crash, recovery]"));
    run(&home, "--exact").code(0);
    assert!(saved(&home, "faults.jsonl").contains("n2 was killed after its grace period of 5s"));
}

#[test(slow, needs(Kernel, Python))]
fn a_request_that_is_repeated_after_a_reset_counts_twice() {
    finds("repeats", RESET, "linearizable", "connections: ");
}

#[test(needs(Namespaces, Python))]
fn connections_are_reset_in_real_time() {
    let home = application("", &RESET.replace("20%", "100%"));
    let ended = run_in_real_time(&home);
    assert!(saved(&home, "nodes/n1/stderr.log").contains("reset by the database"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_failed_lookup_crashes_an_application() {
    finds("nameless", "dns: { victims: [n1], kinds: [fail] }", "no-crash", "lookups failed");
}

#[test(slow, needs(Kernel, Python))]
fn a_restart_without_names_excuses_an_exit_but_no_fatal_signal() {
    let faults = "dns: { victims: [n1], kinds: [fail], every: 100ms, lasts: 1h } }, { kill: { victims: [n1], every: 700ms, lasts: 10ms }";
    let home = application("needy", faults);
    let ended = run(&home, "--exact");
    assert!(!ended.out.contains("✗ no-crash"), "{ended}");
    assert!(saved(&home, "trace.jsonl").contains("exited after a failed lookup"), "{ended}");
    let ended = run(&application("aborts", faults), "--exact").code(1);
    assert!(ended.out.contains("✗ no-crash"), "{ended}");
}

#[test(needs(Namespaces, Python))]
fn a_lookup_that_hangs_succeeds_after_the_fault() {
    let home =
        application("nameless", "dns: { victims: [n1], kinds: [hang], every: 1h, lasts: 1h }");
    let ended = run_in_real_time(&home);
    assert!(!ended.out.contains("✗ no-crash"), "{ended}");
    assert!(saved(&home, "faults.jsonl").contains(" delayed"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_command_runs_for_its_victim_and_is_healed() {
    let post =
        r#"python3 -c "import urllib.request as r; r.urlopen('http://db:$CHAOS_PORT/k1', b'')""#;
    let ended = run(&application("", &format!("command: {{ run: {post:?} }}")), "--exact").code(1);
    assert!(ended.out.contains("✗ linearizable"), "{ended}");

    let heal = "test -e $TMPDIR/tried || ! touch $TMPDIR/tried && echo healed $CHAOS_ID";
    let home = application(
        "",
        &format!("command: {{ victims: [n2], run: 'echo no; false', heal: '{heal}' }}"),
    );
    run(&home, "--exact");
    assert!(saved(&home, "faults.jsonl").contains("for n2 it failed (exit status: 1): no"));
    assert!(saved(&home, "nodes/n2/stderr.log").contains("[command] healed n2"));
}

#[test(slow, needs(Kernel, Python))]
fn a_fault_that_is_not_healed_leaves_the_run_unknown() {
    let home = application("", "command: { run: 'true', heal: 'echo stuck; false', timeout: 1s }");
    let ended = run(&home, "--exact").code(2);
    assert!(
        ended
            .words()
            .contains("was not healed: `echo stuck; false` failed (exit status: 1): stuck"),
        "{ended}"
    );
}

#[test(slow, needs(Kernel))]
fn each_command_of_a_script_must_succeed() {
    for (last, code) in [("true", 0), ("echo $TOKEN is not welcome; exit 3", 1)] {
        let home = Home::with(&format!(
            "target: {{ run: 'echo leader; sleep 999', leader: leader, steps_down: retired, env: [TOKEN] }}
nodes: 1
steps:
  - inject: {{ fault: {{ command: {{ run: 'true' }} }} }}
  - inject: {{ fault: {{ command: {{ run: '{last}' }} }} }}"
        ));
        let mut command = home.command(&["run", "w.yaml", "--exact", "--seed", "1", "--no-shrink"]);
        let ended = Ended::from(command.env("TOKEN", "x9Qz7Lw2Vb8K").output().unwrap()).code(code);
        if code == 1 {
            says(
                &ended,
                "step 2 (line 5): expected `echo $TOKEN is not welcome; exit 3` to exit with 0",
            );
            says(&ended, "it failed (exit status: 3): ");
            assert!(!ended.out.contains("x9Qz7Lw2Vb8K"), "{ended}");
        }
    }
}

#[test]
fn a_script_whose_command_cannot_run_is_unknown() {
    let home =
        Home::with("{ target: raft, steps: [inject: { fault: { command: { run: 'false' } } }] }");
    says(&run(&home, "--sim").code(2), "could not run its command `false`");
}
