//! The faults that are needed to reproduce a finding. While a fix is verified, each must take effect in some execution; otherwise
//! the edit may only have disabled the fault.
//!
//! One such execution suffices, because a correct fix may refuse a command while another fault is active.

use crate::faults::{Fault, command};
use crate::finding::needs::{class_name, is_needed, with_records};
use crate::finding::{Case, Id};
use crate::plan::{Moment, Plan};
use crate::text::one_line;
use std::collections::{BTreeMap, BTreeSet};

/// The needed fault classes and user-defined fault commands, each as a phrase for messages.
#[derive(Clone, Debug, Default)]
pub struct NeededFaults(BTreeSet<String>);

impl NeededFaults {
    /// The needed faults of a counterexample. Faults triggered at an I/O point are left out, because a fix may remove that point;
    /// the verification injects faults at the new I/O points instead.
    pub fn of(finding: &Id, counterexample: &Plan) -> NeededFaults {
        let planned = counterexample.faults().iter();
        let planned = planned.filter(|planned| !matches!(planned.when, Moment::Point { .. }));
        let of_steps = counterexample.script().iter().filter_map(|step| step.act.fault_kind());
        let kinds = planned.map(|planned| planned.fault.kind()).chain(of_steps);
        let mut names: BTreeSet<_> =
            kinds.filter(|kind| is_needed(kind, finding)).filter_map(name_of_class).collect();
        if is_needed(command::KIND.name, finding) {
            names.extend(counterexample.all_faults().filter_map(name_of_command));
        }
        NeededFaults(names)
    }

    /// The needed faults that took no effect in `case`, each with the description of its first attempt (empty if never attempted).
    pub(super) fn ineffective_in(&self, case: &Case) -> BTreeMap<String, String> {
        let records = case.execution.faults.iter();
        let mut attempts = Vec::from_iter(records.map(|own| (name_of_class(&own.kind), own)));
        if case.execution.faults.iter().any(|record| record.kind == command::KIND.name) {
            let (plan, records) = with_records(&case.plan, &case.execution);
            let pairs = plan.faults().iter().zip(records);
            attempts.extend(
                pairs.filter_map(|(planned, own)| Some((name_of_command(&planned.fault), own?))),
            );
        }
        let mut ineffective = BTreeMap::new();
        for name in &self.0 {
            let mut own = attempts.iter().filter(|(own, _)| own.as_ref() == Some(name));
            if own.clone().all(|(_, record)| record.effect.is_none()) {
                let attempt = own.next().map(|(_, record)| record.what.clone());
                ineffective.insert(name.clone(), attempt.unwrap_or_default());
            }
        }
        ineffective
    }
}

fn name_of_class(kind: &str) -> Option<String> {
    let class = class_name(kind).filter(|_| kind != command::KIND.name)?;
    Some(format!("a `{class}` fault"))
}

fn name_of_command(fault: &Fault) -> Option<String> {
    let Fault::Command(command) = fault else { return None };
    Some(format!("the command `{}`", one_line(command.run.trim())))
}
