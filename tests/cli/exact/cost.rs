//! The tester's share of an exact run, in counts that do not depend on the machine.

use crate::cli_support::Home;
use serde_json::Value;

const REDIS: &str = "nodes: 1\nkeys: 2\nswarm: false\ntarget:\n  run: redis-server --protected-mode no --hz 1 --dir $CHAOS_DATA --appendonly yes\n";

/// The records of two runs that differ only in these keys.
fn runs(client: &str, keys: [&str; 2]) -> [Value; 2] {
    keys.map(|keys| {
        let home = Home::with(&format!("{REDIS}  port: 6379\n  client: {client}\n{keys}"));
        home.uncached("run w.yaml --exact --seed 1 -n 1", &[]).code(0);
        home.runs("reports").remove(0)
    })
}

fn growth(runs: &[Value; 2], field: &str) -> u64 {
    let pointer = &format!("/{}", field.replace('.', "/"));
    let [short, long] = runs.each_ref().map(|run| run.pointer(pointer).unwrap().as_u64().unwrap());
    long.saturating_sub(short)
}

#[test(slow, needs(Kernel, Program("redis-server"), Program("redis-cli")))]
fn an_operation_costs_the_tester_few_system_calls_and_page_faults() {
    let line = "{ tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }, missing: '^\\$-1', value: '^(\\d+)$' }";
    let command = "{ command: { get: 'redis-cli -h ${ip} get ${key}', put: 'redis-cli -h ${ip} set ${key} ${value}' }, missing: '' }";
    for (client, max_calls, max_faults) in [("redis", 9, 1), (line, 16, 1), (command, 85, 1)] {
        let runs = runs(
            client,
            ["faults: []\nrate: 50/s\nduration: 200ms", "faults: []\nrate: 50/s\nduration: 1s"],
        );
        let operations = growth(&runs, "operations.ok");
        assert!(operations >= 20 && growth(&runs, "work.nodes.system_calls") > operations);
        let [calls, faults] = ["system_calls", "page_faults"]
            .map(|count| growth(&runs, &format!("work.tester.{count}")) / operations);
        assert!(
            (2..=max_calls).contains(&calls) && faults <= max_faults,
            "{client}: {calls}, {faults}"
        );
    }
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn an_idle_minute_costs_the_tester_few_system_calls() {
    for first in ["wait: 1s", "kill: { nodes: [n1] }"] {
        let keys =
            [1, 11].map(|minutes| format!("duration: 20m\nsteps: [{first}, wait: {minutes}m]"));
        let runs = runs("redis", keys.each_ref().map(String::as_str));
        assert!(growth(&runs, "cluster_time") > 590_000_000_000);
        let calls = growth(&runs, "work.tester.system_calls") / 10;
        assert!((1..=300).contains(&calls), "{first}: {calls}");
    }
}

#[test(slow, needs(Kernel, Program("redis-server"), Program("redis-cli")))]
fn an_exit_after_idle_minutes_precedes_the_next_fault_although_a_child_keeps_the_output_open() {
    let server =
        REDIS.replace("run: ", "run: sleep 9999 & (sleep 300; redis-cli shutdown) & exec ");
    let fault = "inject: { fault: { disk: { kinds: [full], lasts: 1s } }, nodes: [n1] }";
    let steps = format!("duration: 20m\nsteps: [wait: 301s, {fault}, wait: 2s]");
    let home = Home::with(&format!("{server}  port: 6379\n  client: redis\n{steps}"));
    let ended = home.uncached("run w.yaml --exact --seed 1 -n 1 --no-shrink", &[]).code(1);
    assert!(ended.err.contains("no-crash violated"), "{ended}");
}
