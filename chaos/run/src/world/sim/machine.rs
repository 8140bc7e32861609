//! A simulated machine: a node, its disk, its clock, its timers and its random stream.

use super::disk::SimDisk;
use super::implied::Implied;
use super::queue::Event;
use crate::world::troubles::Troubles;
use chaos_network::clock::Clock;
use chaos_node::{
    Action, ConfigError, Context, Nanos, Node, NodeConfig, NodeId, Request, Rng, Target, Ticket,
    TimedRng, Timer,
};
use chaos_plan::facts::steps::{NO_TIMERS, TIMERS};
use chaos_plan::faults::disk::DiskTrouble;
use chaos_property::{Crash, NodeRecord};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{self, AssertUnwindSafe, catch_unwind};
use std::sync::Once;

/// How often a node that dies during a step dies while it replaces a file, in millionths.
const REPLACES: u32 = 300_000;
/// How many steps such a node takes at most. It must die soon, because its death is on record.
const SOON: u32 = 20;

thread_local! {
    /// Whether a node takes a step on this thread.
    static STEPPING: Cell<bool> = const { Cell::new(false) };
    /// Where a node panicked on this thread.
    static PLACE: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Keeps panics of nodes from the terminal. Each is a finding, and reports have its message.
fn hide_panics_of_nodes() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let usual = panic::take_hook();
        panic::set_hook(Box::new(move |info| match info.location().filter(|_| STEPPING.get()) {
            Some(place) => PLACE.set(place.to_string()),
            None => usual(info),
        }));
    });
}

/// The functions of a node.
pub(super) enum Call<'a> {
    Start,
    Receive(NodeId, &'a [u8]),
    Timeout(Timer),
    Request(Ticket, Request),
}

pub(super) struct Machine {
    pub(super) config: NodeConfig,
    /// The node, while it runs.
    node: Option<Box<dyn Node>>,
    pub(super) disk: SimDisk,
    rng: TimedRng,
    /// For crashes. The node draws from `rng`.
    fate: TimedRng,
    pub(super) starts: u32,
    pub(super) clock: Clock,
    timers: BTreeMap<Timer, Armed>,
    armed: u64,
    pub(super) troubles: Troubles,
    pub(super) paused: bool,
    /// The rest of a step that takes time.
    pub(super) rest: Option<Rest>,
    /// The rest became due while the machine was paused.
    pub(super) overdue: bool,
    /// Events that came while it was paused or busy.
    pub(super) held: Vec<Event>,
    /// A fault keeps it down.
    pub(super) down: bool,
    /// Its boot is in the queue. A kill of the same instant cancels that.
    pub(super) is_starting: bool,
    /// The node ended because its disk refused a write.
    pub(super) refused: bool,
    /// The step during which the node dies.
    doom: Option<Doom>,
    pub(super) crashed: Option<Crash>,
    /// The marks that it reached.
    pub(super) reached: BTreeSet<&'static str>,
    pub(super) implied: Implied,
}

/// The step during which a node dies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Doom {
    Next,
    /// The next one that replaces a file, such as a snapshot, if it is among so many. Few steps do, and a
    /// crash between their writes leaves files that do not belong together.
    ReplacesFile {
        among: u32,
    },
}

impl Doom {
    /// The number of actions that are carried out before the node dies, if it dies in this step.
    fn end(&mut self, actions: &[Action], fate: &mut Rng) -> Option<usize> {
        let replaces = |action: &Action| matches!(action, Action::Rename { .. });
        match self {
            Doom::Next | Doom::ReplacesFile { among: 0 } => {
                // A node that reports promises dies at the same places as one that does not.
                let counts = |at: &usize| !matches!(actions.get(*at), Some(Action::Observe(it)) if it.is_passive());
                let mut places = (0..=actions.len()).filter(counts);
                places.nth(fate.below(places.clone().count() as u64) as usize)
            }
            Doom::ReplacesFile { among } if !actions.iter().any(replaces) => {
                *among -= 1;
                None
            }
            Doom::ReplacesFile { .. } => {
                let stores =
                    |at: &usize| matches!(actions[*at], Action::Rename { .. } | Action::Sync);
                fate.pick(&(0..actions.len()).filter(stores).collect::<Vec<_>>()).copied()
            }
        }
    }
}

/// An armed timer.
struct Armed {
    /// Tells the timer's event from older ones of the same timer.
    generation: u64,
    /// When it fires, by the node's own clock.
    until: Nanos,
}

