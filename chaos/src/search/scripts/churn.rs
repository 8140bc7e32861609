//! Churn: one leader after the other is deposed, with a few operations around each fault.
//!
//! Consensus bugs need several elections in a row, with logs that differ at each. Operations on a healthy cluster
//! trigger no such bug, so the script sends few. The steps know nothing of the protocol's messages.
//!
//! A run first measures one failover, and all later times are multiples of that time. The script then has a few
//! sections (episodes), each of which heals its own faults, so that shrinking can remove any section.

use super::builder::{Builder, LEADER, ONE, all, leader, only};
use crate::faults::ladder;
use crate::faults::links::Links;
use crate::faults::slow_link::SlowLink;
use crate::faults::{Between, Fault, NodeSpec};
use crate::network::{LinkParams, Ppm};
use crate::plan::Property;
use crate::plan::script::{Condition, ELECTION_LIMIT, FAILOVER, NodeRef, Selection, except};
use crate::workload::Workload;
use chaos_node::{Nanos, Rng};

const REIGNS_PER_EPISODE: usize = 6;
const OLD: &str = "old";
const LATE: &str = "late";

/// The probability in percent of each event of a leader change. Each hides some bugs, so runs vary them.
#[derive(Clone, Copy)]
struct Ingredients {
    /// A leader is deposed at once, or after its first few messages.
    brief_reign: u64,
    /// A short-lived leader stays long enough to replicate the entries that it has inherited.
    replication: u64,
    /// The old leader returns only when its successor is deposed.
    bare_majority: u64,
    /// Operations are under way at a fault.
    in_flight: u64,
    /// The deposed leader gets writes that its successor lacks.
    divergence: u64,
    /// Other nodes restart as the leader is deposed.
    restart: u64,
    /// The deposed leader restarts while it is away, and so returns as a candidate with a high term and an old log.
    stale_candidate: u64,
    /// Paused nodes resume together, so that all of them stand for election.
    rivals: u64,
    /// A node is paused throughout an election, and then runs for election in that same term.
    sleeper: u64,
    /// Messages are delayed by about one failover.
    late: u64,
    /// A leader gets enough writes for batches and snapshots.
    burst: u64,
}

impl Ingredients {
    /// A preset in which leaders overwrite each other's entries and commit none. Random sampling seldom yields that.
    const DUEL: Ingredients = Ingredients {
        brief_reign: 100,
        replication: 70,
        bare_majority: 100,
        in_flight: 0,
        divergence: 100,
        restart: 0,
        stale_candidate: 0,
        rivals: 0,
        sleeper: 0,
        late: 0,
        burst: 0,
    };

    fn sample(rng: &mut Rng) -> Ingredients {
        let mut one_of = |levels: [u64; 3]| levels[rng.below(3) as usize];
        Ingredients {
            brief_reign: one_of([15, 45, 70]),
            replication: one_of([0, 15, 30]),
            bare_majority: one_of([15, 50, 75]),
            in_flight: one_of([30, 60, 90]),
            divergence: one_of([30, 60, 90]),
            restart: one_of([0, 15, 30]),
            stale_candidate: one_of([0, 25, 50]),
            rivals: one_of([0, 10, 30]),
            sleeper: one_of([0, 10, 30]),
            late: one_of([0, 15, 30]),
            burst: one_of([0, 10, 25]),
        }
    }
}

pub(super) fn build(builder: &mut Builder<'_>, episodes: u64) {
    let Some(outage) = builder.faults.silence() else { return };
    builder.mark("first failover", 0, episodes + 1);
    let key = builder.hot_key();
    builder.await_with_writes(Condition::Writes(1), &key, &all());
    builder.hit(&outage, LEADER, all(), OLD);
    builder.await_with_writes(Condition::Leader, &key, &except(&[OLD]));
    builder.end(OLD);

    let mut chances = Ingredients::sample(&mut builder.rng);
    if !delays_messages(builder.workload) {
        chances.late = 0;
    }
    for episode in 1..=episodes {
        builder.mark("churn", episode, episodes + 1);
        builder.await_service(&all());
        let chances = if builder.one_in(5) { Ingredients::DUEL } else { chances };
        Episode { builder, chances, away: Vec::new(), names: 0 }.play();
    }
}

/// Whether the script may delay messages. A workload that lists its faults gets only the listed faults.
fn delays_messages(workload: &Workload) -> bool {
    workload.is_default.faults
}

/// Whether the leader's messages may be delayed. A correct but slow leader may stay, and violate `availability`.
pub(super) fn slows_leaders(workload: &Workload) -> bool {
    delays_messages(workload) && !workload.oracle.checks.contains(&Property::AVAILABILITY)
}

