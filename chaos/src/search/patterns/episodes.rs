//! The runs of the [list](crate::search::list): several episodes, each with one fault and a check of health after it.
//!
//! The script ends at a check that fails, so no later restart repairs the damage before the run is checked.

use super::builder::{Builder, LEADER, all, only};
use super::faults::{Faults, is_disk_error};
use super::{CHURN_CLIENTS, COLD_KEYS, has_cold_keys};
use crate::faults::Fault;
use crate::faults::reset::{Reset, ResetStage};
use crate::network::Ppm;
use crate::plan::script::{Act, Condition, NodeRef, except};
use crate::plan::{IoPoint, Plan, PlannedOperation};
use crate::search::situation::{Data, Load, Moment, Setting, Victim};
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use chaos_node::{Nanos, Rng};

/// More than the connections of a usual pool.
const SATURATING_CLIENTS: u16 = 32;
/// Longer than two periods of a timer that fires every minute.
const IDLE_TIME: Nanos = Nanos::from_secs(130);
/// Between two operations of a light load.
const LIGHT_GAP: Nanos = Nanos::from_secs(1);
/// Under the usual load, the time between two operations grows to this fraction of the fault's length so far.
const SLOWDOWN: u64 = 12;
/// The writes of a run with much data.
const MANY_WRITES: u64 = 2000;
/// The writes that a replica misses, or that are to cause a compaction.
const SOME_WRITES: u64 = 96;
const DOWNTIME: Nanos = Nanos::from_millis(10);
/// A node without clients may never listen.
const LONGEST_START: Nanos = Nanos::from_secs(10);

const CRASHED: &str = "crashed";
const VICTIM: &str = "victim";

pub(in crate::search) struct Episode {
    pub fault: Fault,
    pub victim: Victim,
    pub lasts: Nanos,
    pub moment: Moment,
    /// Unless this is empty, the fault waits for one of them from its moment on.
    pub points: Vec<IoPoint>,
    /// The crash that follows a disk error.
    pub crash: Option<Fault>,
}

/// `value_size` is the largest that the program accepts.
pub(in crate::search) fn plan(
    workload: &Workload,
    setting: Setting,
    value_size: u32,
    episodes: &[Episode],
    seed: u64,
) -> Option<Plan> {
    let mut workload = draw::choose(workload, seed);
    if has_cold_keys(&workload) {
        workload.cold_keys = COLD_KEYS[1];
    }
    if setting.load == Load::Saturated {
        // Each client program is a process with a pool of its own.
        let clients =
            if workload.target.has_client_program() { CHURN_CLIENTS } else { SATURATING_CLIENTS };
        workload.clients = workload.clients.max(clients);
    }
    workload.max_value_size.get_or_insert(value_size.min(setting.max_value_size()));
    let faults = Faults::sample(
        &workload,
        WorldKind::Exact,
        setting.role,
        &mut Rng::stream(seed, "episodes"),
    );
    let builder = Builder::new(&workload, WorldKind::Exact, faults, seed)?;
    let mut run = Run { builder, setting };
    for (index, episode) in (0..).zip(episodes) {
        let name = format!(
            "{} {}, {}, {}",
            episode.fault.kind(),
            episode.moment,
            setting.load,
            setting.data
        );
        let name = if episode.points.is_empty() { &name } else { "fault at an I/O point" };
        run.builder.mark(name, index, episodes.len() as u64);
        let mut operations = run.builder.lasting_writes(2);
        operations.extend(run.builder.mixed(2));
        run.builder.work(operations, all());
        if episode.points.is_empty() {
            if index == 0 {
                run.prepare();
            }
            run.outage(episode);
        } else {
            run.at_point(episode);
        }
        run.check_health(episode);
    }
    Some(run.builder.finish(seed))
}

struct Run<'a> {
    builder: Builder<'a>,
    setting: Setting,
}

