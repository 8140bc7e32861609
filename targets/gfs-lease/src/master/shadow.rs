//! A shadow master (paper §5.1.3): it answers reads even if the master is down, and decides
//! nothing.
//!
//! It follows the master's operation log and applies the same records in the same order.
//! Chunkservers report their replicas to it directly. So it shows a past state, *as of* some
//! record, and may lag. It knows its maximal lag: the records that it last received include all
//! that were durable when it asked for them. Each answer contains the record and the lag. The
//! paper's shadow master reads a replica of the log; this one asks the master, keeps nothing on
//! disk, and fetches the whole state after a start.

use super::Master;
use crate::message::{Answer, AsOf, Ask, Message, Stamp};
use crate::mutant::Mutant;
use crate::node::{MASTER, Out};
use crate::settings::Settings;
use chaos_node::{Nanos, NodeId};

#[derive(Debug)]
pub(crate) struct Shadow {
    /// Its copy of the state, as a master that never decides.
    state: Master,
    position: u64,
    /// When, by its own clock, it asked for the records that it has; none before the first answer.
    asked: Option<Nanos>,
}

impl Shadow {
    pub(crate) fn new(settings: Settings) -> Shadow {
        Shadow { state: Master::new(settings), position: 0, asked: None }
    }

    pub(crate) fn hear(&mut self, out: &mut Out<'_, '_>, from: NodeId, message: Message) {
        match message {
            Message::Ask { job, ask } => {
                if let Some((as_of, answer)) = self.answer(out.now(), &ask) {
                    out.send(from, Message::Shadowed { job, as_of, answer });
                }
            }
            Message::Heartbeat { stamp, reports } => {
                self.state.note(out.now(), from, stamp, &reports);
            }
            Message::Log { stamp, after, records } => {
                let gap = after > self.position && !self.has(Mutant::ShadowSkipsRecord);
                if !gap {
                    for (number, record) in (after + 1..).zip(&records) {
                        if number > self.position {
                            self.state.log.namespace.apply(record);
                            self.position = number;
                        }
                    }
                    self.is_as_of(out, stamp);
                }
            }
            Message::Image { stamp, last, namespace } => {
                if last >= self.position {
                    (self.position, self.state.log.namespace) = (last, namespace);
                }
                self.is_as_of(out, Some(stamp));
            }
            _ => out.ctx.note("message", format!("{from} took this node for another")),
        }
    }

    pub(crate) fn variables(&self) -> Vec<(String, String)> {
        let position = ("shadow's log records".to_owned(), self.position.to_string());
        let as_of = self.asked.map(|time| {
            ("known to be complete at".to_owned(), format!("{:.4} s", time.as_secs_f64()))
        });
        [position]
            .into_iter()
            .chain(as_of)
            .chain(self.state.log.namespace.file_variables())
            .collect()
    }

    fn has(&self, mutant: Mutant) -> bool {
        self.state.settings.has(mutant)
    }

    /// It has every record that was durable when it asked with this stamp.
    fn is_as_of(&mut self, out: &Out<'_, '_>, stamp: Option<Stamp>) {
        if let Some(stamp) = stamp.filter(|stamp| stamp.boot == out.boot) {
            self.asked = self.asked.max(Some(stamp.clock));
        }
    }

    /// Answers a request, once it has a state.
    fn answer(&self, now: Nanos, ask: &Ask) -> Option<(AsOf, Answer)> {
        let lag = now.saturating_sub(self.asked?);
        let age = match self.has(Mutant::ShadowHidesAge) {
            true => Nanos::ZERO,
            false => self.state.settings.at_most(lag),
        };
        let answer = match ask {
            Ask::Stat { path } => Answer::File(self.state.number(path)),
            Ask::Locate { path } => self.state.places(now, path),
            _ => return None,
        };
        Some((AsOf { position: self.position, age }, answer))
    }

    /// Asks for new records.
    pub(crate) fn retry(&mut self, out: &mut Out<'_, '_>) {
        let stamp = Stamp { boot: out.boot, clock: out.now() };
        out.send(MASTER, Message::Follow { stamp, after: self.position });
    }
}
