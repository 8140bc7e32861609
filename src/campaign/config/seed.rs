//! Chooses the first seed of a campaign that has no `--seed`.

use chaos::plan::Moment;
use chaos::workload::{Workload, draw};
use std::collections::BTreeSet;

/// A new seed, short enough to be read aloud.
pub fn random_seed() -> u64 {
    let now = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
    let nanos = now.map_or(1, |since| since.as_nanos() as u64);
    chaos_node::Rng::new(nanos ^ u64::from(std::process::id())).below(1_000_000_000) * 1000
}

/// Picks a seed from `first` on whose plan has most kinds of fault, for a single run. Many seeds turn most faults off.
pub fn eventful_seed(workloads: &[Workload], first: u64) -> u64 {
    const TRIES: u64 = 200;
    let random = Vec::from_iter(workloads.iter().filter(|workload| workload.script.is_empty()));
    let missing =
        |seed: &u64| -> usize { random.iter().map(|workload| shortfall(workload, *seed)).sum() };
    let mut best = (usize::MAX, first);
    for seed in first..first + TRIES {
        best = best.min((missing(&seed), seed));
        if best.0 == 0 {
            break;
        }
    }
    best.1
}

/// A penalty for a seed: the number of the workload's kinds of fault that its plan lacks. The penalty is higher if no
/// node is certain to be killed, and highest if every fault waits for a trigger event, which may never come.
fn shortfall(workload: &Workload, seed: u64) -> usize {
    let (plan, all) = (draw::plan(workload, seed), workload.fault_names());
    let kinds: BTreeSet<_> = plan.faults().iter().map(|planned| planned.fault.kind()).collect();
    let certain =
        Vec::from_iter(plan.faults().iter().filter(|planned| planned.when == Moment::Anytime));
    let lacks_restart = !certain.iter().any(|planned| planned.fault.kills());
    let penalties =
        usize::from(lacks_restart && workload.may_kill()) + 2 * usize::from(certain.is_empty());
    all.len().saturating_sub(kinds.len()) + penalties * all.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::campaign::config::shipped;

    #[test]
    fn the_faults_of_the_chosen_seed_take_effect() {
        let targets = crate::targets::builtin();
        for name in ["raft-kv", "bully", "gfs-lease", "ring", "raft-kv-partitions"] {
            let text = shipped::text(name.as_ref()).unwrap();
            let workloads = [chaos::workload::load(name, text, &targets).unwrap()];
            for first in 1..=10 {
                let plan = draw::plan(&workloads[0], eventful_seed(&workloads, first * first));
                let execution = chaos::world::sim::execute(&plan, &targets);
                let faults = chaos::faults::before_drill(&execution);
                assert!(
                    faults.iter().any(|fault| fault.effect.is_some()),
                    "{name} {}",
                    plan.id.seed
                );
            }
        }
    }
}
