//! Measures whether the machine, or the one thread that drives all clusters, has room for more work.

use chaos_backend_sys::waits::{CPUS, busy_time};
use chaos_node::Nanos;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// A sample takes a tenth of a second, because the kernel counts idle time in steps of 10 ms.
const TIMER: Duration = Duration::from_millis(20);
const TIMERS: u32 = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pressure {
    /// Of all CPUs, in percent. It is 0 if the kernel does not report it.
    pub(crate) utilization: u64,
    /// The mean time by which a timer was late. Each step of a client waits about as long.
    pub(crate) delay: Nanos,
}

impl Pressure {
    /// It must be a task beside those of the clusters, so that it waits in the same queue.
    pub(crate) async fn sample() -> Pressure {
        let (began, before) = (Instant::now(), busy_time());
        for _ in 0..TIMERS {
            sleep(TIMER).await;
        }
        let elapsed = began.elapsed();
        let busy = busy_time().zip(before).map_or(0, |(now, before)| now.saturating_sub(before).0);
        Pressure {
            utilization: busy * 100 / (Nanos::from(elapsed).0 * CPUS.unwrap_or(1).max(1) as u64),
            delay: (elapsed / TIMERS).saturating_sub(TIMER).into(),
        }
    }

    /// The moving average after one more sample.
    pub(crate) fn averaged(self, sample: Pressure) -> Pressure {
        Pressure {
            utilization: (self.utilization * 2 + sample.utilization) / 3,
            delay: (self.delay * 2 + sample.delay) / 3,
        }
    }
}
