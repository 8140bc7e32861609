//! The timers of a cluster, and how late they fire.

use chaos_node::Nanos;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::task::Context;
use tokio::time::{Duration, Instant, Sleep, sleep_until};

/// That of Tokio's timers.
const RESOLUTION: Nanos = Nanos::from_millis(1);

/// Times count from the epoch of the arena.
pub(crate) struct Timers<T> {
    /// By time, then in the order in which they were set.
    set: BTreeMap<(Nanos, u64), T>,
    count: u64,
    epoch: Instant,
    sleep: Pin<Box<Sleep>>,
    /// For the timer after the next. Nobody waits for it. Tokio needs two system calls for a timer that is earlier than all
    /// that it knows.
    ahead: Pin<Box<Sleep>>,
}

impl<T> Timers<T> {
    pub(crate) fn new(now: Nanos) -> Timers<T> {
        let epoch = Instant::now() - Duration::from(now);
        let [sleep, ahead] = [epoch; 2].map(|epoch| Box::pin(sleep_until(epoch)));
        Timers { set: BTreeMap::new(), count: 0, epoch, sleep, ahead }
    }

    /// A time in the past is now: the caller waited for the cluster, which says nothing about the tester.
    pub(crate) fn set(&mut self, now: Nanos, at: Nanos, timer: T) {
        self.count += 1;
        self.set.insert((at.max(now), self.count), timer);
    }

    pub(crate) fn cancel(&mut self, is_cancelled: impl Fn(&T) -> bool) {
        self.set.retain(|_, timer| !is_cancelled(timer));
    }

    /// When the next one fires.
    pub(crate) fn first(&self) -> Option<Nanos> {
        self.set.first_key_value().map(|((at, _), _)| *at)
    }

    /// The next one with its time, if it is due. Otherwise the task is woken at that time.
    pub(crate) fn poll_due(&mut self, now: Nanos, context: &mut Context<'_>) -> Option<(Nanos, T)> {
        let at = self.first()?;
        if at > now {
            let later = self.set.range((at + RESOLUTION, 0)..).next().map(|((at, _), _)| *at);
            for (sleep, at) in [(&mut self.sleep, Some(at)), (&mut self.ahead, later)] {
                let deadline = at.map(|at| self.epoch + Duration::from(at));
                if let Some(deadline) = deadline.filter(|it| *it != sleep.deadline()) {
                    sleep.as_mut().reset(deadline);
                }
            }
            if self.sleep.as_mut().poll(context).is_pending() {
                return None;
            }
        }
        self.set.pop_first().map(|(_, timer)| (at, timer))
    }
}
