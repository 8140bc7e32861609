//! The times to recover by fault and service, for all reports.

use super::words;
use crate::record::CampaignEnd;
use chaos::check::Recovery;
use chaos::text;
use chaos_node::Nanos;
use maud::{Html, html};
use schemars::JsonSchema;
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// Rows of a table.
const MOST: usize = 100;

/// How long valid runs took to recover from one kind of fault.
#[derive(Serialize, JsonSchema)]
pub(super) struct RecoveryReport {
    pub(super) workload: String,
    /// The kind of the fault, such as `kill`.
    fault: String,
    /// The services or roles of its victims.
    services: BTreeSet<String>,
    /// How many recoveries were measured.
    count: u64,
    /// In nanoseconds since the fault ended.
    median: u64,
    longest: u64,
}

impl RecoveryReport {
    fn cause(&self, end: &CampaignEnd) -> String {
        let mut cause = Recovery::cause(&self.fault, &self.services);
        if end.start.workloads.len() > 1 {
            cause += &format!(" in {}", self.workload);
        }
        text::one_line(&cause).into_owned()
    }

    /// `kill of db: 1.2 s (median of 4), at most 47.0 s`
    pub(super) fn line(&self, end: &CampaignEnd) -> String {
        let (median, longest) = (words::span(Nanos(self.median)), words::span(Nanos(self.longest)));
        match self.count {
            1 => format!("{}: {longest}", self.cause(end)),
            count => format!(
                "{}: {median} (median of {}), at most {longest}",
                self.cause(end),
                words::grouped(count)
            ),
        }
    }
}

/// The slowest first.
pub(super) fn all(end: &CampaignEnd) -> Vec<RecoveryReport> {
    let mut all = Vec::new();
    for workload in &end.start.workloads {
        for ((fault, services), times) in
            end.runs.part(&workload.name).iter().flat_map(|part| &part.recoveries)
        {
            all.push(RecoveryReport {
                workload: workload.name.clone(),
                fault: fault.clone(),
                services: services.clone(),
                count: times.count(),
                median: times.median().0,
                longest: times.rank(100).0,
            });
        }
    }
    all.sort_by_key(|it| Reverse(it.longest));
    all
}

/// None if no recovery was measured.
pub(super) fn table(end: &CampaignEnd) -> Option<Html> {
    let all = all(end);
    let table = html! {
        table.narrow {
            thead { tr {
                th scope="col" { "recovery from" }
                @for head in ["measured", "median", "longest"] { th.right scope="col" { (head) } }
            } }
            tbody {
                @for row in all.iter().take(MOST) {
                    tr {
                        td.name { (row.cause(end)) }
                        td.right { (words::grouped(row.count)) }
                        @for time in [row.median, row.longest] { td.right { (words::span(Nanos(time))) } }
                    }
                }
            }
        }
    };
    (!all.is_empty()).then_some(table)
}
