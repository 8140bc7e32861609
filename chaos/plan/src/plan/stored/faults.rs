//! The sentences of `faults.jsonl`. Earlier releases stated the details of a fault only there.

use crate::faults::{http, upgrade};
use crate::plan::script::Act;
use crate::plan::{IoPoint, Plan};
use chaos_node::NodeId;
use chaos_property::{FaultDetail, FaultRecord, Skipped};

/// How the descriptions of faults ended that the mode of their run lacked.
const UNSUPPORTED: [&str; 6] = [
    "only in exact runs",
    "only on x86-64",
    "only on real processes",
    "only in the simulator",
    "only for unmodified programs",
    "only real processes have a startup",
];

/// Fills in the `detail` of a fault record that an earlier release stored without it, by parsing its description.
pub fn with_detail(mut record: FaultRecord, plan: &Plan) -> FaultRecord {
    let FaultRecord { what, kind, applied, victims, detail, .. } = &mut record;
    if *detail != FaultDetail::default() {
        return record;
    }
    if applied.is_none() && UNSUPPORTED.iter().any(|reason| what.ends_with(reason)) {
        detail.skipped = Some(Skipped::Unsupported);
    } else if applied.is_none() && what.contains(": ") {
        detail.skipped = Some(Skipped::Refused);
    }
    detail.is_rollback = kind == upgrade::KIND.name && what.starts_with("roll back");
    if kind == http::KIND.name {
        let mut numbers = what.split([' ', ',', ':']).filter_map(|word| word.parse().ok());
        detail.status = numbers.find(|status| *status >= 400);
    }
    let peer = (1..=plan.nodes).map(NodeId).find(|peer| what.contains(&format!(" when {peer} is")));
    let point = watched(plan).find(|point| what.ends_with(&point.to_string()));
    detail.point = peer.or(victims.first().copied()).zip(point.map(IoPoint::class));
    record
}

/// The stored effect of a fault, if it names a node, a file, a command or the links. The others only count or repeat the fault.
pub fn specific_effect(record: &FaultRecord) -> Option<&str> {
    record.effect.as_deref().filter(|effect| effect.contains([':', '`']))
}

fn watched(plan: &Plan) -> impl Iterator<Item = &IoPoint> {
    plan.script().iter().flat_map(|step| match &step.act {
        Act::Watch { points, .. } => points.as_slice(),
        _ => &[],
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{fault, plan};

    #[test]
    fn the_details_of_an_old_record_follow_from_its_description() {
        let detail = |kind, what: &str, is_applied: bool| {
            let mut record =
                FaultRecord { what: what.to_owned(), ..fault(kind, (1, 2), &[1], &[]) };
            record.applied.take_if(|_| !is_applied);
            with_detail(record, &plan()).detail
        };
        assert_eq!(detail("kill", "kill n1", true), FaultDetail::default());
        assert_eq!(detail("kill", "kill", false).skipped, None);
        assert_eq!(
            detail("dns", "dns: only for unmodified programs", false).skipped,
            Some(Skipped::Unsupported)
        );
        assert_eq!(
            detail("kill", "kill: waited in vain for the event `a`", false).skipped,
            Some(Skipped::Refused)
        );
        assert!(detail("upgrade", "roll back n1", true).is_rollback);
        assert_eq!(detail("http", "http: 503, for requests from n1", true).status, Some(503));
    }
}
