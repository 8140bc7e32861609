//! A campaign for the tests of reports.

use crate::record::{
    CampaignEnd, CampaignStart, FaultCounts, OperationCounts, Rate, Regression, RunRecord, Runs,
    ShrunkRun, Status, VictimRoles, WorkloadStart,
};
use crate::targets;
use chaos::check::{Outcome, Verdict, Violation, foremost};
use chaos::plan::{Property, Size};
use chaos::search::Progress;
use chaos::testing::{self, plan, stale_read, two_leaders};
use chaos::world::WorldKind;
use chaos_node::Nanos;

fn shrunk() -> ShrunkRun {
    let size = Size {
        is_scenario: false,
        operations: 3,
        faults: 1,
        steps: 0,
        nodes: 3,
        clients: 2,
        duration: Nanos::from_millis(412),
    };
    ShrunkRun {
        other_symptom: None,
        responders: None,
        leads_to: [].into(),
        suspected: None,
        rate: None,
        rejected_rate: None,
        steps: Vec::new(),
        cause: Vec::new(),
        is_test: false,
        summary: String::new(),
        unshrunk: false,
        unfinished: false,
        workload: "raft-kv".to_owned(),
        seed: 17,
        kind: "linearizable: stale-or-lost-value".to_owned().into(),
        size,
        replays: Some(Rate { failed: 9, of: 10 }),
        simulated: false,
        exact: None,
        folder: Some("seed-17/shrunk".into()),
        replay: "chaos replay reports/raft-kv/seed-17/shrunk".to_owned(),
    }
}

/// Eight runs: five valid, two invalid, one unknown.
pub(crate) fn campaign() -> CampaignEnd {
    let outcomes = stale_read().outcomes;
    let leaders = two_leaders().outcomes;
    let runs = (14..22).map(|seed| match seed {
        17 => record(seed, outcomes.clone()),
        19 => record(seed, leaders.clone()),
        20 => record(seed, unknown()),
        _ => record(seed, valid()),
    });
    let marks = ["conflict", "quorum-lost"].map(|name| (name.to_owned(), "it happened".to_owned()));
    let start = CampaignStart {
        workload: "raft-kv".to_owned(),
        workloads: vec![WorkloadStart {
            sweep: None,
            needs_effect: false,
            has_only_steps: false,
            name: "raft-kv".to_owned(),
            target: "raft".to_owned(),
            expect: None,
            requested: Vec::new(),
            faults: ["kill", "links"].map(str::to_owned).into(),
            clientless: false,
            ..WorkloadStart::default()
        }],
        runs: Some(8),
        jobs: 4,
        seed: 14,
        world: "processes in network namespaces".to_owned(),
        versions: Default::default(),
        out: "reports/raft-kv".into(),
        marks: [("raft".to_owned(), marks.into())].into(),
        ..CampaignStart::default()
    };
    CampaignEnd {
        listings: crate::record::Listings::new(),
        runs: totals(&start, runs),
        start,
        causes: Vec::new(),
        shrunk: vec![shrunk()],
        controls: Vec::new(),
        remarks: [].into(),
        coverage: None,
        interrupted: false,
        elapsed: Nanos::from_millis(9_400),
        tester_cpu: Nanos::from_millis(1_700),
        node_cpu: Nanos::from_millis(4_250),
    }
}

fn totals(start: &CampaignStart, runs: impl IntoIterator<Item = RunRecord>) -> Runs {
    let mut totals = Runs::of(start);
    for mut run in runs {
        crate::record::stored::derive_failures(&mut run);
        totals.add(&run);
    }
    totals
}

/// The runs of a campaign that is small enough to keep all of them.
pub(crate) fn runs(end: &CampaignEnd) -> Vec<RunRecord> {
    end.runs.shown().into_iter().cloned().collect()
}

impl CampaignEnd {
    pub(crate) fn regressions(
        &self,
        world: WorldKind,
        mutant: Option<&str>,
        commit: Option<&str>,
    ) -> Vec<Regression> {
        let all =
            self.separate_findings().into_iter().filter_map(|it| it.regression(world, mutant));
        all.map(|it| Regression { commit: commit.map(str::to_owned), ..it }).collect()
    }
}

/// Changes them, and counts them again.
pub(crate) fn edit(end: &mut CampaignEnd, change: impl FnOnce(&mut Vec<RunRecord>)) {
    let mut runs = runs(end);
    // The change may alter the outcomes from which the failures were derived, or set other failures.
    for run in runs.iter_mut().filter(|run| run.has_coarse_ids) {
        (run.failures, run.has_coarse_ids) = (Vec::new(), false);
    }
    change(&mut runs);
    end.runs = totals(&end.start, runs);
}

/// Appends a text to the violations and reasons of a run.
pub(crate) fn spoil(run: &mut RunRecord, text: &str) {
    run.outcomes.iter_mut().for_each(|outcome| testing::spoil(outcome, text));
}

fn valid() -> Vec<Outcome> {
    let holds = |property| Outcome { property, verdict: Verdict::Valid, checked: Some(100) };
    // Only then are all properties known.
    let _ = targets::builtin();
    Property::all().iter().copied().map(holds).collect()
}

fn unknown() -> Vec<Outcome> {
    let mut outcomes = valid();
    outcomes[0].verdict = Verdict::Unknown("more than 1000 configurations".to_owned());
    outcomes
}

fn record(seed: u64, outcomes: Vec<Outcome>) -> RunRecord {
    let status = Status::of(&outcomes);
    let kind = foremost(&outcomes).map(Violation::kind);
    let fingerprint = kind.as_ref().map(|_| plan().fingerprint());
    RunRecord {
        machine: None,
        lineage: None,
        feedback: Vec::new(),
        progress: Progress::default(),
        injections: [].into(),
        also_failed: [].into(),
        failures: Vec::new(),
        has_coarse_ids: false,
        verification: None,
        stopped_early: false,
        boot: None,
        observed: None,
        not_injected: None,
        services: Default::default(),
        workload: "raft-kv".to_owned(),
        seed,
        status,
        outcomes,
        operations: OperationCounts { ok: 400 + seed, fail: 3, info: 7 },
        faults: FaultCounts { attempted: 9, applied: 8, effective: 7 },
        drill_faults: 0,
        noticed: None,
        left_out: Default::default(),
        excluded_tests: Default::default(),
        diagnostics: Default::default(),
        refusals: Default::default(),
        indeterminate: Default::default(),
        coverage: [(
            "kill".to_owned(),
            VictimRoles { leader: 1, others: 7, ..VictimRoles::default() },
        )]
        .into(),
        reached: ["conflict".to_owned()].into(),
        tests: Vec::new(),
        assertions: Vec::new(),
        costs: None,
        excused_losses: None,
        weaker_promise: None,
        reactions: chaos::check::Reactions::default(),
        missed_reaction: None,
        recoveries: Vec::new(),
        cluster_time: Nanos::from_millis(4_000 + seed * 10),
        work: None,
        trace_hash: None,
        logged_error: None,
        folder: (status != Status::Valid).then(|| format!("seed-{seed}").into()),
        replay: format!("chaos replay reports/raft-kv/seed-{seed}"),
        kind,
        plan: fingerprint,
    }
}
