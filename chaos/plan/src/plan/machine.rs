//! The virtual machine of a deterministic run (`--exact`): its CPUs, its clock, and the events that its kernel injects.
//!
//! The kernel samples events, such as preemptions, from the seed. A shrunk plan lists the ids of those that it needs.

use super::{Boot, Date, Plan};
use chaos_node::{Nanos, Rng};
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// The CPUs that programs see if their threads are preempted.
const CPUS: u8 = 4;
const SLOW_MICROS: [u64; 3] = [1000, 250, 60];
const STALL_MILLIS: [u64; 4] = [30, 250, 120, 450];

/// A source of nondeterminism that a simulated machine can vary, such as CPU speed or thread preemption.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Dimension {
    Slow,
    Stalls,
    Clock,
    Directories,
    Reads,
    Ports,
    Preemption,
}

impl Dimension {
    /// All dimensions, in the order in which shrinking removes them. Preemption is last because it explains a failure best.
    pub const ALL: [Dimension; 7] = {
        use Dimension::{Clock, Directories, Ports, Preemption, Reads, Slow, Stalls};
        [Slow, Stalls, Clock, Directories, Reads, Ports, Preemption]
    };
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machine {
    pub cpus: u8,
    /// The date and time at which the test command starts, or the cluster boots.
    pub start: Date,
    /// The start date that applies if the clock is not varied. Shrinking moves `start` towards this date.
    pub ordinary_start: Date,
    /// The number of the strategy by which threads are preempted between instructions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preemption: Option<u64>,
    /// The time that each system call and page fault takes, if the machine simulates a slow CPU.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow: Option<Nanos>,
    /// How long a thread stops in a rare, long stall. None if there are no such stalls.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stall: Option<Nanos>,
    /// Whether threads often stall briefly. Threads always do so if the plan is not [preemptive](Plan::is_preemptive).
    #[serde(default, skip_serializing_if = "Not::not")]
    pub pauses: bool,
    /// Whether directory entries are listed in a randomized order.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub directories: bool,
    /// Whether TCP data arrives in fragments, so that reads are short.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub reads: bool,
    /// Whether the kernel reuses a port that was just released.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub ports: bool,
    /// If set, the kernel injects only the sampled events (such as preemptions) with these ids. Shrinking reduces this list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<u32>>,
    /// The busy loops that an execution found. None before the first execution or, without preemption, the first loop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loops: Option<Vec<BusyLoop>>,
    /// Whether shrinking has shown that the failure needs each remaining variation, though perhaps not each event.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub narrowed: bool,
    /// Whether shrinking has shown that the failure needs every remaining dimension and event.
    #[serde(default, skip_serializing_if = "Not::not")]
    pub minimal: bool,
    /// The rules that select the Python files whose line coverage is recorded. Recording changes the thread schedule.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub python_coverage: Vec<String>,
}

/// A loop without system calls, during which virtual time must advance: see `backend/kernel/loops.c`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BusyLoop {
    /// How often threads had returned from the kernel to user space when the loop began.
    pub slice: u64,
    pub address: u64,
    /// The lower bits of the looping thread's stack pointer.
    pub stack: u64,
    /// The machine code at `address`.
    pub code: u64,
    /// How much virtual time may pass in the loop. 0 if the loop turned out to be a computation, which ends by itself.
    pub time: Nanos,
    /// The seed of the cluster's boot, if the loop began during that boot. None if the loop began later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub boot: Option<u64>,
}

impl Machine {
    /// This limit and the next two match those in `backend/kernel/chaos.h` and `cpus.c`.
    pub const MOST_EVENTS: usize = 65_536;
    pub const MOST_LOOPS: usize = 32;
    pub const MOST_CPUS: u8 = 64;

    pub fn ordinary(plan: &Plan, start: Date) -> Machine {
        Machine {
            cpus: if plan.is_preemptive() { CPUS } else { 1 },
            start,
            ordinary_start: start,
            preemption: None,
            slow: None,
            stall: None,
            pauses: false,
            directories: false,
            reads: false,
            ports: false,
            events: None,
            loops: None,
            narrowed: false,
            minimal: false,
            python_coverage: Vec::new(),
        }
    }

    /// The plan's machine. A plan that specifies none gets one CPU, brief pauses and a fixed date.
    pub fn of(plan: &Plan) -> Machine {
        let unnamed =
            || Machine { cpus: 1, pauses: true, ..Machine::ordinary(plan, Date::UNNAMED) };
        plan.exact.machine.as_deref().cloned().unwrap_or_else(unnamed)
    }

