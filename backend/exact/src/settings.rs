//! The machine of a plan as `struct chaos_settings` of `backend/kernel/chaos.h`.
//!
//! Linux does not see these bytes. So two runs that differ in one event are equal until that event.

use chaos_plan::plan::{BusyLoop, Machine, Plan};

/// The seconds of CPU time for which a preempted server may compute without a system call.
const SERVER_PATIENCE: u64 = 60;

/// The factor for the CPU time after which the kernel reports another busy loop.
#[derive(Clone, Copy)]
pub(super) enum Detection {
    Off = 0,
    Prompt = 1,
    /// For a plan that knows its loops. It has another only if its program has changed.
    Late = 16,
}

pub(super) struct Settings(pub(super) Vec<u8>);

impl Settings {
    /// `loops` are those found so far.
    pub(super) fn of(plan: &Plan, loops: &[BusyLoop]) -> Settings {
        let machine = Machine::of(plan);
        let patience = match plan.target.is_test() {
            true => plan.load.policy.timeouts.operation.as_millis().div_ceil(1000).max(10),
            false => SERVER_PATIENCE,
        };
        let detection = if machine.loops.is_some() { Detection::Late } else { Detection::Prompt };
        let variations = [
            machine.preemption.is_some().into(),
            machine.preemption.unwrap_or_default(),
            (machine.pauses || !plan.is_preemptive()).into(),
            plan.is_preemptive().into(),
            machine.slow.unwrap_or_default().0,
            machine.stall.unwrap_or_default().0,
            machine.directories.into(),
            machine.reads.into(),
            machine.ports.into(),
            if plan.has_loops() { patience } else { 0 },
        ];
        Settings::new(variations, loops, detection, machine.events.as_deref())
    }

    /// The kernel's defaults, in which only `pauses` is set, with these loops.
    pub(super) fn unvaried(loops: &[BusyLoop], detection: Detection) -> Settings {
        Settings::new([0, 0, 1, 0, 0, 0, 0, 0, 0, 0], loops, detection, None)
    }

    fn new(
        variations: [u64; 10],
        loops: &[BusyLoop],
        detection: Detection,
        events: Option<&[u32]>,
    ) -> Settings {
        let detection = if loops.len() < Machine::MOST_LOOPS { detection } else { Detection::Off };
        let mut words = variations.to_vec();
        words.extend([detection as u64, loops.len() as u64]);
        let fields = |it: &BusyLoop| [it.slice, it.address, it.stack, it.code, it.time.0];
        words.extend(
            (0..Machine::MOST_LOOPS).flat_map(|index| loops.get(index).map_or([0; 5], fields)),
        );
        let mut ids: Vec<u64> = events.into_iter().flatten().map(|id| u64::from(*id)).collect();
        ids.sort_unstable();
        words.extend([events.is_some().into(), ids.len() as u64].into_iter().chain(ids));
        Settings(words.into_iter().flat_map(u64::to_ne_bytes).collect())
    }
}
