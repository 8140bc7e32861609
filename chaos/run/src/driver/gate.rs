//! Decides which test commands may run at the same time: a serial command excludes all others except `anytime` commands.

use chaos_plan::plan::template::CommandKind;
use std::collections::{BTreeMap, VecDeque};

/// A fair readers-writer lock for clients.
#[derive(Debug, Default)]
pub struct Gate {
    running: BTreeMap<usize, CommandKind>,
    waiting: VecDeque<(usize, CommandKind)>,
}

impl Gate {
    /// Whether the client may start its command now. If not, it is queued, and a later [`Gate::leave`] returns it.
    pub fn enter(&mut self, client: usize, kind: CommandKind) -> bool {
        if kind == CommandKind::Anytime || self.running.contains_key(&client) {
            return true;
        }
        self.waiting.push_back((client, kind));
        self.admit().contains(&client)
    }

    /// Releases the client's lock, and returns the waiting clients that may start now.
    pub fn leave(&mut self, client: usize) -> Vec<usize> {
        self.running.remove(&client);
        self.admit()
    }

    fn admit(&mut self) -> Vec<usize> {
        let mut admitted = Vec::new();
        while let Some(&(client, kind)) = self.waiting.front() {
            if self.running.values().any(|other| [kind, *other].contains(&CommandKind::Serial)) {
                break;
            }
            self.waiting.pop_front();
            self.running.insert(client, kind);
            admitted.push(client);
        }
        admitted
    }
}

#[cfg(test)]
mod tests {
    use super::CommandKind::{Anytime, Parallel, Serial};
    use super::Gate;

    #[test]
    fn a_serial_driver_runs_alone_and_is_not_overtaken() {
        let mut gate = Gate::default();
        let kinds = [Parallel, Parallel, Serial, Parallel, Anytime];
        let entered: Vec<bool> =
            (0..).zip(kinds).map(|(client, kind)| gate.enter(client, kind)).collect();
        assert_eq!(entered, [true, true, false, false, true]);
        assert_eq!([0, 4, 1].map(|client| gate.leave(client)), [vec![], vec![], vec![2]]);
        assert!(gate.enter(2, Serial));
        assert_eq!(gate.leave(2), [3]);
    }
}
