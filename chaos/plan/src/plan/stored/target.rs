//! The key `target` of `plan.json`. Its optional keys `server` and `program` say what runs the nodes.

use crate::plan::server::ServerPlan;
use crate::plan::{System, TargetPlan};
use chaos_node::Options;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TargetFile {
    name: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    server: Option<Box<ServerPlan>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    program: Option<Vec<String>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    mutant: Option<String>,
    #[serde(default)]
    options: Options,
}

impl From<TargetPlan> for TargetFile {
    fn from(TargetPlan { name, system, mutant, options }: TargetPlan) -> TargetFile {
        let (server, program) = match system {
            System::Known => (None, None),
            System::Program(words) => (None, Some(words)),
            System::Server(server) => (Some(server), None),
        };
        TargetFile { name, server, program, mutant, options }
    }
}

impl From<TargetFile> for TargetPlan {
    fn from(TargetFile { name, server, program, mutant, options }: TargetFile) -> TargetPlan {
        let system = server.map(System::Server).or(program.map(System::Program));
        TargetPlan { name, system: system.unwrap_or(System::Known), mutant, options }
    }
}
