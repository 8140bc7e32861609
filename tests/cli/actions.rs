//! Operators' actions in the search.

use crate::cli_support::{Ended, Home};

fn campaign(flaw: &str, more: &str, keys: &str, runs: &str) -> Ended {
    let rule = if keys.contains("operations") { ", compact: compact" } else { "" };
    let home = Home::with(&format!(
        "
target:
  run: exec /usr/bin/python3 -S store.py 1 {flaw}
  client: {{ tcp: {{ get: 'get ${{key}}', put: 'put ${{key}} ${{value}}'{rule} }}, missing: none }}
  {more}
nodes: 1
rate: 30/s
{keys}"
    ));
    home.write("store.py", include_str!("actions/store.py"));
    home.uncached(
        &format!("run w.yaml --exact --seed 1 -j 1 --fail-fast --no-shrink -n {runs}"),
        &[],
    )
}

#[test(slow, needs(Kernel, Python, Program("curl")))]
fn a_node_is_killed_inside_a_compaction_that_a_command_or_a_client_has_started() {
    for keys in [
        "faults: [kill: {}, command: { run: 'echo compact | curl -s telnet://$CHAOS_IP:$CHAOS_PORT' }]",
        "faults: [kill: {}]\noperations: { get: 5000, put: 5000, compact: 1 }",
    ] {
        let found = campaign("truncates-first", "", keys, "auto").code(1);
        assert!(
            found.out.contains("✗ linearizable") && found.words().contains("compact"),
            "{found}"
        );
        campaign("sound", "", keys, "12").code(0);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_crash_follows_the_first_compaction_after_a_killed_one() {
    let keys = "faults: [kill: {}]\noperations: { get: 5000, put: 5000, compact: 1 }";
    let found = campaign("trips-on-leftover", "", keys, "8").code(1);
    assert!(found.out.contains("✗ linearizable"), "{found}");
}

#[test(slow, needs(Kernel, Python))]
fn only_a_rollback_shows_a_stale_file_of_the_new_version() {
    for (flaw, rollback, code) in
        [("trusts-index", true, 1), ("trusts-index", false, 0), ("sound", true, 0)]
    {
        let upgrade = format!("upgrade: exec /usr/bin/python3 -S store.py 2 {flaw}");
        let keys = format!("faults: [upgrade: {{ rollback: {rollback} }}]");
        campaign(flaw, &upgrade, &keys, "4").code(code);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_new_version_is_blamed_for_a_crash_only_if_it_can_boot() {
    let keys = "faults: [upgrade: {}]";
    let typo =
        campaign("sound", "upgrade: exec /usr/bin/python3 -S stroe.py 2 sound", keys, "2").code(2);
    assert!(typo.words().contains("check `upgrade` of the target"), "{typo}");
    let picky =
        r#"upgrade: 'test -z "$(ls $CHAOS_DATA)" && exec /usr/bin/python3 -S store.py 2 sound'"#;
    let found = campaign("sound", picky, keys, "2").code(1);
    assert!(found.out.contains("✗ no-crash"), "{found}");
}

#[test(slow, needs(Kernel, Python, Program("etcd"), Program("etcdctl")))]
fn each_action_of_the_guide_takes_effect() {
    let home = Home::like("examples/operators");
    let whole = home.read("etcd.yaml");
    let (target, faults) = whole.split_once("default_faults: basic\nfaults:\n").unwrap();
    let step = |line: &str| {
        let fault = line.trim_start_matches("  - ").replace(", every: 10s", "");
        format!(
            "  - inject: {{ fault: {{ {} }} }}\n  - wait: 10s\n",
            fault.replacen('{', "{ lasts: 1s,", 1)
        )
    };
    let steps = String::from_iter(faults.lines().map(step));
    home.write("w.yaml", &format!("{target}clients: 1\nrate: 2/s\nsteps:\n{steps}"));
    let mut command = home.command(&["run", "w.yaml", "--exact", "--seed", "1"]);
    let ended =
        Ended::from(command.envs([("OLD", "/usr"), ("NEW", "/usr")]).output().unwrap()).code(0);
    assert!(ended.last_line().contains("5 faults took effect"), "{ended}");
}