    /// Samples a machine from the seed. Each variation recurs at its own period, so a few consecutive seeds cover all.
    pub fn varied(plan: &Plan, ordinary_start: Date) -> Machine {
        let (seed, is_test) = (plan.id.seed, plan.target.is_test());
        let mut rng = Rng::stream(seed, "machine");
        // Delay threads only in preemptive plans: checks allow for the faults `slow` and `pause`, but no other delay.
        let is_delayed = plan.is_preemptive();
        let every = |period: u64, sizes: &[u64]| {
            (is_delayed && seed.is_multiple_of(period))
                .then(|| sizes[(seed / period) as usize % sizes.len()])
        };
        Machine {
            start: ordinary_start.sample(if is_test { seed } else { Boot::of(plan).seed }, is_test),
            preemption: is_delayed.then_some(seed),
            slow: every(7, &SLOW_MICROS).map(|micros| Nanos(1000 * micros)),
            stall: every(3, &STALL_MILLIS).map(Nanos::from_millis),
            pauses: is_delayed && seed.is_multiple_of(5),
            directories: rng.below(4) > 0,
            reads: rng.below(2) > 0,
            ports: rng.below(4) == 0,
            ..Machine::ordinary(plan, ordinary_start)
        }
    }

    #[must_use]
    pub fn without(&self, dimensions: &[Dimension]) -> Machine {
        let mut machine = self.clone();
        for dimension in dimensions {
            match dimension {
                Dimension::Slow => machine.slow = None,
                Dimension::Stalls => (machine.stall, machine.pauses) = (None, false),
                Dimension::Clock => machine.start = machine.ordinary_start,
                Dimension::Directories => machine.directories = false,
                Dimension::Reads => machine.reads = false,
                Dimension::Ports => machine.ports = false,
                Dimension::Preemption => machine.preemption = None,
            }
        }
        machine
    }

    pub fn varies(&self, dimension: Dimension) -> bool {
        self.without(&[dimension]) != *self
    }

    pub fn is_ordinary(&self) -> bool {
        self.without(&Dimension::ALL) == *self
    }

    /// # Errors
    /// If an edited plan exceeds a limit of the kernel.
    pub fn check(&self) -> Result<(), String> {
        let millis = |time: Option<Nanos>| time.map_or(0, |it| it.as_millis() as usize);
        let limits = [
            ("cpus", self.cpus.into(), 1, Machine::MOST_CPUS.into()),
            ("events", self.events.as_ref().map_or(0, Vec::len), 0, Machine::MOST_EVENTS),
            ("loops", self.loops.as_ref().map_or(0, Vec::len), 0, Machine::MOST_LOOPS),
            ("ms for `slow` and `stall`", millis(self.slow.max(self.stall)), 0, 500),
        ];
        match limits.into_iter().find(|(_, found, least, most)| !(least..=most).contains(&found)) {
            Some((what, found, least, most)) => {
                Err(format!("machine: expected {least} to {most} {what}, found {found}"))
            }
            None => Ok(()),
        }
    }
}

impl Plan {
    /// Whether a deterministic run of this plan has several CPUs, and may preempt and delay threads.
    pub fn is_preemptive(&self) -> bool {
        self.exact.preemption || self.target.is_test()
    }

    /// Whether a deterministic run of this plan takes any long computation for a busy loop, without further evidence.
    pub fn has_loops(&self) -> bool {
        self.exact.machine.is_some() && self.is_preemptive()
    }

    /// Stores in the plan the busy loops that an execution has found, so that a replay does not depend on the host's speed.
    #[must_use]
    pub fn with_loops(self, loops: Vec<BusyLoop>) -> Plan {
        let is_stored = self.has_loops() || (self.exact.machine.is_some() && !loops.is_empty());
        let machine = Machine { loops: Some(loops), ..Machine::of(&self) };
        if is_stored { self.on(machine) } else { self }
    }

    #[must_use]
    pub fn on(self, machine: Machine) -> Plan {
        self.edited(|new| new.exact.machine = Some(Box::new(machine)))
    }
}

#[cfg(test)]
mod tests {
    use super::{Date, Dimension, Machine};
    use crate::testing::plan;

    fn varied(seed: u64, preemption: bool) -> Machine {
        Machine::varied(
            &plan().with_seed(seed).edited(|new| new.exact.preemption = preemption),
            Date::UNNAMED,
        )
    }

    #[test]
    fn only_a_preemptive_plan_is_delayed_and_each_dimension_can_be_removed_alone() {
        for dimension in Dimension::ALL {
            let with = |preemption| {
                (2..=20).map(|seed| varied(seed, preemption)).find(|it| it.varies(dimension))
            };
            let delays =
                matches!(dimension, Dimension::Slow | Dimension::Stalls | Dimension::Preemption);
            assert_eq!(with(false).is_none(), delays, "{dimension:?}");
            let whole = with(true).unwrap();
            let less = whole.without(&[dimension]);
            assert!(
                Dimension::ALL
                    .iter()
                    .all(|it| less.varies(*it) == (whole.varies(*it) && *it != dimension))
            );
        }
    }

    #[test]
    fn a_machine_changes_neither_the_fingerprint_nor_what_the_guest_reads() {
        let other = plan().on(varied(3, true));
        assert_eq!(
            (other.fingerprint(), other.split().0),
            (plan().fingerprint(), plan().split().0)
        );
    }

    #[test]
    fn limits_are_checked() {
        assert_eq!(varied(21, true).check(), Ok(()));
        let error = Machine { cpus: 0, ..varied(1, true) }.check().unwrap_err();
        assert_eq!(error, "machine: expected 1 to 64 cpus, found 0");
    }
}
