//! Enforces a container's limits of memory and CPU time by watching its processes, which needs no cgroup and no root.
//!
//! Only anonymous and shared memory counts, each page once. A cgroup is charged at least that, and cannot reclaim it
//! without swap. So chaos kills no container that Docker would spare on a host without swap, but it
//! misses a peak between two samples.

use crate::cluster::context::{Context, News};
use crate::cluster::nodes::{Hold, Node};
use crate::container::Limits;
use crate::container::cgroup::Used;
use crate::family::family;
use crate::stat::{cpu_with_children, proportional_memory, resident_memory};
use chaos_logs::stored::{OWN_LINE, out_of_memory};
use chaos_node::Nanos;
use chaos_property::Crash;

const MEMORY_INTERVAL: Nanos = Nanos::from_millis(200);
/// The sampling interval without a memory limit, when samples only update the container's emulated cgroup files.
const UNLIMITED_INTERVAL: Nanos = Nanos::from_secs(5);
/// A container can save up unused CPU quota for this long, which is one period of the kernel's scheduler.
const CPU_PERIOD: Nanos = Nanos::from_millis(100);
/// Caps one throttling pause. Threads may use seconds of CPU between samples, which a cgroup would have spread out.
const LONGEST_WAIT: Nanos = Nanos::from_secs(1);

/// The memory and CPU time that a container has used since it last started.
#[derive(Debug, Default)]
pub(super) struct Usage {
    next_sample: Nanos,
    /// Whether the last sample exceeded the memory limit. A kill takes two, since `vfork` briefly doubles the count.
    was_above: bool,
    /// The CPU time at the last sample.
    cpu: Nanos,
    /// The time at which the CPU quota will have paid for the CPU time used so far. The container waits until then.
    allowed_at: Nanos,
    /// The usage that the container's emulated cgroup files show.
    shown: Used,
}

enum Memory {
    NotSampled,
    Within(u64),
    Exceeded(u64),
}

/// A container has exceeded its memory limit. Both fields are in bytes.
pub struct OutOfMemory {
    used: u64,
    limit: u64,
}

impl OutOfMemory {
    /// Records the crash of the node, which has been killed.
    pub fn record(self, context: &mut Context, node: &mut Node) {
        let (OutOfMemory { used, limit }, now) = (self, context.now());
        let line = format!(
            "{OWN_LINE}it used {} MiB of memory, and its limit is {} MiB\n",
            used.div_ceil(1 << 20),
            limit >> 20
        );
        node.log(line.as_bytes(), now);
        let crash = Crash { time: now, status: out_of_memory(), last_words: node.last_words() };
        node.record_crash(crash);
        context.events.announce(News::Down { node: node.id, crashed: true });
    }
}

impl Usage {
    /// Throttles a container, and samples its memory.
    pub(super) fn enforce(&mut self, context: &Context, node: &mut Node) -> Option<OutOfMemory> {
        let limits = node.service.as_ref()?.lifecycle.limits;
        if !context.launcher.is_container(node.id) {
            return None;
        }
        let (now, site, leader) = (context.now(), &context.site, *node.leaders().first()?);
        // Skip the top process, which belongs to chaos and not to the container.
        let processes = || family(leader).split_off(1);
        // A deterministic run needs no throttling, because computing takes no virtual time.
        if !site.world.is_deterministic() && self.is_throttled(limits, now, processes) {
            node.hold(Hold::Throttled);
        } else {
            node.release(Hold::Throttled);
        }
        match self.memory(limits, now, processes) {
            Memory::NotSampled => {}
            Memory::Within(used) => {
                // The CPU time of an unreaped orphan drops out of the sum, but the cgroup's counter must not decrease.
                let cpu =
                    self.shown.cpu.max(processes().into_iter().filter_map(cpu_with_children).sum());
                let used = Used { memory: used, cpu };
                if used != self.shown && context.launcher.show_usage(site, node.id, used).is_ok() {
                    self.shown = used;
                }
            }
            Memory::Exceeded(used) => {
                return Some(OutOfMemory { used, limit: limits.memory.unwrap_or_default() });
            }
        }
        None
    }

    fn memory(
        &mut self,
        limits: Limits,
        now: Nanos,
        processes: impl FnOnce() -> Vec<i32>,
    ) -> Memory {
        if now < self.next_sample {
            return Memory::NotSampled;
        }
        let limit = limits.memory.unwrap_or(u64::MAX);
        let processes = processes();
        let sum =
            |of: fn(i32) -> Option<u64>| processes.iter().filter_map(|pid| of(*pid)).sum::<u64>();
        // Sum the resident sizes first. The exact, proportional sizes are costly, since they walk the page tables.
        let used = Some(sum(resident_memory))
            .filter(|it| *it <= limit)
            .unwrap_or_else(|| sum(proportional_memory));
        if std::mem::replace(&mut self.was_above, used > limit) && used > limit {
            return Memory::Exceeded(used);
        } else if used <= limit {
            let is_urgent = limits.memory.is_some() || self.shown == Used::default();
            self.next_sample = now + if is_urgent { MEMORY_INTERVAL } else { UNLIMITED_INTERVAL };
        }
        Memory::Within(used.min(limit))
    }

    /// Whether the container must be suspended, because it has used more than its quota of CPU time.
    fn is_throttled(
        &mut self,
        limits: Limits,
        now: Nanos,
        processes: impl FnOnce() -> Vec<i32>,
    ) -> bool {
        let Some(millicpus) = limits.millicpus else { return false };
        self.charge(processes().into_iter().filter_map(cpu_with_children).sum(), millicpus, now)
    }

    fn charge(&mut self, cpu: Nanos, millicpus: u64, now: Nanos) -> bool {
        let used = cpu.saturating_sub(std::mem::replace(&mut self.cpu, cpu));
        self.allowed_at =
            self.allowed_at.max(now.saturating_sub(CPU_PERIOD)) + used * 1000 / millicpus;
        self.allowed_at = self.allowed_at.min(now + LONGEST_WAIT);
        self.allowed_at > now
    }
}

#[cfg(test)]
mod tests {
    use super::{Nanos, Usage};

    #[test]
    fn a_burst_stops_it_for_a_second_at_most() {
        let (mut usage, at) = (Usage::default(), Nanos::from_secs);
        assert!(usage.charge(at(3), 500, at(10)) && !usage.charge(at(3), 500, at(11)));
    }

    #[test]
    fn a_busy_container_gets_its_share_of_the_time() {
        for (millicpus, expected) in [(250, 25..=27), (500, 50..=52), (2000, 100..=100)] {
            let (mut usage, mut ticks, tick) = (Usage::default(), 0, Nanos::from_millis(50));
            for now in 0..100 {
                ticks += u64::from(!usage.charge(tick * ticks, millicpus, tick * (now + 100)));
            }
            assert!(expected.contains(&ticks), "{millicpus}: {ticks}");
        }
    }
}
