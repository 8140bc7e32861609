//! A weaker promise excuses the loss that it names, and no other defect.

use super::server::Behaviour::{self, *};
use super::{RUNS, run, status, workload};
use crate::setup::{Check, ensure};
use chaos::check::Status;
use chaos::workload::draw;

/// An API, the promise, what that allows, and what it does not.
type Row = (&'static str, &'static str, &'static [Behaviour], &'static [Behaviour]);

const STORE_DEFECTS: &[Behaviour] = &[StopsSaving, Forgets, ServesOldState, DropsWrites];
const ROWS: [Row; 6] = [
    ("kv", "may_lose: 250ms", &[WritesBehind], STORE_DEFECTS),
    ("set", "may_lose: 250ms", &[WritesBehind], STORE_DEFECTS),
    ("counter", "may_lose: 250ms", &[WritesBehind], STORE_DEFECTS),
    ("kv", "may_lose: 10ms", &[Correct], &[WritesBehind]),
    ("kv", "may_lose: 24h", &[Forgets], &[DropsWrites]),
    ("pop-queue", "at_most_once: true", &[Forgets, LosesOne], &[AppliesTwice, DropsWrites]),
];

pub(super) fn hold() -> Check {
    let mut wrong = Vec::new();
    for (api, promise, allowed, defects) in ROWS {
        let workload = workload(&format!(
            "target: {{ run: server, client: client, api: {api} }}\nnodes: 1\nrate: 60/s\nswarm: false\n\
             faults: [kill: {{ every: 1s, lasts: 100ms }}]\n{promise}"
        ));
        for behaviour in allowed.iter().chain(defects) {
            let mut cases =
                (1..=RUNS).map(|seed| run(&workload, draw::plan(&workload, seed), *behaviour));
            let failed = cases.find(|case| status(case) != Status::Valid);
            if failed.as_ref().map(status) != defects.contains(behaviour).then_some(Status::Invalid)
            {
                let outcomes = failed.map(|case| case.outcomes);
                wrong.push(format!("{api}, {promise}, {behaviour:?}: {outcomes:?}"));
            }
        }
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}
