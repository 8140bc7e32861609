//! Connects a script with the clients and the backend.

use super::clients::Client;
use super::{Alarm, Command, Driver, Phase};
use crate::nemesis::{Ending, MoreSteps, Script, Wish};
use chaos_network::Sent;
use chaos_node::{Nanos, NodeId};

impl Driver<'_> {
    /// See [`Script::await_orders`]. The backend must then poll for as long as it [is between steps](Driver::is_between_steps).
    pub fn await_orders(&mut self) {
        if let Some(script) = &mut self.script {
            script.await_orders();
        }
    }

    /// Whether the next [call of `play`](Driver::play) would end or begin a step of the script.
    pub fn is_between_steps(&self, now: Nanos) -> bool {
        self.phase == Phase::Faults
            && self.script.as_ref().is_some_and(|script| script.is_between_steps(now))
    }

    /// Advances the script as far as possible, and heals the faults when it ends. A backend calls this after every
    /// event. `sent` counts the nodes' messages, if known. `more` returns further steps if the plan arrives in parts.
    pub fn play(&mut self, now: Nanos, sent: Option<Sent>, more: MoreSteps<'_>) {
        self.now = now;
        let Some(script) = self.script.as_mut().filter(|_| self.phase == Phase::Faults) else {
            return;
        };
        let (before, next_fault) = (script.next(), self.nemesis.next());
        let wishes = script.act(self.now, sent, &mut self.nemesis, more);
        let (next, is_over) = (script.next(), script.end().is_some());
        for wish in wishes {
            self.grant(wish);
        }
        if self.nemesis.next() != next_fault {
            self.schedule_nemesis();
        }
        if is_over {
            if self.has_assigned_operations() {
                self.disconnect_idle_clients();
            }
            self.heal();
        } else if next != before {
            self.wake(next, Alarm::Script);
        }
    }

    /// Reports that the `run` command of a `command` fault has failed. `how` is a clause, such as "for n1 it failed (exit status: 1)".
    pub fn command_failed(&mut self, fault: usize, how: &str, now: Nanos) {
        if let Some(script) = &mut self.script {
            script.command_failed(fault, how, now);
        }
    }

    /// The script, for a backend that passes on the requests of a scenario.
    pub fn script(&mut self) -> Option<&mut Script> {
        self.script.as_mut()
    }

    pub(super) fn has_assigned_operations(&self) -> bool {
        self.script.as_ref().is_some_and(Script::assigns_operations)
    }

    fn grant(&mut self, wish: Wish) {
        match wish {
            Wish::Order(order) => self.commands.push_back(Command::Inject(order)),
            Wish::Note(note) => self.commands.push_back(Command::Note(NodeId(1), note)),
            Wish::FindListener(node) => {
                self.commands.push_back(Command::FindListener(node));
                self.wake(self.now, Alarm::Script);
            }
            Wish::Submit { operation, .. } => {
                let client = self.clients.len();
                let session = self.sessions.open(client as u64);
                self.clients.push(Client::new(session, vec![operation].into()));
                self.wake(self.now, Alarm::Client(client));
            }
            Wish::Assign { client, operation, pause, avoid } => {
                self.clients[client].session.avoid(avoid);
                // Cap the pause between attempts, so that the operation still has time to ask each node.
                let most = self.sessions.timeouts.attempt / u64::from(self.sessions.nodes);
                self.clients[client].session.set_least_pause(pause.min(most));
                self.clients[client].operations.to_mut().push(operation);
                self.wake(self.now, Alarm::Client(client));
            }
        }
    }

    pub(super) fn release(&mut self, index: usize, succeeded: bool) {
        let submitted = index.checked_sub(self.reader() + 1);
        let Some(script) = &mut self.script else { return };
        if let Some(number) = submitted {
            script.completed(number, succeeded);
        } else if index < self.plan.load.clients.len() {
            let last = self.clients[index].operations.last();
            let is_read =
                last.and_then(|it| self.profile.operation(&it.op.f)).is_some_and(|it| it.reads);
            let ending = match () {
                () if !succeeded && is_read => Ending::FailedRead,
                () if !succeeded && self.clients[index].has_failed => Ending::FailedWrite,
                () => Ending::Executed,
            };
            script.released(index, ending, self.now);
        }
    }
}
