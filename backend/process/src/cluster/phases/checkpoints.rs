//! Checkpoints: the times at which a deterministic run receives the next part of its plan from outside its guest.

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

/// What the host sends to a run at a checkpoint.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Change {
    /// The next part of the plan.
    Part(Part),
    /// The run continues with the scheduling and network noise of `seed`, and with only the part of its plan that `keep`
    /// names.
    Branch { seed: u64, keep: Keep },
    /// The run ends at this checkpoint.
    End,
}

/// The chaos process outside the User-Mode Linux (the guest), as the deterministic run inside sees it.
pub trait Host {
    /// Returns the change at this checkpoint, and the time of the next checkpoint in the plan. The first checkpoint is at
    /// time 0.
    fn checkpoint(&mut self, status: RunStatus) -> io::Result<(Change, Nanos)>;

    /// The next steps of the run's script. The list is empty when the script is over.
    fn steps(&mut self) -> io::Result<Vec<ScriptStep>>;

    /// Reports the run's status after the last checkpoint. Until then, each checkpoint reports it.
    fn show(&mut self, status: RunStatus);

    /// Sends a part of the history to the host, so that the guest can free its memory.
    fn store(&mut self, part: &Recorded) -> io::Result<()>;
}

/// A timer based on a timerfd. A Tokio timer would shift the wake-ups of chaos for its other timers, so a run would
/// depend on the alarm's time even before that time has come.
pub struct Alarm {
    timer: TimerFd,
    /// The timer's descriptor as a pipe, which is Tokio's only way to await a descriptor without `unsafe` code.
    expirations: Receiver,
}

impl Alarm {
    pub fn new() -> io::Result<Alarm> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let timer = TimerFd::new(ClockId::CLOCK_MONOTONIC, flags)?;
        let expirations = Receiver::from_owned_fd_unchecked(timer.as_fd().try_clone_to_owned()?)?;
        Ok(Alarm { timer, expirations })
    }

    /// Sets the alarm to a time of the monotonic clock. It must not be set again before it has rung.
    pub fn set(&self, at: Nanos) -> io::Result<()> {
        let at = Expiration::OneShot(TimeSpec::from_duration(at.into()));
        Ok(self.timer.set(at, TimerSetTimeFlags::TFD_TIMER_ABSTIME)?)
    }

    /// Waits until the alarm has rung. The future is cancel-safe.
    pub async fn rung(&self) -> io::Result<()> {
        self.expirations.readable().await?;
        // Clears the readiness without a system call. Setting the timer resets its count.
        let _ = self.expirations.try_io(|| Err::<(), _>(io::ErrorKind::WouldBlock.into()));
        Ok(())
    }
}
