//! What can work at a node, and whether it did.

use chaos_node::NodeId;
use serde::{Deserialize, Serialize};

/// The loss of an earlier one explains that of later ones.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    /// The node responds to a read, if only with an error.
    Responds,
    /// The operation of this name succeeds, perhaps after redirects.
    Succeeds(String),
    /// It succeeds several times in a row.
    Reliable(String),
    /// Its reads return new writes.
    ShowsWrites,
    /// This number of concurrent reads all succeed.
    Concurrent(u8),
    /// The container runs without a restart loop, or is a finished job.
    Runs,
    Port(u16),
    /// The node listens on any TCP port.
    Listens,
    /// There is a sample for each process of this program.
    Process(String),
    /// A worker keeps sending.
    Traffic,
    /// A worker has a TCP connection to the service of this name.
    Connection(String),
    HealthCheck,
    /// The live nodes agree on one leader.
    Election,
    Test(String),
    /// The command of the suite as a whole.
    Suite,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    pub probe: Probe,
    pub node: NodeId,
    pub outcome: Outcome,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Works,
    Fails(String),
    /// The node responded that it does not accept the request, with this status if it speaks HTTP.
    Refused {
        reason: String,
        status: Option<u16>,
    },
    Skipped,
}

impl Sample {
    pub fn new(probe: Probe, node: NodeId, result: Result<(), String>) -> Sample {
        Sample { probe, node, outcome: result.map_or_else(Outcome::Fails, |()| Outcome::Works) }
    }

    pub fn works(&self) -> bool {
        self.outcome == Outcome::Works
    }

    /// Why it does not work. It may be empty.
    pub fn reason(&self) -> &str {
        match &self.outcome {
            Outcome::Works => "",
            Outcome::Fails(reason) | Outcome::Refused { reason, .. } => reason,
            Outcome::Skipped => "it skips itself",
        }
    }

    /// The name of its test.
    pub fn test(&self) -> Option<&str> {
        if let Probe::Test(name) = &self.probe { Some(name) } else { None }
    }
}
