//! The node's standard output, which carries its observations to the tester.
//!
//! Each observation is one line of JSON behind a prefix that no other output begins with:
//!
//! ```text
//! @chaos {"time":81234567890,"clock":1000000,"observation":{"role":{"role":"leader","term":3}}}
//! ```
//!
//! Three more lines have a meaning: [`READY`], [`REACHED`] and [`SENT`].

use super::HostError;
use chaos_network::Sent;
use chaos_node::{Nanos, Observation};
use nix::errno::Errno;
use serde::{Deserialize, Serialize};
use std::io;

/// The prefix of an observation's line.
pub const PREFIX: &str = "@chaos ";

/// The line that says that [`chaos_node::Node::start`] has returned and the node serves clients.
pub const READY: &str = "@chaos-ready";

/// The prefix of a line with the name of a [mark](chaos_node::Mark). A node prints it when it reaches the
/// mark for the first time since it started.
pub const REACHED: &str = "@chaos-reached ";

/// The prefix of a line with the number of messages that the node has sent to its peers since it
/// started, as [`chaos_network::Sent`]. A node prints it after every turn in which it sent
/// something, if its configuration asks for that, which scripts that count messages do.
pub const SENT: &str = "@chaos-sent ";

/// An observation with the times at which it was made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Observed {
    /// True time, which the tester reads too.
    pub time: Nanos,
    /// The node's own clock.
    pub clock: Nanos,
    pub observation: Observation,
}

impl Observed {
    /// Reads a line of a node's output, without its end. `None` if it is no observation.
    ///
    /// # Errors
    /// If it has the prefix and cannot be read.
    pub fn from_line(line: &str) -> Option<Result<Observed, serde_json::Error>> {
        line.strip_prefix(PREFIX).map(serde_json::from_str)
    }

    fn write_line(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(PREFIX.as_bytes());
        write_json(out, self);
    }
}

/// Lines that are not written yet.
///
/// Writing blocks while the reader is behind: a tester that loses observations would judge by half
/// of the evidence.
#[derive(Debug, Default)]
pub(super) struct Output {
    lines: Vec<u8>,
    /// The reader is gone.
    closed: bool,
}

impl Output {
    pub(super) fn observe(&mut self, observed: &Observed) {
        observed.write_line(&mut self.lines);
    }

    pub(super) fn ready(&mut self) {
        self.lines.extend_from_slice(READY.as_bytes());
        self.lines.push(b'\n');
    }

    pub(super) fn reached(&mut self, mark: &str) {
        self.lines.extend_from_slice(REACHED.as_bytes());
        self.lines.extend_from_slice(mark.as_bytes());
        self.lines.push(b'\n');
    }

    pub(super) fn sent(&mut self, sent: Sent) {
        self.lines.extend_from_slice(SENT.as_bytes());
        write_json(&mut self.lines, &sent);
    }

    pub(super) fn is_closed(&self) -> bool {
        self.closed
    }

    /// Writes all lines.
    pub(super) fn flush(&mut self) -> Result<(), HostError> {
        let mut rest = self.lines.as_slice();
        while !rest.is_empty() && !self.closed {
            match nix::unistd::write(io::stdout(), rest) {
                Ok(written) => rest = &rest[written..],
                Err(Errno::EINTR) => {}
                Err(Errno::EPIPE) => self.closed = true,
                Err(error) => {
                    let source = io::Error::from(error);
                    return Err(HostError::System { verb: "write to standard output", source });
                }
            }
        }
        self.lines.clear();
        Ok(())
    }
}

pub(super) fn write_json(out: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(&mut *out, value).expect("plain data can always be written to memory");
    out.push(b'\n');
}

#[cfg(test)]
mod tests {
    use super::Observed;
    use chaos_node::{Nanos, Observation};

    #[test]
    fn a_line_reads_as_it_was_written() {
        let text = "two\nlines and \u{2028}".to_owned();
        let observation = Observation::Note { topic: "vote".to_owned(), text };
        let observed = Observed { time: Nanos(7), clock: Nanos(3), observation };
        let mut line = Vec::new();
        observed.write_line(&mut line);
        let line = String::from_utf8(line).unwrap();
        assert_eq!(line.matches('\n').count(), 1);
        assert_eq!(Observed::from_line(line.trim_end()).unwrap().unwrap(), observed);
    }

    #[test]
    fn other_output_is_no_observation() {
        assert!(Observed::from_line("hello").is_none());
        assert!(Observed::from_line("@chaos-ready").is_none());
        assert!(Observed::from_line("@chaos {").unwrap().is_err());
    }
}
