//! The busy loops of boots and runs: see `backend/kernel/loops.c`.
//!
//! A machine exits when it finds one, and starts again with a longer list. A boot has a list of its own, which all its
//! runs share. A plan stores both.

use super::machine::Stop;
use super::{events, symbols::Symbols};
use chaos_node::Nanos;
use chaos_os::sync::lock;
use chaos_plan::plan::{BusyLoop, Machine};
use chaos_text::text::one_line;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, Once};

/// The order of a boot, and the loops with which it starts.
type Attempt = (Vec<u8>, Vec<BusyLoop>);

/// The loop at which each attempt to boot has stopped.
#[derive(Debug, Default)]
pub(super) struct BootLoops(Mutex<BTreeMap<Attempt, BusyLoop>>);

impl BootLoops {
    /// Calls `boot`, unless it is known to stop at a loop.
    pub(super) fn attempt<T>(
        &self,
        order: &[u8],
        loops: &[BusyLoop],
        boot: impl FnOnce() -> Result<T, Stop>,
    ) -> Result<T, Stop> {
        let attempt = (order.to_vec(), loops.to_vec());
        if let Some(found) = lock(&self.0).get(&attempt) {
            return Err(Stop::Loop(*found));
        }
        match boot() {
            Err(Stop::Loop(found)) => {
                Err(Stop::Loop(*lock(&self.0).entry(attempt).or_insert(found)))
            }
            result => result,
        }
    }
}

/// A computation replaces the loops that were found while it was taken for one.
pub(super) fn add(loops: &mut Vec<BusyLoop>, found: BusyLoop) {
    loops.retain(|known| found.time > Nanos::ZERO || known.slice < found.slice);
    loops.push(found);
}

/// The loops of a boot, and then those of a plan that began after its boot.
pub(super) fn join(of_boot: &[BusyLoop], of_plan: &[BusyLoop]) -> Vec<BusyLoop> {
    let later = of_plan.iter().filter(|known| known.boot.is_none());
    of_boot.iter().chain(later).take(Machine::MOST_LOOPS).copied().collect()
}

/// Stops if the last loops have used up their time, and then ended by themselves. The first `settled` stay loops.
pub(super) fn reject_computations(
    loops: &[BusyLoop],
    settled: usize,
    expired: &BTreeSet<usize>,
) -> Result<(), Stop> {
    match (settled..loops.len()).rev().take_while(|index| expired.contains(index)).last() {
        Some(first) => Err(Stop::Loop(BusyLoop { time: Nanos::ZERO, ..loops[first] })),
        None => Ok(()),
    }
}

/// Names the first thread whose loop costs seconds to find, because the user can remove that cost.
pub(super) fn announce(log: &[u8]) {
    static ANNOUNCED: Once = Once::new();
    let (log, _) = events::read(log, Some(&Symbols::default()));
    if let Some(event) = log.events.first() {
        let place = event.frame().map_or_default(|frame| format!(" at {frame}"));
        let text = format!(
            "note: thread {} of `{}` spins{place}, which makes runs slow: let that loop sleep",
            event.thread, event.program
        );
        ANNOUNCED.call_once(|| chaos_os::output::print_error(&one_line(&text)));
    }
}
#[cfg(test)]
mod tests {
    use super::{BootLoops, BusyLoop, Nanos, Stop};

    #[test]
    fn a_boot_finds_each_loop_once() {
        let found =
            BusyLoop { slice: 1, address: 2, stack: 3, code: 4, time: Nanos(5), boot: None };
        let boots = BootLoops::default();
        assert!(boots.attempt::<()>(b"a", &[], || Err(Stop::Loop(found))).is_err());
        let again = boots.attempt(b"a", &[], || Ok(()));
        assert!(matches!(again, Err(Stop::Loop(known)) if known == found));
        assert!(boots.attempt(b"a", &[found], || Ok(())).is_ok());
        assert!(boots.attempt(b"b", &[], || Ok(())).is_ok());
    }
}