/// The rest of a step that takes time.
#[derive(Debug)]
pub(super) struct Rest {
    /// Whether it waits for a sync, which makes the data durable at its end.
    pub(super) syncs: bool,
    pub(super) actions: Vec<Action>,
    /// Whether the node dies after the actions.
    pub(super) dies: bool,
}

impl Machine {
    pub(super) fn new(config: NodeConfig, seed: u64) -> Machine {
        hide_panics_of_nodes();
        let rng = TimedRng::new(seed, &format!("node {}", config.id));
        let fate = TimedRng::new(seed, &format!("fate of {}", config.id));
        Machine {
            config,
            node: None,
            disk: SimDisk::default(),
            rng,
            fate,
            starts: 0,
            clock: Clock::new(Nanos::ZERO, 0),
            timers: BTreeMap::new(),
            armed: 0,
            troubles: Troubles::default(),
            paused: false,
            rest: None,
            overdue: false,
            is_starting: true,
            held: Vec::new(),
            down: false,
            refused: false,
            doom: None,
            crashed: None,
            reached: BTreeSet::new(),
            implied: Implied::default(),
        }
    }

    pub(super) fn wipe(&mut self) {
        assert!(!self.is_up(), "a node is killed before it loses its disk");
        self.disk = SimDisk::default();
    }

    pub(super) fn is_unsynced(&self) -> bool {
        self.disk.is_unsynced()
    }

    pub(super) fn is_up(&self) -> bool {
        self.node.is_some()
    }

    /// Whether its events have to wait.
    pub(super) fn is_busy(&self) -> bool {
        self.paused || self.rest.is_some()
    }

    /// Creates the node. The caller starts it. Fails if the target refuses its configuration.
    pub(super) fn boot(&mut self, target: &dyn Target) -> Result<(), ConfigError> {
        self.starts += 1;
        (self.down, self.refused) = (false, false);
        self.node = Some(target.node(&self.config)?);
        Ok(())
    }

    /// Lets the node take a step, which fills `actions`. True if the node dies in it; then some of
    /// the actions are missing.
    #[inline(always)]
    pub(super) fn step(&mut self, now: Nanos, call: Call<'_>, actions: &mut Vec<Action>) -> bool {
        let Some(node) = &mut self.node else {
            return false;
        };
        let NodeConfig { id, nodes, .. } = &self.config;
        let own = self.clock.at(now);
        let mut ctx = Context::timed(*id, nodes, own, (&mut self.rng, now), &self.disk, actions);
        // A panic is a finding about the node. The run continues without it.
        STEPPING.set(true);
        let outcome = catch_unwind(AssertUnwindSafe(|| match call {
            Call::Start => node.start(&mut ctx),
            Call::Receive(from, message) => node.receive(&mut ctx, from, message),
            Call::Timeout(timer) => node.timeout(&mut ctx, timer),
            Call::Request(ticket, request) => node.request(&mut ctx, ticket, request),
        }));
        STEPPING.set(false);
        let marks = ctx.marks();
        if marks.is_empty() && outcome.is_ok() && self.doom.is_none() {
            return false;
        }
        self.end_step(now, marks, outcome, actions)
    }

    #[cold]
    fn end_step(
        &mut self,
        now: Nanos,
        marks: Vec<&'static str>,
        outcome: std::thread::Result<()>,
        actions: &mut Vec<Action>,
    ) -> bool {
        self.reached.extend(marks);
        if let Err(panic) = outcome {
            actions.clear();
            let last_words = format!("panicked at {}:\n{}", PLACE.take(), words(panic.as_ref()));
            self.crashed = Some(Crash { time: now, status: "panicked".to_owned(), last_words });
            return true;
        }
        let end = self.doom.as_mut().and_then(|doom| doom.end(actions, self.fate.at(now)));
        actions.truncate(end.unwrap_or(actions.len()));
        end.is_some()
    }

    /// Ends the node, and loses what was not synced.
    pub(super) fn kill(&mut self, now: Nanos) {
        self.node = None;
        self.doom = None;
        self.paused = false;
        self.rest = None;
        self.overdue = false;
        self.held.clear();
        self.timers.clear();
        self.disk.crash(self.fate.at(now));
    }

    /// Decides when the node dies: now (true), or during a later step. If it must die `soon`, that is
    /// the next one.
    pub(super) fn strike(&mut self, soon: bool, now: Nanos) -> bool {
        let goes_on = self.is_up() && !self.is_busy();
        let fate = self.fate.at(now);
        (self.down, self.is_starting) = (true, false);
        if goes_on && fate.chance(500_000) {
            let replaces = !soon && fate.chance(REPLACES);
            self.doom =
                Some(if replaces { Doom::ReplacesFile { among: SOON } } else { Doom::Next });
        }
        self.doom.is_none()
    }

