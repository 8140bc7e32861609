//! The first seed of a campaign for which the user names none.

use chaos::workload::{Workload, draw};
use std::collections::BTreeSet;

/// A new seed, short enough to be read aloud.
pub fn random_seed() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let nanos = now.map_or(1, |since| since.as_nanos() as u64);
    chaos_node::Rng::new(nanos ^ u64::from(std::process::id())).below(1_000_000_000) * 1000
}

/// A random seed with which all faults of the workloads are injected. Many seeds turn some of them off, so a
/// single run would often show little.
pub fn eventful_seed(workloads: &[Workload]) -> u64 {
    const TRIES: u64 = 200;
    let first = random_seed();
    let missing = |seed: &u64| -> usize {
        let kinds = |workload: &Workload| {
            let plan = draw::plan(workload, *seed);
            let kinds: BTreeSet<_> = plan.faults.iter().map(|fault| fault.fault.kind()).collect();
            workload.fault_names().len().saturating_sub(kinds.len())
        };
        workloads.iter().filter(|workload| workload.script.is_empty()).map(kinds).sum()
    };
    let mut seeds = first..first + TRIES;
    seeds.find(|seed| missing(seed) == 0).unwrap_or(first)
}
