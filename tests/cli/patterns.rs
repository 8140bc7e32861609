//! Faults that wait for the reaction of a user's server.

use crate::cli_support::{Ended, Home};

const SERVER: &str = include_str!("patterns/server.py");

fn run(arguments: &str, keys: &str, flags: &str) -> Ended {
    let home = Home::with(&format!(
        "
target:
  run: exec /usr/bin/python3 -S server.py {arguments}
  client: {{ http: {{ get: 'GET /${{key}}/', put: 'GET /${{key}}/${{value}}' }} }}
{keys}
rate: 10/s
keys: 1"
    ));
    home.write("server.py", SERVER);
    home.uncached(&format!("run w.yaml --exact --seed 1 -j 1 --no-shrink {flags}"), &[])
}

const STANDBY: &str = "  leader: 'leader of term (\\d+)'\nnodes: 2\nfaults: [pause: {}]";

#[test(slow, needs(Kernel, Python))]
fn a_leader_stays_silent_until_a_slow_standby_takes_over() {
    let found = run("standby 1", STANDBY, "-n 2").code(1);
    assert!(found.err.contains("run 2 (patterns): election-safety violated"), "{found}");
    let fixed = run("standby 2", STANDBY, "-n 2").code(0);
    assert!(fixed.out.contains("caused   1 failover"), "{fixed}");
    assert!(fixed.out.contains("note[reaction-missed]"), "n1 never leads again: {fixed}");
    let seeds = run("standby 1", STANDBY, "-n 2 --random").code(0);
    assert!(seeds.out.contains("warning[no-failover]"), "{seeds}");
}

#[test(slow, needs(Kernel, Python))]
fn a_stuck_replica_needs_a_drill_which_leaves_it_alive() {
    let keys = "nodes: 3\nswarm: false\nrecovery: 2s\nfaults: [kill: { victims: [n3] }]";
    let unseen = run("stuck", keys, "-n 1").code(0);
    assert!(unseen.out.contains("warning[no-drill]"), "{unseen}");
    assert!(unseen.out.contains("note[fsync-untested]"), "{unseen}");
    let keys = &format!("{keys}\ndrill: true");
    let found = run("stuck", keys, "-n 3").code(1);
    assert!(found.out.contains("3 of 3 runs"), "{found}");
    let sound = run("sound", keys, "-n 1").code(0);
    assert!(sound.out.contains("1 drill") && !sound.out.contains("no-drill"), "{sound}");
}

#[test(slow, needs(Kernel, Python))]
fn steps_inject_any_fault_and_await_what_clients_see() {
    let keys = "nodes: 3
clients: 2
steps:
  - await: { for: writes, count: 2, within: 10s }
  - inject: { fault: { terminate: {} }, nodes: [leader], as: old }
  - await: { for: leader, not: [old], within: 10s }
  - end: old
  - await: { for: listening, nodes: [old], within: 10s }
  - inject: { fault: { pause: {} }, nodes: [one], not: [old] }
  - await: { for: writes, count: 2, within: 10s }";
    run("sound", keys, "-n 1").code(0);
    let found = run("stuck", keys, "-n 1").code(1);
    assert!(found.err.contains("step 7 (line 14): expected 2 acknowledged writes"), "{found}");
}
