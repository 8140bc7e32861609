//! The first sign of damage, which may lie long before the violation: a write that was refused although a read returned its
//! value, or the first failure on a key that never works again.

use super::events::{Events, Request};
use super::slice::{Pace, Slice};
use chaos_node::{Nanos, Value};

/// The number of keys that stay unreadable which are tried, the earliest first.
const KEYS: usize = 2;
/// The number of failed writes that a candidate keeps of such a key.
const FAILED_WRITES: usize = 4;

impl Events {
    /// The write whose value the wrong read returned, if it was refused.
    pub(super) fn misread_write(&self) -> Option<&Request> {
        self.core.first().map(|index| &self.requests[*index]).filter(|write| write.is_refused)
    }

    /// Candidates with one key that stays unreadable, and the faults during its first failure, at their original distances.
    pub(super) fn onsets(&self) -> Vec<Slice> {
        let mut damaged = Vec::from_iter(self.unreadable.iter().filter_map(|key| self.damage(key)));
        damaged.sort_by_key(|writes| self.requests[writes[1]].call);
        let slices = |writes: &Vec<usize>| {
            let (last_success, failure) = (&self.requests[writes[0]], &self.requests[writes[1]]);
            let mut faults = self.active_between(failure.call, failure.end);
            if faults.is_empty() {
                faults = self.active_between(last_success.end, failure.end);
            }
            [self.around(&faults, &[]), self.around(&faults, writes)]
        };
        damaged.iter().take(KEYS).flat_map(slices).collect()
    }

    /// The last acknowledged write of a key, and the first writes that failed after it. None unless the key has both.
    fn damage(&self, key: &Value) -> Option<Vec<usize>> {
        let is_write = |index: &usize| {
            let request = &self.requests[*index];
            request.op.key == *key && !request.is_read
        };
        let writes = Vec::from_iter((0..self.requests.len()).filter(is_write));
        let last_success = writes.iter().rposition(|index| self.requests[*index].is_ok)?;
        let kept = Vec::from_iter(writes[last_success..].iter().copied().take(1 + FAILED_WRITES));
        (kept.len() > 1).then_some(kept)
    }

    fn active_between(&self, from: Nanos, until: Nanos) -> Vec<usize> {
        let is_active = |index: &usize| {
            let fault = &self.injections[*index];
            fault.from <= until && from < fault.until
        };
        (0..self.injections.len()).filter(is_active).collect()
    }

    fn around(&self, faults: &[usize], requests: &[usize]) -> Slice {
        Slice { ends_soon: true, ..self.slice(faults, requests, Pace::Original) }
    }
}
