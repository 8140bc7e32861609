//! The captured packets of a finished run, on their way into its facts.

use super::Arena;
use crate::container::Manifest;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::capture::Capture;
use chaos_text::secret_names::in_variable;
use serde::{Deserialize, Serialize};

/// The capture of a finished run. It still has its secrets, and the times of the machine's clock.
#[derive(Default, Serialize, Deserialize)]
pub struct Recording {
    capture: Capture,
    epoch: Nanos,
    secrets: Vec<String>,
}

impl Recording {
    /// Services also send each other the passwords of their configuration.
    pub(super) fn new(
        arena: &Arena,
        mut secrets: Vec<String>,
        manifest: Option<&Manifest>,
    ) -> Recording {
        for (name, value) in
            manifest.iter().flat_map(|it| it.containers.values()).flat_map(|it| &it.env)
        {
            secrets.extend(in_variable(name, value).into_iter().map(str::to_owned));
        }
        secrets.sort();
        secrets.dedup();
        Recording { capture: arena.take_capture(), epoch: arena.epoch(), secrets }
    }

    /// Adds what the kernel of an exact run has captured. It drops the packets that it leaves to the tester.
    pub fn with_offloaded(self, mut capture: Capture) -> Recording {
        capture.merge(self.capture);
        Recording { capture, ..self }
    }

    /// This takes too long for the thread that drives clusters.
    pub fn add_to(self, execution: &mut Recorded) {
        self.capture.add_to(execution, self.epoch, &self.secrets);
    }
}
