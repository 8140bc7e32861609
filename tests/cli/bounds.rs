//! Whole campaigns on correct services whose limits the search exceeds. Each has a broken twin.

use crate::cli_support::{Ended, Home, says};

fn campaign(arguments: &str, refused: &str, keys: &str, flags: &str) -> Ended {
    let home = Home::with(&format!(
        "target:
  run: exec /usr/bin/python3 -S service.py {arguments}
  client: {{ http: {{ get: 'GET /${{key}}', put: 'GET /${{key}}/${{value}}' }}, refused: [{refused}] }}
nodes: 1
keys: 3
max_value_size: 0B
{keys}"
    ));
    home.write("service.py", include_str!("bounds/service.py"));
    let line = format!("run w.yaml --exact -n auto --seed 1 --fail-fast --no-shrink {flags}");
    home.uncached(line.trim_end(), &[])
}

const KILL: &str = "faults: [kill: {}]";
const PAUSE: &str = "faults: [pause: {}]";

#[test(slow, needs(Kernel, Python))]
fn a_lifetime_is_a_warning_that_can_be_allowed() {
    let denied = campaign("lifetime", "", KILL, "--deny-warnings").code(2);
    says(&denied, "denied warning[limit-found] data lasted 2 min 40 s, but not 10 min 40 s");
    let allowed = format!("{KILL}\nallow_warnings: [limit-found]");
    campaign("lifetime", "", &allowed, "--deny-warnings").code(0);
    says(&campaign("lifetime drops-old", "", KILL, "").code(1), "✗ linearizable");
}

#[test(slow, needs(Kernel, Python))]
fn outages_are_shortened_to_fit_a_brief_lifetime() {
    campaign("brief-lifetime", "", KILL, "").code(0);
    says(&campaign("brief-lifetime drops-stale", "", KILL, "").code(1), "✗ linearizable");
}

#[test(slow, needs(Kernel, Python))]
fn a_quota_that_only_the_control_reaches_explains_nothing() {
    // The second run is the first with enough restarts.
    says(&campaign("quota locks-up", "", KILL, "-j 1").code(1), "✗ recovery 1 of 2 runs");
}

#[test(slow, needs(Kernel, Python))]
fn a_quota_passes_unless_a_restart_uses_it_up() {
    says(&campaign("quota", "", KILL, "").code(0), "`put` worked after");
    says(&campaign("quota always-full", "", KILL, "").code(1), "✗ recovery");
}

#[test(slow, needs(Kernel, Python))]
fn a_declared_refusal_excuses_only_what_a_control_is_refused_too() {
    let correct = campaign("quota", "422", KILL, "").code(0);
    assert!(!correct.out.contains("limit-found"), "{correct}");
    // The first run has no write among its health checks, and its control reaches the quota.
    let broken = campaign("quota always-full", "422", KILL, "-j 1").code(1);
    says(&broken, "✗ recovery 1 of 1 run");
}

#[test(slow, needs(Kernel, Python))]
fn a_ban_passes_if_it_ends_whatever_its_status() {
    for (limit, refused) in [("ban-429", "429"), ("ban-403", "")] {
        says(&campaign(limit, refused, PAUSE, "").code(0), "under the full load");
        for defect in ["bans-for-good", "bans-the-silent"] {
            says(&campaign(&format!("{limit} {defect}"), refused, PAUSE, "").code(1), "✗ recovery");
        }
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_ban_passes_even_if_the_health_checks_provoke_it() {
    says(&campaign("ban-early-429", "429", PAUSE, "").code(0), "under the full load");
    says(&campaign("ban-early-429 bans-for-good", "429", PAUSE, "").code(1), "✗ recovery");
}

#[test(slow, needs(Kernel, Python))]
fn an_accepted_finding_also_covers_a_restart_before_the_first_write() {
    let keys = format!("{KILL}\nrate: 5/s\naccept: {{ recovery/did-not-serve@restart: known }}");
    let ended = campaign("quota always-full", "", &keys, "-v").code(0);
    assert!(!ended.words().contains("such as kill before the first write"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_lease_that_blocks_the_first_write_is_awaited() {
    // With a declared refusal, the baseline of half of the runs has no writes.
    let steps = "steps:
  - inject: { fault: { kill: { lasts: 100ms } }, nodes: [n1] }
  - wait: 1s
  - repeat: { times: 6, steps: [send: { op: put }] }";
    campaign("lease", "422", steps, "").code(0);
    says(&campaign("lease keeps-lease", "422", steps, "-j 1").code(1), "✗ recovery 1 of 1 run");
}
