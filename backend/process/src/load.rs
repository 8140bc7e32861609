//! How much of this machine other programs use.

use crate::cpu_time;
use std::fs;
use std::hint::spin_loop;
use std::time::{Duration, Instant};

/// Covers several time slices of the scheduler.
const PROBE: Duration = Duration::from_millis(50);
/// Interrupts and the hypervisor take a part even on an idle machine.
const IDLE: u64 = 75;

/// The load of a machine on which runnable threads wait for a CPU.
#[derive(Clone, Debug)]
pub struct Load {
    /// The percentage of a CPU that a busy thread gets.
    pub share: u64,
    pub(crate) average: Option<String>,
}

impl Load {
    /// None if a CPU is free. It measures by spinning, since the load average lags by a minute, and in a container
    /// describes the host. There must be no other thread.
    pub fn measure() -> Option<Load> {
        // A single burst of another program must not count.
        let share = (0..2)
            .map(|_| share())
            .try_fold(0, |best: u64, share| (share < IDLE).then(|| best.max(share)))?;
        let averages = fs::read_to_string("/proc/loadavg").unwrap_or_default();
        Some(Load { share, average: averages.split_whitespace().next().map(str::to_owned) })
    }

    /// A warning for a campaign that starts with fewer clusters than usual.
    pub(crate) fn warning(&self, clusters: usize, usual: usize) -> String {
        let average = self.average.as_ref().map_or_default(|it| format!("load average {it}, "));
        format!(
            "the machine is busy ({average}a thread gets {} % of a CPU): starting with {clusters} clusters \
             at once instead of {usual}",
            self.share
        )
    }
}

fn share() -> u64 {
    let (began, before) = (Instant::now(), cpu_time());
    while began.elapsed() < PROBE {
        spin_loop();
    }
    let used = Duration::from(cpu_time().saturating_sub(before));
    (used.as_micros() * 100 / began.elapsed().as_micros()) as u64
}
