//! Shows that each default check of a user's server can fail, and that it does not blame a correct one.
//!
//! Each client API and each kind of election is crossed with the standard defects, and with the habits of correct
//! servers. A cell loads the least workload that the manual asks for, and runs its plans through the real driver and checks.
//! [`combinations`] crosses several habits and a defect with the plans of the search.
//! Only the servers are models, so no process starts. `tests/cli/defects.rs` has the cells that need processes.

mod cluster;
mod combinations;
mod elections;
mod promises;
mod server;
mod service;

use crate::harness::{self, Tier};
use crate::setup::{Check, ensure};
use chaos::check::{Property, Status, diagnostics};
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::experiment::wipe;
use chaos::facts::Recorded;
use chaos::finding::Case;
use chaos::plan::Plan;
use chaos::workload::{Workload, draw, load};
use chaos_checker::Budget;
use chaos_node::APIS;
use libtest_mimic::{Arguments, Trial};
use server::Behaviour::{self, *};
use server::Server;
use std::collections::BTreeSet;

const DEFECTS: [Behaviour; 6] =
    [Forgets, LosesOne, AppliesTwice, ServesOldState, Stuck, SplitBrain];
const HABITS: [Behaviour; 8] = [
    Correct,
    Slow,
    RefusesNeedlessly,
    RefusesEvery(5),
    RefusesEvery(7),
    RespondsLate,
    HasUniqueConstraint,
    StartsSlowly,
];

/// A defect must show within so many runs, or in none if it is allowed. A habit must show in none of the first few.
const RUNS: u64 = 8;
const VALID_RUNS: u64 = 2;

/// The defects that an API allows, each with the reason. All others must be violations.
fn allowed(row: &str) -> Option<&'static [(Behaviour, &'static str)]> {
    const NO_READS: &str = "`holder` only shows that the cluster serves";
    const STATELESS: &str = "it has no state";
    const AT_LEAST_ONCE: &str = "delivery is at least once, unless `queue-once` is checked";
    Some(match row {
        "kv" | "set" | "counter" | "log" | "bank" | "txn" | "rw-txn" | "fenced-lock"
        | "broadcast" | "g-set" | "g-counter" | "pn-counter" | "kafka" | "eventual" => &[],
        "lock" => &[(ServesOldState, NO_READS)],
        "lease" => &[
            (ServesOldState, NO_READS),
            (
                AppliesTwice,
                "nobody relies on the second grant, so it only causes refusals until it expires",
            ),
        ],
        "queue" | "pop-queue" => &[
            (AppliesTwice, AT_LEAST_ONCE),
            (SplitBrain, "the drain empties both copies, so only `queue-once` is violated"),
        ],
        "records" => &[(AppliesTwice, "a record is appended at least once")],
        "consensus" => &[(AppliesTwice, "a second proposal changes nothing")],
        "unique-ids" => &[(AppliesTwice, "ids may have gaps")],
        "submit" => &[(AppliesTwice, "`confirm` says whether work is done, not how often")],
        "echo" => &[
            (Forgets, STATELESS),
            (LosesOne, STATELESS),
            (AppliesTwice, STATELESS),
            (ServesOldState, STATELESS),
            (SplitBrain, STATELESS),
        ],
        _ => return None,
    })
}