impl Run<'_> {
    /// Writes the data of the setting, and idles for its time.
    fn prepare(&mut self) {
        if self.setting.data == Data::Much {
            let writes = self.writes(MANY_WRITES);
            self.builder.work(writes, all());
        }
        if self.setting.load == Load::Idle {
            self.builder.wait(IDLE_TIME);
        }
    }

    fn outage(&mut self, episode: &Episode) {
        let mut victim = reference(episode.victim);
        if episode.moment.follows_crash() && self.crash_first(&mut victim) {
            self.builder.end(CRASHED);
            self.await_moment(episode);
        } else if matches!(self.setting.load, Load::Usual | Load::Saturated) {
            let operations =
                self.concurrent_operations(2 * u64::from(self.builder.workload.clients));
            self.builder.load(operations, all());
            let within = self.builder.workload.timeouts.operation;
            self.builder.await_at_most(Condition::Operations(3), all(), within);
        }
        for fault in at_moment(&episode.fault, episode.moment) {
            match episode.victim {
                Victim::Own => self.builder.inject(&fault, None, VICTIM),
                Victim::Leader | Victim::Follower => {
                    self.builder.hit(&fault, victim, all(), VICTIM);
                }
            }
            victim = NodeRef::Named(VICTIM.to_owned());
        }
        self.keep_up_load(episode);
        self.builder.end(VICTIM);
    }

    /// The crash before a restart. Makes `victim` name that node, and returns false if the workload has no such fault.
    fn crash_first(&mut self, victim: &mut NodeRef) -> bool {
        let Some(crash) = self.builder.faults.kill().or_else(|| self.builder.faults.crash()) else {
            return false;
        };
        self.builder.hit(&crash, victim.clone(), all(), CRASHED);
        if *victim == NodeRef::Follower {
            let writes = self.writes(SOME_WRITES);
            self.builder.work(writes, except(&[CRASHED]));
        } else if self.builder.workload.nodes > 1 && self.setting.load != Load::Idle {
            // Its peers notice the crash when they use their connections.
            let operations = self.concurrent_operations(self.builder.workload.clients.into());
            self.builder.load(operations, all());
            self.builder.wait(self.builder.workload.timeouts.attempt);
        }
        self.builder.load(Vec::new(), all());
        self.builder.wait(DOWNTIME);
        *victim = NodeRef::Named(CRASHED.to_owned());
        true
    }

    /// Most servers read their files before they open their port, and join their peers after.
    fn await_moment(&mut self, episode: &Episode) {
        let within = match episode.moment {
            Moment::Recovery => self.builder.workload.recovery.min(LONGEST_START),
            _ if episode.fault.kills() => self.builder.up_to(1000),
            _ => return,
        };
        self.builder.await_at_most(Condition::Listening, only(CRASHED), within);
    }

    /// Sends the operations of the setting for as long as the fault lasts.
    fn keep_up_load(&mut self, episode: &Episode) {
        let (workload, load) = (self.builder.workload, self.setting.load);
        let clients = u64::from(workload.clients);
        let (mut operations, lasts) = match load {
            // The fault has no effect without a request.
            Load::Light if !episode.fault.silences() => {
                (self.builder.lasting_writes(2), episode.lasts + LIGHT_GAP)
            }
            Load::Saturated => (self.concurrent_operations(clients), episode.lasts),
            _ => (Vec::new(), episode.lasts),
        };
        let mut time = Nanos::ZERO;
        loop {
            let gap = match load {
                Load::Idle => break,
                Load::Light => LIGHT_GAP,
                Load::Usual => workload.every.max(time / SLOWDOWN),
                // While nothing responds, this keeps all clients waiting.
                Load::Saturated => workload.timeouts.operation / clients,
            };
            time += gap;
            if time >= lasts {
                break;
            }
            operations
                .push(PlannedOperation { at: gap, ..self.concurrent_operations(1).remove(0) });
        }
        self.builder.load(operations, all());
        self.builder.wait(lasts);
        if episode.moment == Moment::Restart && is_disk_error(&episode.fault) {
            self.builder.await_at_most(Condition::Listening, only(VICTIM), LIGHT_GAP * 2);
        }
    }

    /// If the node reaches no point, the fault follows the last write.
    fn at_point(&mut self, episode: &Episode) {
        let mut victim = reference(episode.victim);
        let restarts = episode.moment.follows_crash() && self.crash_first(&mut victim);
        let of = self.builder.replica(victim.clone(), all());
        self.builder.push(Act::Watch { of, points: episode.points.clone() });
        if restarts {
            self.builder.end(CRASHED);
            self.builder.await_listening(only(CRASHED));
            self.builder.await_service(&all());
        }
        let mut operations = self.builder.mixed(8);
        operations.extend(self.writes(SOME_WRITES));
        self.builder.work(operations, all());
        self.prepare();
        self.builder.wait(LIGHT_GAP);
        self.builder.hit(&episode.fault, victim, all(), VICTIM);
        self.builder.load(Vec::new(), all());
        self.builder.wait(DOWNTIME);
        self.builder.end(VICTIM);
    }

    fn check_health(&mut self, episode: &Episode) {
        let key = self.builder.hot_key();
        // A store may refuse writes after a disk error, and only a restart shows what it has lost.
        if is_disk_error(&episode.fault)
            && episode.victim != Victim::Own
            && let Some(crash) = &episode.crash
        {
            self.builder.await_listening(only(VICTIM));
            let writes = self.builder.lasting_writes(2);
            self.builder.work(writes, all());
            self.builder.inject(crash, Some(only(VICTIM)), VICTIM);
            self.builder.wait(DOWNTIME);
            self.builder.end(VICTIM);
        }
        self.builder.load(Vec::new(), all());
        self.builder.await_listening(only(VICTIM));
        self.builder.await_service(&all());
        self.builder.read_back(only(VICTIM));
        self.builder.await_with_writes(Condition::Writes(1), &key, &all());
    }

    /// The first and the last are not overwritten.
    fn writes(&mut self, count: u64) -> Vec<PlannedOperation> {
        let mut writes = self.builder.lasting_writes(1);
        for _ in 2..count {
            let key = self.builder.hot_key();
            writes.push(self.builder.write(&key));
        }
        writes.extend(self.builder.lasting_writes(1));
        writes
    }

    /// Saturating clients mostly read, because the time of a check grows exponentially with concurrent writes.
    fn concurrent_operations(&mut self, count: u64) -> Vec<PlannedOperation> {
        let mut operations = Vec::new();
        for _ in 0..count {
            if self.setting.load != Load::Saturated || self.builder.one_in(4) {
                operations.extend(self.builder.mixed(1));
            } else {
                let key = self.builder.hot_key();
                operations.push(self.builder.read(&key));
            }
        }
        operations
    }
}

fn reference(victim: Victim) -> NodeRef {
    if victim == Victim::Follower { NodeRef::Follower } else { LEADER }
}

/// The forms of a fault that are injected together.
fn at_moment(fault: &Fault, moment: Moment) -> Vec<Fault> {
    let staged =
        |reset: &Reset, stage, share| Reset { at: Some(stage), share, ..reset.clone() }.into();
    match (fault, moment) {
        // The plain form makes peers open new connections.
        (Fault::Reset(reset), Moment::Handshake) => {
            vec![fault.clone(), staged(reset, ResetStage::Handshake, Ppm(500_000))]
        }
        (Fault::Reset(reset), Moment::Response) => {
            vec![staged(reset, ResetStage::MidMessage, reset.share)]
        }
        _ => vec![fault.clone()],
    }
}
