//! The promises that a node's messages imply, whether or not the node reports them.

use crate::{NodeId, Observation, Promise, Stance, Target};
use rustc_hash::FxHashMap;

/// For worlds: derives the promises of one node from its messages, from its start to its death.
#[doc(hidden)]
#[derive(Debug, Default)]
pub struct Implications {
    /// The highest value of each number so far. Most messages only repeat it.
    highest: FxHashMap<String, u64>,
}

impl Implications {
    /// Forgets the promises that an observation of the node releases.
    #[inline]
    pub fn saw(&mut self, observation: &Observation) {
        if let Some((Stance::Released, prefix)) = observation.stance() {
            self.highest.retain(|name, _| !name.starts_with(prefix));
        }
    }

    /// Passes what is new in a message to `report`.
    pub fn of(
        &mut self,
        target: &dyn Target,
        (from, to): (NodeId, NodeId),
        message: &[u8],
        mut report: impl FnMut(Observation),
    ) {
        target.implies((from, to), message, &mut |promise| {
            if let Promise::AtLeast(name, number) = promise {
                match self.highest.get_mut(name) {
                    Some(highest) if *highest >= number => return,
                    Some(highest) => *highest = number,
                    None => _ = self.highest.insert(name.to_owned(), number),
                }
            }
            report(Stance::Implied.note(promise.text()));
        });
    }
}
