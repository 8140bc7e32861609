//! Whether a worker keeps sending, as it does when it polls a queue. It has no port at which it could be asked, and
//! its process may outlive the thread that does the work.

use chaos_node::Nanos;

/// Anything shorter may be a single exchange, such as the opening or closing of a connection.
const SUSTAINED: Nanos = Nanos::from_millis(1500);
/// A worker that only sends a heartbeat now and then does not poll.
const LONGEST_PAUSE: Nanos = Nanos::from_secs(5);

/// The traffic of a node since some time.
#[derive(Debug, Default)]
pub(super) struct Activity {
    segments: Option<u64>,
    /// When that number first and last grew.
    span: Option<(Nanos, Nanos)>,
}

impl Activity {
    pub(super) fn sample(&mut self, segments: u64, now: Nanos) {
        if self.segments.replace(segments).is_some_and(|before| segments > before) {
            let is_sustained = self.is_sustained();
            self.span.take_if(|(_, last)| !is_sustained && now > *last + LONGEST_PAUSE);
            self.span.get_or_insert((now, now)).1 = now;
        }
    }

    pub(super) fn is_sustained(&self) -> bool {
        self.span.is_some_and(|(first, last)| last >= first + SUSTAINED)
    }
}
