//! Whether the failure of a saved run comes back when the run is repeated, and if not, why.
//!
//! A replay without a violation does not prove that a failure is gone: the kernel schedules real processes
//! differently each time, and another version of chaos may have saved the run. So it has an exit code of its
//! own, and the report names the reason.

use crate::event::{CampaignEnd, RunRecord, Status};
use crate::exact::EXACT;
use chaos::check::is_same_kind;
use chaos::plan::RULES;
use chaos_property::TraceHash;
use serde::{Deserialize, Serialize};
use std::path::PathBuf;

/// The failure of a saved run that a campaign repeats.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SavedFailure {
    /// The run's folder.
    pub folder: PathBuf,
    /// The [kind](chaos::check::Violation::kind) of its first violation.
    pub kind: String,
    /// Where it ran.
    pub world: String,
    /// The rules of its plan.
    pub rules: u32,
    /// A hash of its events, if its world always takes the same course.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_hash: Option<TraceHash>,
    /// How the inputs of an exact run have changed since, if it recorded them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub changes: Option<Vec<String>>,
}

/// Joins the first few of a list that can be as long as a library has files.
pub(crate) fn listed(items: &[String]) -> String {
    const SHOWN: usize = 10;
    match items.split_at_checked(SHOWN) {
        Some((shown, rest @ [_, ..])) => format!("{}, and {} more", shown.join(", "), rest.len()),
        _ => items.join(", "),
    }
}

impl SavedFailure {
    /// The kind. Old ones have no flaw, which leaves the property alone.
    fn name(&self) -> &str {
        self.kind.trim_end_matches(": ")
    }

    /// Why an exact replay shows no failure any more.
    fn exact_cause(&self) -> String {
        match self.changes.as_deref() {
            None => "an exact run reproduces only with the same programs, kernel and build of chaos"
                .to_owned(),
            Some([]) => "no recorded file changed. Possible causes: a new file, another value of a \
                         variable in `env`, another CPU model, or random numbers from RDRAND or RDSEED \
                         (`std::random_device` in C++), which the seed does not control"
                .to_owned(),
            Some(changes) => format!("since the run was saved, {}", listed(changes)),
        }
    }
}

/// A saved failure that did not come back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Missed<'a> {
    pub kind: &'a str,
    /// The reason, as a sentence.
    pub why: String,
    /// A command that may bring it back.
    pub retry: Option<String>,
}

impl CampaignEnd {
    /// The saved failure that all runs repeated and none showed, unless a run is unknown.
    pub fn missed(&self) -> Option<Missed<'_>> {
        let saved = self.start.repeats.as_ref()?;
        let tally = &self.runs.tally;
        if tally.status() != Status::Valid || tally.valid == 0 || self.interrupted {
            return None;
        }
        let folder = saved.folder.display();
        let repeated = self.runs.shown().first().and_then(|run| run.trace_hash);
        let (why, retry) = match (saved.trace_hash, repeated) {
            (Some(before), Some(now)) => (self.changed(saved, before == now), None),
            _ if saved.world != self.start.world => {
                let (before, now) = (&saved.world, &self.start.world);
                let why = format!("the run was saved from `{before}` and repeated on `{now}`");
                (why, Some(format!("chaos replay {folder}")))
            }
            _ if saved.world == EXACT => (saved.exact_cause(), None),
            _ => {
                let runs = tally.valid.saturating_mul(10).max(100);
                let why = "the kernel schedules real processes differently each time";
                (why.to_owned(), Some(format!("chaos replay {folder} -n {runs} --fail-fast")))
            }
        };
        Some(Missed { kind: saved.name(), why, retry })
    }

    /// Why a run of the simulator shows no failure any more.
    fn changed(&self, saved: &SavedFailure, same_course: bool) -> String {
        let target = self.start.workloads.first().map_or("", |workload| workload.target.as_str());
        match saved.rules {
            _ if same_course => {
                "the run took the same course as before, so the check has changed since".to_owned()
            }
            // Plans of the first versions name no rules.
            0 | RULES => format!(
                "the run took another course than before, so `{target}` or chaos has changed since. If that \
                 was the fix, the failure is gone"
            ),
            rules => format!(
                "its plan was made for the rules {rules} of the simulator, and this chaos follows the rules \
                 {RULES}, so the run took another course. Search for the failure again with `chaos run … --sim \
                 --until-fail`"
            ),
        }
    }

    /// The kind of a saved failure, if runs violated something, but not that.
    pub fn differs(&self) -> Option<&str> {
        let saved = self.start.repeats.as_ref()?;
        let first = self.runs.failures().filter_map(|mut runs| runs.next());
        let mut kinds = first.filter_map(|run: &RunRecord| run.kind.as_ref()).peekable();
        kinds.peek()?;
        (!kinds.any(|kind| is_same_kind(&saved.kind, kind))).then_some(saved.name())
    }
}