struct Episode<'a, 'b> {
    builder: &'a mut Builder<'b>,
    chances: Ingredients,
    /// The names of the faults that currently keep nodes unreachable. The old leader's fault comes first.
    away: Vec<String>,
    names: u32,
}

impl Episode<'_, '_> {
    fn play(mut self) {
        for reign in 0..REIGNS_PER_EPISODE {
            if reign > 0 && self.has(self.chances.brief_reign) {
                self.brief_reign();
            } else {
                self.full_reign();
            }
            if !(self.has(self.chances.sleeper) && self.sleep_through_election()) {
                self.depose();
                self.disturb_election();
            }
            self.await_leader(except(&self.away), FAILOVER * ELECTION_LIMIT);
        }
        self.confirm();
        self.heal();
    }

    fn brief_reign(&mut self) {
        if !self.has(self.chances.bare_majority) {
            self.heal();
        }
        if self.has(self.chances.replication) {
            self.wait(FAILOVER / 8, FAILOVER / 2);
        } else if self.has(60) {
            if self.has(self.chances.in_flight) {
                let operations = match self.has(50) {
                    true => self.builder.latest_reads(1),
                    false => self.builder.lasting_writes(1),
                };
                self.builder.send_once(operations, leader());
            }
            self.wait(FAILOVER / 1000, FAILOVER / 3);
        }
    }

    fn full_reign(&mut self) {
        self.confirm();
        if self.has(self.chances.stale_candidate)
            && let Some((old, crash)) = self.away.first().cloned().zip(self.builder.faults.crash())
        {
            let crashed = self.hit(&crash, NodeRef::Named(old), &[]);
            self.builder.wait(Nanos::from_millis(1));
            self.builder.end(&crashed);
            self.wait(FAILOVER, FAILOVER * 3);
        }
        if self.has(self.chances.burst) {
            self.burst();
        } else if !self.has(self.chances.bare_majority) {
            self.heal();
            self.wait(FAILOVER / 10, FAILOVER);
        }
        if self.has(self.chances.in_flight) {
            let mut writes = self.builder.lasting_writes(2);
            writes[1].at += self.builder.up_to(4);
            self.builder.send_once(writes, leader());
            self.wait(FAILOVER / 1000, FAILOVER / 20);
        }
    }

    /// Reads earlier writes at the new leader and writes there. Then asks the old leader for the write that it missed.
    fn confirm(&mut self) {
        let mut operations = self.builder.latest_reads(4);
        operations.extend(self.builder.mixed(1));
        operations.extend(self.builder.lasting_writes(1));
        self.builder.work(operations, leader());
        if let Some(old) = self.away.first() {
            let read = self.builder.latest_reads(1);
            self.builder.send_once(read, only(old));
            self.wait(FAILOVER / 60, FAILOVER / 30);
        }
    }

    /// Sends many writes. The unreachable nodes miss a first batch, and may catch up during a second batch.
    fn burst(&mut self) {
        let missed = self.builder.rng.within(8..=64);
        self.write(missed);
        if self.has(30) {
            return;
        }
        self.heal();
        if self.has(self.chances.late * 3) {
            let params =
                LinkParams { reorder: Ppm(100_000), hold: FAILOVER, ..LinkParams::default() };
            self.delay(Links { params, between: None });
        }
        let count = self.builder.rng.within(8..=40);
        self.write(count);
        self.builder.end(LATE);
    }

    fn write(&mut self, count: u64) {
        let key = self.builder.hot_key();
        let mut writes: Vec<_> = (0..count).map(|_| self.builder.write(&key)).collect();
        writes.extend(self.builder.lasting_writes(2));
        for write in &mut writes {
            write.at += Nanos::from_millis(2);
        }
        self.builder.work(writes, leader());
    }

    /// Takes down the leader and as many followers as a majority can spare. The previously unreachable nodes return.
    fn depose(&mut self) {
        let fault = if self.has(self.chances.late) && slows_leaders(self.builder.workload) {
            let delay = ladder(FAILOVER, FAILOVER * 3, &mut self.builder.rng);
            Some(SlowLink { victims: NodeSpec::One, delay }.into())
        } else {
            self.builder.faults.deposition(&mut self.builder.rng)
        };
        let Some(fault) = fault else { return };
        let mut away = vec![self.hit(&fault, LEADER, &[])];
        while away.len() < self.builder.faults.spare() {
            away.push(self.hit(&fault, NodeRef::Follower, &away));
        }
        if !fault.kills() && self.has(self.chances.divergence) {
            let count = if self.has(35) { self.builder.rng.within(3..=8) } else { 1 };
            let writes = self.builder.lasting_writes(count);
            self.builder.send_once(writes, only(&away[0]));
        }
        if self.has(self.chances.restart) {
            let count = if self.has(50) { 1 } else { self.replicas() - away.len() };
            self.restart(count, &away);
        }
        self.heal();
        self.away = away;
    }

