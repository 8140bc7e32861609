//! Properties that a run can violate in several ways at once.
//!
//! Users accept findings by their flaw. So such a property returns one violation of each flaw, the worst first, and a
//! mild one never hides a serious one. The loss of an acknowledged write is the worst, and has a flaw of its own.

use chaos_node::LOST_COMMIT;
use chaos_property::Verdict;

/// No node has an acknowledged write in the end.
pub(crate) const LOST_WRITE: &str = "lost-write";
/// Some nodes lack an acknowledged write in the end.
pub(crate) const MISSING_WRITE: &str = "missing-write";

/// Whether a flaw or an anomaly of this name is the loss of an acknowledged write.
pub(crate) fn loses_write(name: &str) -> bool {
    [LOST_WRITE, MISSING_WRITE, LOST_COMMIT, "lost-update", "message-lost", "sum-too-low"]
        .contains(&name)
}

/// Whether a flaw of this name is the loss of data that a read returned, but whose write was never acknowledged.
pub(crate) fn loses_unacknowledged(name: &str) -> bool {
    ["lost-value", "missing-value", "lost-message", "missing-message"].contains(&name)
}

/// The first violation of each flaw, and then the first unknown verdict. The result is empty if all verdicts are valid.
/// Lost writes come first, and other flaws keep their order.
pub(crate) fn ranked(verdicts: impl IntoIterator<Item = Verdict>) -> Vec<Verdict> {
    let mut all: Vec<Verdict> = Vec::new();
    for verdict in verdicts {
        let repeats = |known: &Verdict| match (known, &verdict) {
            (Verdict::Invalid(known), Verdict::Invalid(new)) => known.flaw == new.flaw,
            (Verdict::Unknown(_), Verdict::Unknown(_)) => true,
            _ => false,
        };
        if verdict != Verdict::Valid && !all.iter().any(repeats) {
            all.push(verdict);
        }
    }
    all.sort_by_key(|verdict| match verdict {
        Verdict::Invalid(evidence) if evidence.flaw == MISSING_WRITE => 1,
        Verdict::Invalid(evidence) if loses_write(&evidence.flaw) => 0,
        Verdict::Invalid(evidence) if loses_unacknowledged(&evidence.flaw) => 3,
        Verdict::Invalid(_) => 2,
        Verdict::Valid | Verdict::Unknown(_) => 4,
    });
    all
}

/// The verdict of a property that has found all these.
pub(crate) fn worst(verdicts: impl IntoIterator<Item = Verdict>) -> Verdict {
    ranked(verdicts).into_iter().next().unwrap_or(Verdict::Valid)
}

/// The end of a summary that names one of so many values or messages.
pub(super) fn and_others(all: usize, noun: &str, is_acknowledged: bool) -> String {
    let kind = if is_acknowledged { "acknowledged " } else { "" };
    match all {
        0 | 1 => String::new(),
        2 => format!("; so it is with 1 more {kind}{noun}"),
        _ => format!("; so it is with {} more {kind}{noun}s", all - 1),
    }
}