/// A name, an API, and further keys of the workload.
type Row = (&'static str, &'static str, &'static str);

pub(crate) fn trials(arguments: &Arguments) -> Vec<Trial> {
    let variants = [("lease", "lock", "lease: 800ms"), ("eventual", "kv", "consistency: eventual")];
    let mut trials = Vec::new();
    for row in APIS.iter().map(|api| (api.name, api.name, "")).chain(variants) {
        trials.push(harness::trial(
            arguments,
            &format!("matrix::{}", row.0),
            Tier::Quick,
            &[],
            move || Ok(holds(row)?),
        ));
    }
    trials.push(harness::trial(arguments, "matrix::elections", Tier::Quick, &[], || {
        Ok(elections::hold()?)
    }));
    trials.push(harness::trial(arguments, "matrix::promises", Tier::Quick, &[], || {
        Ok(promises::hold()?)
    }));
    trials.extend(combinations::trials(arguments));
    trials
}

fn workload(text: &str) -> Workload {
    load("w.yaml", text, &chaos_cli::targets::builtin()).unwrap()
}

fn checked(plan: Plan, execution: Recorded) -> Case {
    Case::check(plan, execution, &BTreeSet::new(), &Budget::default())
}

fn run(workload: &Workload, plan: Plan, behaviour: Behaviour) -> Case {
    let mut server = Server::new(workload.profile, behaviour, plan.oracle.lease, plan.id.seed);
    let execution = cluster::execute(&plan, workload.profile, &mut server);
    checked(plan, execution)
}

/// The result of a campaign of this run.
fn status(case: &Case) -> Status {
    let doubts = diagnostics(&case.plan, &case.execution, case.status(), &[]);
    match doubts.iter().any(|doubt| doubt.code().severity == Severity::Unknown) {
        true => case.status().max(Status::Unknown),
        false => case.status(),
    }
}

fn holds((name, api, keys): Row) -> Check {
    let allowed = allowed(name).ok_or("this API has no row in tests/conformance/matrix/mod.rs")?;
    let workload = workload(&format!(
        "target: {{ run: server, client: client, api: {api} }}\nnodes: 3\nrate: 60/s\nswarm: false\nfaults: [kill: {{ victims: [all], lasts: 100ms }}]\n{keys}"
    ));
    let run = |plan: Plan, behaviour| run(&workload, plan, behaviour);
    let mut cells = Vec::from(HABITS.map(|habit| (habit, Status::Valid)));
    cells.extend(DEFECTS.map(|defect| {
        (
            defect,
            if allowed.iter().any(|(known, _)| *known == defect) {
                Status::Valid
            } else {
                Status::Invalid
            },
        )
    }));
    let asks_each_node = draw::plan(&workload, 1).reads_each_node();
    cells.push((NeverJoins, if asks_each_node { Status::Invalid } else { Status::Unknown }));
    cells.extend(
        (asks_each_node || ["bank", "txn", "rw-txn"].contains(&api))
            .then_some((ConvergesLate, Status::Valid)),
    );
    if workload.oracle.lease.is_some() {
        cells.extend(
            [ExpiresEarly, NeverExpires, IgnoresRenewals, ReleasesAnyOwner]
                .map(|defect| (defect, Status::Invalid)),
        );
    }
    let mut wrong = Vec::new();
    for (behaviour, expected) in cells {
        let seeds = 1..=if expected == Status::Invalid || DEFECTS.contains(&behaviour) {
            RUNS
        } else {
            VALID_RUNS
        };
        let failed = seeds
            .map(|seed| run(draw::plan(&workload, seed), behaviour))
            .find(|case| status(case) != Status::Valid);
        if failed.as_ref().map_or(Status::Valid, status) != expected {
            wrong.push(format!(
                "{behaviour:?} is not {expected:?}: {:?}",
                failed.map(|case| case.outcomes)
            ));
        }
    }
    if workload.profile.checks.contains(&"queue-delivery") {
        let once = |seed| {
            draw::plan(&workload, seed).with_checks(vec![Property::named("queue-once").unwrap()])
        };
        let is_found = |behaviour| {
            (1..=RUNS).any(|seed| run(once(seed), behaviour).status() == Status::Invalid)
        };
        ensure!(!is_found(Correct), "`queue-once` blames a correct queue");
        for (defect, _) in allowed {
            ensure!(is_found(*defect), "`queue-once` misses {defect:?}");
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    control_holds(&workload, api, run)
}

fn control_holds(workload: &Workload, api: &str, run: impl Fn(Plan, Behaviour) -> Case) -> Check {
    let Some(control) = wipe::plan(&draw::plan(workload, 1)) else {
        ensure!(
            ["lock", "unique-ids", "echo"].contains(&api),
            "this store has no positive control"
        );
        return Ok(());
    };
    assert_eq!(wipe::conclusion(&run(control.clone(), Correct)), None);
    assert_eq!(wipe::conclusion(&run(control, StoresElsewhere)), Some(Diagnostic::LossUnnoticed));
    Ok(())
}
