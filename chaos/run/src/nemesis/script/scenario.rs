//! A script whose steps a program requests one at a time. An unmet expectation does not end it: the program decides.

use super::{Nemesis, Script};
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Value};
use chaos_plan::facts::notes::CommandResult;
use chaos_plan::plan::script::{Act, Condition, ScriptStep};
use chaos_property::{ScriptEnd, ScriptFailure, Skipped};
use serde::Serialize;
use std::ops::Range;

/// How much longer the script may take than its program, whose own timeout names the test that hangs.
pub(super) const GRACE: Nanos = Nanos::from_secs(5);

#[derive(Debug, Default)]
pub(super) struct Scenario {
    /// What the steps of the current request have found so far. None between two requests.
    request: Option<StepResult>,
    /// The result of the last request, until the backend takes it.
    result: Option<StepResult>,
    /// The time of the last request, if its expectation was not met.
    unmet: Option<Range<Nanos>>,
    has_injected: bool,
    /// The first fault that was requested, but that this mode of running cannot inject.
    unsupported: Option<String>,
    /// The first failure of a fault's command. It fails the scenario at its end, so that later tests still run.
    pub(super) failed_command: Option<ScriptFailure>,
}

/// What a step has found, and why it did not do what it says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StepResult {
    pub found: Found,
    pub unmet: Option<String>,
}

/// The body of the response to a step.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Found {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub victims: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    #[serde(flatten)]
    pub operation: Option<Returned>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Returned {
    pub outcome: EventType,
    pub value: Value,
    /// The node that was asked last.
    pub node: String,
    /// Why the operation did not succeed.
    pub reason: Option<String>,
}

impl Script {
    /// Whether the script has nothing to do until its program requests a step.
    pub fn awaits_request(&self) -> bool {
        let is_idle = |scenario: &Scenario| scenario.request.is_none();
        self.end.is_none()
            && self.place == self.steps.len()
            && self.scenario.as_ref().is_some_and(is_idle)
    }

    /// Adds the steps of a request. The script must [await one](Script::awaits_request).
    pub fn request(&mut self, steps: Vec<ScriptStep>) {
        assert!(self.awaits_request(), "a scenario has one request at a time");
        self.steps.extend(steps);
        if let Some(scenario) = &mut self.scenario {
            (scenario.request, scenario.unmet) = (Some(StepResult::default()), None);
        }
    }

    /// The result of the last request, once all of its steps are done.
    pub fn take_result(&mut self) -> Option<StepResult> {
        self.scenario.as_mut()?.result.take()
    }

    /// The node that a step would select as `leader`.
    pub fn leader(&self) -> Option<NodeId> {
        self.presumed_leader()
    }

    /// Ends the script with the result of its program.
    pub fn exited(&mut self, result: &CommandResult, now: Nanos) {
        let Some(scenario) = self.scenario.as_ref().filter(|_| self.end.is_none()) else { return };
        self.end = Some(match result {
            _ if let Some(fault) = &scenario.unsupported => ScriptEnd::Unseen(format!(
                "the scenario needs a fault that was not injected: {fault}"
            )),
            CommandResult::Failed(failure) if self.steps.len() == 1 && scenario.unmet.is_none() => {
                ScriptEnd::Unseen(format!(
                    "the scenario failed before its first step: {}",
                    failure.summary
                ))
            }
            CommandResult::Passed if let Some(failure) = &scenario.failed_command => {
                ScriptEnd::Failed(failure.clone())
            }
            CommandResult::Passed if scenario.has_injected => self.conclude(),
            CommandResult::Passed => {
                ScriptEnd::Unseen("the scenario passed, but injected no fault".to_owned())
            }
            CommandResult::Failed(failure) => self.failure(failure.summary.clone(), now),
            CommandResult::Inconclusive(reason) => ScriptEnd::Unseen(reason.clone()),
            CommandResult::Interrupted | CommandResult::Skipped => {
                ScriptEnd::Unseen("the scenario did not reach its end".to_owned())
            }
        });
    }

    /// The failure of the program. Its times are those that an overloaded machine may have stretched.
    fn failure(&self, seen: String, now: Nanos) -> ScriptEnd {
        let unmet = self.scenario.as_ref().and_then(|scenario| scenario.unmet.clone());
        let Range { start: entered, end: time } = unmet.unwrap_or(self.origin..now);
        let expected = "the scenario to pass".to_owned();
        ScriptEnd::Failed(ScriptFailure {
            step: self.place,
            line: 0,
            expected,
            seen,
            entered,
            time,
        })
    }

    /// Completes the current request, whose steps are all done.
    pub(super) fn await_request(&mut self, now: Nanos) {
        if let Some(scenario) = &mut self.scenario
            && let Some(result) = scenario.request.take()
        {
            scenario.result = Some(result);
        }
        self.next = self.limit;
        if now >= self.limit {
            self.end =
                Some(self.failure(format!("that it did not finish within {}", self.duration), now));
        }
    }

    /// Skips the rest of the current request, because an expectation was not met.
    pub(super) fn refuse(&mut self, why: String, during: Range<Nanos>) {
        let act = self.steps[self.place].act.clone();
        self.note_result(&act);
        // Steps that were skipped or found no evidence must not leave the script unknown at its end.
        self.steps.truncate(self.place);
        self.points.take_reached();
        if let Some(Scenario { request: Some(request), unmet, .. }) = &mut self.scenario {
            (request.unmet, *unmet) = (Some(why), Some(during));
        }
    }

    pub(super) fn note_result(&mut self, act: &Act) {
        let leader = match act {
            _ if self.scenario.is_none() => return,
            Act::AwaitLeader { .. } => self.cluster.leader(),
            Act::Await { condition: Condition::Leader, .. } => self.presumed_leader(),
            _ => None,
        };
        let Some(Scenario { request: Some(StepResult { found, .. }), .. }) = &mut self.scenario
        else {
            return;
        };
        found.leader = leader.map(|node| node.to_string()).or(found.leader.take());
        if let (Act::Send { waits: true, .. }, Some(done)) = (act, &self.load.result) {
            let (value, reason) = (done.value.clone(), done.error.clone());
            found.operation =
                Some(Returned { outcome: done.kind, value, node: done.node.to_string(), reason });
        }
    }

    /// Notes the victims of a step, whose faults have the indices from `first` on. A fault that was skipped fails the request.
    pub(super) fn note_faults(&mut self, act: &Act, first: usize, nemesis: &Nemesis) {
        let Some(Scenario { request: Some(request), has_injected, unsupported, .. }) =
            &mut self.scenario
        else {
            return;
        };
        if act.fault_kind().is_none() {
            return;
        }
        let victims = request.found.victims.get_or_insert_default();
        for (_, record) in nemesis.records.range(first..) {
            if record.applied.is_some() {
                *has_injected = true;
                victims.extend(record.victims.iter().map(NodeId::to_string));
            } else {
                if record.detail.skipped == Some(Skipped::Unsupported) {
                    unsupported.get_or_insert_with(|| record.what.clone());
                }
                request
                    .unmet
                    .get_or_insert_with(|| format!("the fault was not injected: {}", record.what));
            }
        }
        if nemesis.records.range(first..).next().is_none() {
            request.unmet.get_or_insert_with(|| {
                "the fault was not injected: no running node matches".to_owned()
            });
        }
    }
}
