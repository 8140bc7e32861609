//! The moments at which an exact run takes its next input, and the alarm that announces them.

use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Part;
use chaos_plan::plan::script::ScriptStep;
use chaos_run::driver::{Keep, RunStatus};
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use serde::{Deserialize, Serialize};
use std::io;
use std::os::fd::AsFd;
use tokio::net::unix::pipe::Receiver;

/// What a run learns at a checkpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Change {
    /// More of its plan.
    Part(Part),
    /// It continues with the noise of this seed, and with only this much of its plan.
    Branch { seed: u64, keep: Keep },
    /// It ends here.
    End,
}

/// The other side of an exact run.
pub trait Host {
    /// Returns the change at this checkpoint, and the plan's time of the next. The first is at 0.
    fn checkpoint(&mut self, status: RunStatus) -> io::Result<(Change, Nanos)>;

    /// The next steps of its script, or none at the end.
    fn steps(&mut self) -> io::Result<Vec<ScriptStep>>;

    /// For the time after the last checkpoint.
    fn show(&mut self, status: RunStatus);

    /// Takes a part of the history, which the guest then forgets.
    fn store(&mut self, part: &Recorded) -> io::Result<()>;
}

/// A timer of the kernel. One among those of the tester would change when the tester wakes up for the others, so the
/// run would depend on the alarm's time before it has come.
pub struct Alarm {
    timer: TimerFd,
    /// Tokio's only safe way to wait until a descriptor is readable.
    expirations: Receiver,
}

impl Alarm {
    pub fn new() -> io::Result<Alarm> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?;
        let expirations = Receiver::from_owned_fd_unchecked(timer.as_fd().try_clone_to_owned()?)?;
        Ok(Alarm { timer, expirations })
    }

    /// By the machine's monotonic clock. It must not be set again before it has rung.
    pub fn set(&self, at: Nanos) -> io::Result<()> {
        let at = Expiration::OneShot(TimeSpec::from_duration(at.into()));
        Ok(self.timer.set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME)?)
    }

    /// It can be cancelled.
    pub async fn rung(&self) -> io::Result<()> {
        self.expirations.readable().await?;
        // Clears the readiness without a system call. Setting the timer resets its count.
        let _ = self.expirations.try_io(|| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
        Ok(())
    }
}
