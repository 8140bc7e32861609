//! Graceful shutdown, as in a deployment: SIGTERM, a grace period, then SIGKILL. The node starts again once it has
//! exited and the fault's time is over.
//!
//! It **may** let a node serve for the whole grace period, and another fault may kill it meanwhile. Any exit code is
//! accepted, but a fatal signal or a logged panic is a crash. It **never** loses written data, or signals a process twice.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Outage, Strikes};
use chaos_node::Nanos;
use chaos_notation::Diagnostic;
use chaos_notation::units::Time;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

pub const KIND: Kind = Kind {
    name: "terminate",
    about: "nodes get SIGTERM, and SIGKILL after a grace period; then they start again",
    by_default: false,
    outage: Some(Outage::Killed),
};

const VICTIMS: [NodeSpec; 4] = [NodeSpec::One, NodeSpec::Minority, NodeSpec::All, NodeSpec::Leader];

keys! {
    /// Shuts nodes down gracefully, and starts them again. The fault lasts at least until they have exited.
    pub struct TerminateFile, lasts 300 ms {
        /// The affected nodes: `[one, minority, all, leader]` by default.
        victims: Option<Victims>,
        /// Whether nodes restart in turn, one at a time: false by default.
        rolling: Option<bool>,
        /// The signal: by default the container's `stop_signal`, or else `SIGTERM`.
        signal: Option<Signal>,
        /// The time until SIGKILL: by default the container's `stop_grace_period`, or else 10s.
        grace: Option<Time>,
    }
}

impl Keys for TerminateFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let stop = Stop { signal: self.signal, grace: self.grace.map(|time| time.0) };
        match (self.rolling, self.victims) {
            (Some(true), Some(victims)) => {
                let message = "a rolling restart takes each node in turn: remove `victims`";
                Err(reader.mistake(victims.place, message.to_owned()))
            }
            (Some(true), None) => Ok(Draw::new(move |_| Terminate { victims: None, stop })),
            (_, victims) => {
                let victims = reader.victims(victims, &VICTIMS)?;
                Ok(Draw::new(move |rng| Terminate { victims: Some(one_of(&victims, rng)), stop }))
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Terminate {
    /// None for the next node of a rolling restart.
    pub victims: Option<NodeSpec>,
    pub stop: Stop,
}

/// How a node is asked to exit. What is missing comes from its container.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stop {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signal: Option<Signal>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace: Option<Nanos>,
}

/// A signal that asks a program to exit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Signal {
    #[serde(rename = "SIGTERM")]
    Term,
    #[serde(rename = "SIGINT")]
    Int,
    #[serde(rename = "SIGQUIT")]
    Quit,
}

impl Strikes for Terminate {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.if_supported(Trouble::Terminate, KIND.name, |strike| {
            let victims = match self.victims {
                Some(victims) => strike.choose(victims),
                None => strike.next_to_restart(),
            };
            strike.terminate(&victims, self.stop)
        })
    }

    fn keys(&self) -> Option<Vec<String>> {
        let mut keys = Vec::from_iter(self.victims.is_none().then(|| "rolling: true".to_owned()));
        keys.extend(
            self.stop.signal.map(|signal| format!("signal: {}", serde_json::json!(signal))),
        );
        keys.extend(self.stop.grace.map(|grace| format!("grace: {grace}")));
        Some(keys)
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Terminate)
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        self.victims.as_mut()
    }
}
