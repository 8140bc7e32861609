//! Detects whether a worker keeps sending packets, as it does when it polls a queue. That is its only sign of life: a
//! worker has no port to query, and its process may outlive the thread that does the work.

use chaos_node::Nanos;

/// How long traffic must last to count as polling. Shorter traffic may be a single exchange, such as a handshake.
const SUSTAINED: Nanos = Nanos::from_millis(1500);
/// Packets that are further apart than this are occasional heartbeats, and do not count as polling.
const LONGEST_PAUSE: Nanos = Nanos::from_secs(5);

/// The TCP segments that a node has sent during a period of observation.
#[derive(Debug, Default)]
pub(super) struct Activity {
    segments: Option<u64>,
    /// When the count of sent segments first and last grew.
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
