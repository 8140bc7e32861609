//! The first seed of a campaign for which the user names none.

use chaos::workload::{Workload, draw};
use std::collections::BTreeSet;

/// A new seed, short enough to be read aloud.
pub fn random_seed() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let nanos = now.map_or(1, |since| since.as_nanos() as u64);
    chaos_node::Rng::new(nanos ^ u64::from(std::process::id())).below(1_000_000_000) * 1000
}

/// A random seed with a restart, and with as many kinds of faults as possible. Many seeds turn some of them off,
/// so a single run would often show little.
pub fn eventful_seed(workloads: &[Workload]) -> u64 {
    const TRIES: u64 = 200;
    let first = random_seed();
    let missing = |seed: &u64| -> usize {
        let kinds = |workload: &Workload| {
            let plan = draw::plan(workload, *seed);
            let kinds: BTreeSet<_> = plan.faults.iter().map(|fault| fault.fault.kind()).collect();
            let all = workload.fault_names().len();
            let stops_node = plan.faults.iter().any(|planned| planned.fault.kills());
            all.saturating_sub(kinds.len()) * if stops_node { 1 } else { all }
        };
        workloads.iter().filter(|workload| workload.script.is_empty()).map(kinds).sum()
    };
    let seeds = || first..first + TRIES;
    seeds().find(|seed| missing(seed) == 0).or_else(|| seeds().min_by_key(missing)).unwrap_or(first)
}
