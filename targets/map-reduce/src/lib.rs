//! MapReduce: two functions of the user, run on many machines as if on one.
//!
//! After Jeffrey Dean and Sanjay Ghemawat, *MapReduce: Simplified Data Processing on Large Clusters* (OSDI 2004).
//! The *map* function turns each record of the input into pairs of a key and a value, and the *reduce* function
//! gets all values of a key. The *coordinator* (n1) divides a job into tasks, and the other nodes are *workers*:
//!
//! 1. Each input file is a map task. Its worker divides the pairs into *R* intermediate files by a hash of the
//!    key, on its own disk.
//! 2. When all map tasks are done, each of the *R* reduce tasks fetches its part of the intermediate files from
//!    all these workers. It writes an output file to the shared file system.
//!
//! Workers die, and may seem dead although they are only slow. So the coordinator issues a task again if it
//! takes too long, and a task may run many times. Still its output counts once, for two reasons. Of a map task,
//! only the intermediate files of the first worker that reports them are used. A reduce task writes a private
//! file, and renames it when it is complete, which is atomic. All runs of a task write the same, because the
//! user's functions are deterministic.
//!
//! `coordinator` hands out tasks and has the shared file system, `worker` does the tasks, `job` has the user's
//! functions, `api` says what clients can do, and `check` has the property that only this system has.

mod api;
mod check;
mod coordinator;
mod job;
mod message;
mod mutant;
mod settings;
mod worker;

pub use check::PROPERTIES;

use chaos_node::{ConfigError, Node, NodeConfig, OperationId, Options, Profile, Target, decode};
use message::Message;
use mutant::Mutant;
use settings::Settings;

/// MapReduce, as a system under test.
#[derive(Clone, Copy, Debug, Default)]
pub struct MapReduce;

impl Target for MapReduce {
    fn name(&self) -> &'static str {
        "map-reduce"
    }

    fn about(&self) -> &'static str {
        "MapReduce: a coordinator and workers that count words and index texts"
    }

    fn mutants(&self) -> Vec<chaos_node::Mutant> {
        Mutant::all()
    }

    fn profile(&self) -> Profile {
        api::JOB
    }

    fn min_nodes(&self) -> u16 {
        2
    }

    fn vocabulary(&self, _: &Options) -> &'static [(&'static str, &'static str)] {
        &[("leader", "coordinator")]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let settings = Settings::read(config)?;
        Ok(match config.id {
            worker::COORDINATOR => Box::new(coordinator::Coordinator::new(config, settings)),
            _ => Box::new(worker::Worker::new(config, settings)),
        })
    }

    fn describe(&self, message: &[u8]) -> Option<String> {
        decode::<Message>(message).ok().map(|message| message.to_string())
    }

    fn carries(&self, message: &[u8]) -> Vec<OperationId> {
        match decode(message) {
            Ok(Message::Map { by, .. } | Message::Reduce { by, .. }) => vec![by],
            _ => Vec::new(),
        }
    }
}
