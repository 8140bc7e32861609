//! The rules by which each release has turned seeds into plans.
//!
//! Campaigns and `regressions.jsonl` store seeds, so the rules of every release stay available. No other module names a
//! version: it asks whether the rules have a feature.

use crate::{Workload, draw};
use chaos_plan::plan::{Plan, Rules};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Sampling {
    V1,
    V2,
    V3,
    V4,
    V5,
    V6,
    V7,
    V8,
}

impl Sampling {
    pub const CURRENT: Sampling = Sampling::V8;
    /// The older versions to try for a saved seed. V5 and V7 are omitted: their plans hash like those of V6 and V8.
    const OLDER: [Sampling; 5] =
        [Sampling::V6, Sampling::V4, Sampling::V3, Sampling::V2, Sampling::V1];

    /// The version to assume for stored data that names no version.
    pub fn first() -> Sampling {
        Sampling::V1
    }

    pub fn is_first(&self) -> bool {
        *self == Sampling::V1
    }

    /// The version of the execution rules that plans of this sampling version get.
    pub(crate) fn rules(self) -> Rules {
        if self >= Sampling::V8 { Rules::CURRENT } else { Rules(1) }
    }

    /// Whether faults are resampled until they find victims, and at most one run in ten is fault-free.
    pub(crate) fn ensures_faults(self) -> bool {
        self >= Sampling::V2
    }

    pub(crate) fn has_long_faults(self) -> bool {
        self >= Sampling::V2
    }

    pub(crate) fn has_stale_comparisons(self) -> bool {
        self >= Sampling::V2
    }

    pub(crate) fn has_compose_faults(self) -> bool {
        self >= Sampling::V3
    }

    pub(crate) fn has_truncated_responses(self) -> bool {
        self >= Sampling::V4
    }

    pub(crate) fn has_medium_faults(self) -> bool {
        self >= Sampling::V4
    }

    /// Whether runs vary their keys, and clients slow down in long faults.
    pub(crate) fn varies_load(self) -> bool {
        self >= Sampling::V4
    }

    /// Whether the kills at the end of a run spare the nodes that faults hit by name, so that the quorum needs them.
    pub(crate) fn drill_needs_victims(self) -> bool {
        self >= Sampling::V4
    }

    /// Whether sampled options that slow a recovery down extend its deadline.
    pub(crate) fn allows_for_slow_options(self) -> bool {
        self >= Sampling::V5
    }

    /// Whether long times in the workload's own options extend the default deadlines.
    pub(crate) fn allows_for_long_timeouts(self) -> bool {
        self >= Sampling::V7
    }

    /// Whether the defaults include lock and transfer checks, many write-once keys, and a protocol's own `settle`.
    pub(crate) fn has_final_checks(self) -> bool {
        self >= Sampling::V5
    }

    pub(crate) fn has_concurrent_baseline(self) -> bool {
        self >= Sampling::V6
    }

    /// Whether faults only wait for events that the user's server can report.
    pub(crate) fn awaits_possible_events(self) -> bool {
        self >= Sampling::V5
    }

    pub(crate) fn polls_once(self) -> bool {
        self >= Sampling::V5
    }

    pub(crate) fn has_silent_drills(self) -> bool {
        self >= Sampling::V5
    }

    pub(crate) fn reads_in_transactions(self) -> bool {
        self >= Sampling::V5
    }

    /// Whether a campaign's verdict is unknown if none of its faults had an observable effect.
    pub fn needs_effect(self) -> bool {
        self >= Sampling::V6
    }

    /// Whether the records of runs count failovers and other reactions.
    pub fn counts_reactions(self) -> bool {
        self >= Sampling::V4
    }
}

/// The plan of a seed that was saved with this fingerprint. None if the workload has changed.
pub fn saved_plan(workload: &Workload, seed: u64, fingerprint: &str) -> Option<Plan> {
    possible_plans(workload, seed).find(|plan| plan.fingerprint() == fingerprint)
}

/// The plans that a saved seed may have had: by the rules of each release, with and without the workload's `variants`.
pub fn possible_plans(workload: &Workload, seed: u64) -> impl Iterator<Item = Plan> {
    let plain = Workload { variants: Arc::default(), ..workload.clone() };
    let both = [workload.clone(), plain].into_iter();
    let rules = |workload: Workload| {
        let all = [workload.sampling].into_iter().chain(Sampling::OLDER);
        all.map(move |sampling| Workload { sampling, ..workload.clone() })
    };
    both.flat_map(rules).map(move |workload| draw::plan(&workload, seed))
}
