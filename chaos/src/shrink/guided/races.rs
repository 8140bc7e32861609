//! Widens the race between the operation with the wrong result and the one before it in the evidence.
//!
//! A long run meets a narrow race once among thousands of operations. A candidate with ten of them hardly ever does,
//! unless the two follow each other at once, or a fault delays one of their nodes.

use super::candidate::{Draft, DraftFault};
use super::parts::Case;
use crate::faults::NodeSpec;
use crate::plan::{Moment, PlannedFault};
use chaos_node::{Nanos, Rng};

/// How long before the race a fault begins, and how long after its last call it ends.
const AROUND: std::ops::RangeInclusive<Nanos> = Nanos::from_millis(5)..=Nanos::from_millis(60);

const CLEARANCE: Nanos = Nanos::from_millis(300);

/// The places of the two operations, if the draft has both.
fn places(case: &Case, draft: &Draft) -> Option<(usize, usize)> {
    let (earlier, wrong) = case.race?;
    let place = |id| draft.operations.iter().position(|it| it.id == id);
    place(earlier).zip(place(wrong))
}

/// Moves other operations away from the race. They open connections now, and so take longer than they did.
pub(super) fn clear(case: &Case, draft: &mut Draft) {
    let Some((earlier, wrong)) = places(case, draft) else { return };
    let at = |place: usize| draft.operations[place].planned.at;
    let near = at(earlier).saturating_sub(CLEARANCE)..at(wrong);
    for (place, other) in draft.operations.iter_mut().enumerate() {
        if place != earlier && near.contains(&other.planned.at) {
            other.planned.at = other.planned.at.saturating_sub(CLEARANCE);
        }
    }
}

/// One client does both, without a pause. It is that of the second, whose connection is open by then.
pub(super) fn chain(case: &Case, draft: &mut Draft) {
    let Some((earlier, wrong)) = places(case, draft) else { return };
    let operations = &mut draft.operations;
    operations[earlier].client = operations[wrong].client;
    operations[wrong].planned.at = operations[earlier].planned.at + Nanos(1);
}

/// Moves a fault onto the race. A draft without faults gets one of the original plan, if it `may_add` one.
pub(super) fn aim(case: &Case, draft: &mut Draft, may_add: bool, rng: &mut Rng) {
    let Some((earlier, wrong)) = places(case, draft) else { return };
    let (id, planned) = match draft.faults.len() {
        0 => match rng.pick(&case.origin.faults).filter(|_| may_add) {
            Some(fault) => fault.clone(),
            None => return,
        },
        count => {
            let DraftFault { id, planned, .. } =
                draft.faults.remove(rng.below(count as u64) as usize);
            (id, planned)
        }
    };
    let (earlier, wrong) = (&draft.operations[earlier], &draft.operations[wrong]);
    let end = wrong.planned.at.max(earlier.end) + rng.time(AROUND);
    let earliest = end.saturating_sub(case.origin.longest(&planned));
    let at = earlier.planned.at.saturating_sub(rng.time(AROUND)).max(earliest);
    let lasts = if rng.below(2) == 0 { end - at } else { planned.lasts.max(end - at) };
    let mut planned =
        PlannedFault { at, lasts, when: Moment::Anytime, draw: rng.next_u64(), ..planned };
    if let (Some(victims), Some(node)) = (planned.fault.victims_mut(), wrong.planned.first)
        && matches!(victims, NodeSpec::One | NodeSpec::Node(_))
    {
        *victims = NodeSpec::Node(node);
    }
    draft.faults.push(DraftFault { id, planned, end: end.max(wrong.end), what: None });
}