    /// Whether it was killed, and only does its last step. For a script, that step precedes the kill.
    pub(super) fn is_dying(&self) -> bool {
        self.doom.is_some()
    }

    pub(super) fn write(&mut self, action: Action) {
        self.disk.write(action);
    }

    /// The fault that makes the disk refuse this action, if one does.
    pub(super) fn refuses(&self, action: &Action) -> Option<usize> {
        let (fault, trouble) = self.troubles.disk()?;
        let refuses = match (trouble, action) {
            (DiskTrouble::Full, Action::Write { .. } | Action::Append { .. }) => true,
            (DiskTrouble::Broken, Action::Sync) => self.disk.is_unsynced(),
            _ => false,
        };
        refuses.then_some(fault)
    }

    /// The fault that makes a sync slow, if one does, and how long the sync takes.
    pub(super) fn sync_time(&self) -> Option<(usize, Nanos)> {
        match self.troubles.disk()? {
            (fault, DiskTrouble::Slow { sync }) => self.disk.is_unsynced().then_some((fault, sync)),
            _ => None,
        }
    }

    /// Makes a bit read wrong, if a fault wants that. Returns the fault.
    pub(super) fn flip(&mut self, now: Nanos) -> Option<usize> {
        match self.troubles.disk()? {
            (fault, DiskTrouble::BitFlip) => self.disk.flip(self.fate.at(now)).then_some(fault),
            _ => None,
        }
    }

    pub(super) fn unflip(&mut self) {
        self.disk.unflip();
    }

    pub(super) fn sync(&mut self) {
        self.disk.sync();
    }

    /// Arms a timer. Returns its event and the time of that.
    pub(super) fn arm(&mut self, now: Nanos, timer: Timer, after: Nanos) -> (Nanos, Event) {
        self.arm_until(timer, self.clock.at(now) + after)
    }

    fn arm_until(&mut self, timer: Timer, until: Nanos) -> (Nanos, Event) {
        self.armed += 1;
        self.timers.insert(timer, Armed { generation: self.armed, until });
        let (node, start, generation) = (self.config.id, self.starts, self.armed);
        (self.clock.when(until), Event::Timeout { node, start, timer, generation })
    }

    /// Sets the clock's rate by the present faults. Returns new events for all timers, whose true
    /// times have changed.
    pub(super) fn set_clock(&mut self, now: Nanos, leap: Nanos) -> Vec<(Nanos, Event)> {
        self.clock.run(now, self.troubles.ppm());
        self.clock.leap(now, leap);
        let armed: Vec<(Timer, Nanos)> =
            self.timers.iter().map(|(timer, armed)| (*timer, armed.until)).collect();
        armed.into_iter().map(|(timer, until)| self.arm_until(timer, until)).collect()
    }

    pub(super) fn disarm(&mut self, timer: Timer) {
        self.timers.remove(&timer);
    }

    /// Whether the node still waits for this event of a timer. If so, it is disarmed.
    pub(super) fn rings(&mut self, start: u32, timer: Timer, generation: u64) -> bool {
        let armed = self.timers.get(&timer);
        let waited = self.starts == start && armed.is_some_and(|a| a.generation == generation);
        if waited {
            self.timers.remove(&timer);
        }
        waited
    }

    /// Those of the node, and its armed timers.
    pub(super) fn variables(
        &self,
        now: Nanos,
        target: &dyn Target,
    ) -> Option<Vec<(String, String)>> {
        let mut all = self.node.as_ref()?.variables(self.clock.at(now));
        let timers = Vec::from_iter(self.timers.keys().map(|timer| timer_name(*timer, target)));
        all.push((
            TIMERS.to_owned(),
            if timers.is_empty() { NO_TIMERS.to_owned() } else { timers.join(" ") },
        ));
        Some(all)
    }

    pub(super) fn record(self) -> NodeRecord {
        NodeRecord { starts: self.starts, crashed: self.crashed, stderr: String::new() }
    }
}

pub(super) fn timer_name(Timer(number): Timer, target: &dyn Target) -> String {
    target
        .timers()
        .get(number as usize)
        .map_or_else(|| format!("#{number}"), |name| (*name).to_owned())
}

fn words(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| panic.downcast_ref::<&str>().copied()).unwrap_or("it panicked").to_owned()
}
