//! VMware FT: a machine that survives the host that it runs on.
//!
//! After Daniel Scales, Mike Nelson and Ganesh Venkitachalam, *The Design of a Practical System for
//! Fault-Tolerant Virtual Machines* (2010). A *primary* runs the machine, and a *backup* on another host repeats
//! all that it does:
//!
//! 1. **Deterministic replay** (§2.1): the machine only does what follows from its state, except when it reads from
//!    a device. The primary writes these numbers to a log and sends them to the backup, which gives them to its own
//!    machine.
//! 2. **The output rule** (§2.2): the primary shows clients what the machine printed only when the backup has
//!    acknowledged the log that led to it. So the backup can continue from everything that the world has seen.
//! 3. **Test-and-set** (§2.3): if one host hears nothing from the other, that host or the network may have failed.
//!    To *go live*, that is, to run the machine alone, it must set a flag on the shared storage. Only one host can.
//!    The other one halts.
//! 4. **A new backup** (§3.1): the live host sends the whole machine to a host that has none.
//!
//! `machine` is the machine with its program, and `console` the part that clients see. `host` has the protocol, and
//! `storage` the flags. `check` judges whether clients could have talked to one single machine.

mod api;
mod check;
mod console;
mod host;
mod machine;
mod message;
mod mutant;
mod storage;

pub use check::PROPERTIES;

use chaos_node::{ConfigError, Node, NodeConfig, OperationId, Options, Profile, Target, decode};
use message::Message;
use mutant::Mutant;

/// VMware FT, as a system under test. The last node is the shared storage, and all others are hosts.
#[derive(Clone, Copy, Debug, Default)]
pub struct VmwareFt;

impl Target for VmwareFt {
    fn name(&self) -> &'static str {
        "vmware-ft"
    }

    fn about(&self) -> &'static str {
        "VMware FT: a machine that continues on another host when its host fails"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn profile(&self) -> Profile {
        api::CONSOLE
    }

    fn min_nodes(&self) -> u16 {
        3
    }

    fn vocabulary(&self, _: &Options) -> &'static [(&'static str, &'static str)] {
        &[("leader", "primary"), ("follower", "backup")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let mutant = config.mutant.as_deref().map(Mutant::parse).transpose()?;
        let storage = config.nodes.last().copied().unwrap_or(config.id);
        let host = host::Host::new(config, storage, mutant)?;
        Ok(if config.id == storage {
            Box::new(storage::Storage::default())
        } else {
            Box::new(host)
        })
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        decode::<Message>(message).ok().map(|message| message.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        decode::<Message>(message).map_or(Vec::new(), |message| message.lines())
    }
}
