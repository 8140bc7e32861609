//! The captured packets and the written files of a finished run, on their way into its facts.

use crate::Arena;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::capture::Capture;
use chaos_plan::facts::written::Written;
use serde::{Deserialize, Serialize};

/// The capture of a finished run. It still has its secrets, and the times of the machine's clock.
#[derive(Default, Serialize, Deserialize)]
pub struct Recording {
    capture: Capture,
    epoch: Nanos,
    secrets: Vec<String>,
    /// A guest has none.
    #[serde(skip)]
    pub(crate) written: Written,
}

impl Recording {
    pub(crate) fn new(arena: &Arena, secrets: Vec<String>, written: Written) -> Recording {
        Recording { capture: arena.take_capture(), epoch: arena.epoch(), secrets, written }
    }

    /// Adds what the kernel of an exact run has captured. It drops the packets that it leaves to the tester.
    pub fn with_offloaded(self, mut capture: Capture) -> Recording {
        capture.merge(self.capture);
        Recording { capture, ..self }
    }

    /// This takes too long for the thread that drives clusters. It hides the `further` secrets too.
    pub fn add_to(mut self, execution: &mut Recorded, further: &[String]) {
        self.secrets.extend_from_slice(further);
        self.capture.add_to(execution, self.epoch, &self.secrets);
        execution.facts.written = self.written.without(&self.secrets);
    }
}