    fn disturb_election(&mut self) {
        if self.has(self.chances.rivals)
            && let Some(pause) = self.builder.faults.pause()
        {
            let paused =
                self.hit_several(&pause, self.replicas() - self.away.len(), &self.away.clone());
            self.wait(FAILOVER, FAILOVER * 2);
            self.end(&paused);
        }
        if self.has(self.chances.late) {
            let Builder { rng, faults, .. } = &mut *self.builder;
            let from = Vec::from_iter(rng.pick(&faults.replicas).copied());
            let delay = ladder(FAILOVER / 4, FAILOVER * 2, rng);
            let within = ladder(FAILOVER, FAILOVER * 3, rng);
            let between = Some(Between { from, ..Between::default() });
            self.delay(Links { params: LinkParams { delay, ..LinkParams::default() }, between });
            self.await_leader(except(&self.away), within);
            self.builder.end(LATE);
        }
    }

    /// Pauses a follower during an election, so that it then asks for votes in a term that already has a leader. A node
    /// that forgot its vote elects a second leader. Returns false if the workload lacks pauses or partitions.
    fn sleep_through_election(&mut self) -> bool {
        let faults = &self.builder.faults;
        let (Some(pause), Some(cut)) = (faults.pause(), faults.isolation()) else { return false };
        // Let all followers catch up first, because a candidate with a shorter log gets no vote.
        self.heal();
        self.wait(FAILOVER, FAILOVER * 2);
        let mut asleep = vec![self.hit(&pause, NodeRef::Follower, &[])];
        asleep.push(self.hit(&cut, NodeRef::Named(asleep[0].clone()), &[]));

        let old = self.hit(&pause, LEADER, &asleep);
        self.wait(FAILOVER * 3 / 4, FAILOVER * 5 / 4);
        self.builder.end(&old);
        self.await_leader(except(&[&asleep[0], &old]), FAILOVER * 2);
        if self.has(70) {
            self.wait(FAILOVER / 500, FAILOVER / 10);
        }

        // Cut off a node, so that the paused follower can ask only the election's winner, or only its voters.
        let keeps_winner = self.has(40);
        let absent = self.hit(&cut, if keeps_winner { NodeRef::Follower } else { LEADER }, &asleep);
        self.away = vec![absent.clone()];
        if keeps_winner || self.has(50) {
            self.restart(self.replicas() - 2, &[asleep[0].clone(), absent]);
            self.builder.await_listening(except(&asleep));
        }
        self.end(&asleep);
        true
    }

    fn restart(&mut self, count: usize, spared: &[String]) {
        let Some(crash) = self.builder.faults.crash() else { return };
        let crashed = self.hit_several(&crash, count, spared);
        self.builder.wait(Nanos::from_millis(1));
        self.end(&crashed);
    }

    /// Waits for a leader. If nodes report who leads, no write is sent, so the leader can be deposed before its first.
    fn await_leader(&mut self, among: Selection, within: Nanos) {
        if !self.builder.reports_leaders {
            let key = self.builder.hot_key();
            self.builder.probe_with_writes(&key, &among);
        }
        self.builder.await_at_most(Condition::Leader, among, within);
        self.builder.scale_last();
        self.builder.load(Vec::new(), all());
    }

    /// Injects a fault into a replica other than the victims of the `spared` faults. Returns the new fault's name.
    fn hit(&mut self, fault: &Fault, victim: NodeRef, spared: &[String]) -> String {
        self.names += 1;
        let name = format!("fault-{}", self.names);
        self.builder.hit(fault, victim, except(spared), &name);
        self.builder.scale_last();
        name
    }

    fn hit_several(&mut self, fault: &Fault, count: usize, spared: &[String]) -> Vec<String> {
        let mut names = spared.to_vec();
        for _ in 0..count {
            names.push(self.hit(fault, ONE, &names));
        }
        names.split_off(spared.len())
    }

    fn delay(&mut self, links: Links) {
        self.builder.inject(&links.into(), None, LATE);
        self.builder.scale_last();
    }

    fn end(&mut self, names: &[String]) {
        for name in names {
            self.builder.end(name);
        }
    }

    fn heal(&mut self) {
        let away = std::mem::take(&mut self.away);
        self.end(&away);
    }

    fn wait(&mut self, least: Nanos, most: Nanos) {
        let time = ladder(least, most, &mut self.builder.rng);
        self.builder.wait(time);
        self.builder.scale_last();
    }

    fn has(&mut self, percent: u64) -> bool {
        self.builder.rng.below(100) < percent
    }

    fn replicas(&self) -> usize {
        self.builder.faults.replicas.len()
    }
}
