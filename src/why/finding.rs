//! What `chaos why` found, as data and in words.

use super::curve::{Curve, Interval, Tally, pooled};
use chaos::check::ViolationKind;
use chaos::driver::Keep;
use chaos::explanation::words;
use chaos::text;
use chaos_node::NodeId;
use chaos_property::{Execution, FaultRecord};
use serde::Serialize;
use std::collections::BTreeMap;

/// `why.json`
#[derive(Clone, Debug, Serialize)]
pub struct Finding {
    pub version: u32,
    /// What a failing future shows.
    pub violation: ViolationKind,
    pub keep: Keep,
    /// The futures of an earlier attempt, which kept the operations and failed from the start.
    pub with_operations: Option<Tally>,
    pub moments: Curve,
    pub jump: Option<Interval>,
    /// False if the time ran out.
    pub is_complete: bool,
    /// What nodes printed during the jump. None if there is no jump, or after an interrupt.
    pub logs: Option<BTreeMap<NodeId, String>>,
}

impl Finding {
    pub fn futures(&self) -> u32 {
        self.moments.0.values().chain(&self.with_operations).map(|tally| tally.all()).sum()
    }

    /// The result in one sentence.
    pub fn sentence(&self, execution: &Execution) -> String {
        let Some(jump @ Interval { from, to }) = self.jump else { return self.no_jump() };
        let (before, after) = (self.moments.0[&from], self.moments.0[&to]);
        let cause = cause(execution, jump);
        let became = if after.passed == 0 { "inevitable" } else { "likely" };
        let (from, to) = (words::at(from), words::at(to));
        format!(
            "The failure became {became} between {from} and {to}{cause}: {} futures fail from {from}, and {} from {to}.",
            of(before),
            of(after)
        )
    }

    fn no_jump(&self) -> String {
        let Some((at, first)) = self.moments.checked().next() else {
            return "No jump found: no future could be checked.".to_owned();
        };
        let (failed, checked) = self
            .moments
            .checked()
            .fold((0, 0), |sum, (_, it)| (sum.0 + it.failed, sum.1 + it.checked()));
        let hint = match self.fails_from_the_start() && self.is_complete {
            true => " So the cause lies in the boot, or in what the futures keep.",
            false => "",
        };
        format!(
            "No jump found: {} futures fail from {}, and {failed} of {checked} over {}.{hint}",
            of(first),
            words::at(at),
            words::count(self.moments.checked().count() as u64, "moment")
        )
    }

    pub fn fails_from_the_start(&self) -> bool {
        self.jump.is_none() && self.moments.0.values().next().is_some_and(|it| it.share() >= 0.5)
    }

    /// Where the share leaves 0 and where it reaches 1, unless that is the jump.
    fn other_steps(&self, execution: &Execution) -> Vec<String> {
        /// Fewer futures say too little.
        const ENOUGH: u32 = 4;
        let (moments, tallies): (Vec<_>, Vec<_>) = self.moments.checked().unzip();
        let mut steps = Vec::new();
        if let Some(first @ 1..) = tallies.iter().position(|it| it.failed > 0)
            && let (from, to, before) =
                (moments[first - 1], moments[first], pooled(&tallies[..first]))
            && self.jump.is_none_or(|jump| to <= jump.from)
            && before.checked() >= ENOUGH
        {
            let (cause, from, to) =
                (cause(execution, Interval { from, to }), words::at(from), words::at(to));
            steps.push(format!(
                "It became possible between {from} and {to}{cause}: {} earlier futures fail.",
                of(before)
            ));
        }
        if let Some(last) = tallies.iter().rposition(|it| it.passed > 0)
            && let after = pooled(&tallies[last + 1..])
            && self.jump.is_none_or(|jump| moments[last] >= jump.to)
            && after.checked() >= ENOUGH
        {
            steps.push(format!(
                "From {} on, {} futures fail.",
                words::at(moments[last + 1]),
                of(after)
            ));
        }
        steps
    }

    /// What a future is, and the limits of the result.
    pub fn remarks(&self, execution: &Execution) -> Vec<String> {
        let mut remarks = self.other_steps(execution);
        remarks.push(format!(
            "A future is the run until a moment, continued with other scheduling and message delays{}. It fails if it \
             violates `{}`.",
            match self.keep {
                Keep::All => "",
                Keep::Operations => " and without new faults",
                Keep::Nothing => " and without new faults or operations, except the final reads",
            },
            self.violation
        ));
        remarks.extend(self.with_operations.map(|tally| {
            format!(
                "With the planned operations and no faults, {} futures fail from the start.",
                of(tally)
            )
        }));
        let unknown: u32 = self.moments.0.values().map(|tally| tally.unknown).sum();
        if unknown > 0 {
            let unknown = words::count(unknown.into(), "future");
            remarks.push(format!("{unknown} could not be checked, and did not count."));
        }
        if !self.is_complete {
            remarks.push("The search was not finished: a longer `--time` may say more.".to_owned());
        }
        remarks
    }
}

/// The clause that names the faults of an interval, if it has any.
fn cause(execution: &Execution, during: Interval) -> String {
    let faults: Vec<_> = injected(execution, during).map(|it| text::one_line(&it.what)).collect();
    match &faults[..] {
        [] => String::new(),
        [only] => format!(", when `{only}` was injected"),
        many => format!(", when {} faults were injected", many.len()),
    }
}

/// The faults that were injected in an interval.
pub fn injected(execution: &Execution, during: Interval) -> impl Iterator<Item = &FaultRecord> {
    let is_inside = move |at| (during.from..=during.to).contains(&at);
    execution.faults.iter().filter(move |fault| fault.applied.is_some_and(is_inside))
}

/// `3 of 8`
pub fn of(tally: Tally) -> String {
    format!("{} of {}", tally.failed, tally.checked())
}
