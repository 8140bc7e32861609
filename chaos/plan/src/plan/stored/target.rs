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
    #[serde(default, skip_serializing_if = "Option::is_none")]
    scenario: Option<String>,
}

impl From<TargetPlan> for TargetFile {
    fn from(TargetPlan { name, system, mutant, options, scenario }: TargetPlan) -> TargetFile {
        let (server, program) = match system {
            System::Known => (None, None),
            System::Program(words) => (None, Some(words)),
            System::Server(server) => (Some(server), None),
        };
        TargetFile { name, server, program, mutant, options, scenario }
    }
}

impl TryFrom<TargetFile> for TargetPlan {
    type Error = &'static str;

    fn try_from(file: TargetFile) -> Result<TargetPlan, Self::Error> {
        let system = match (file.server, file.program) {
            (Some(_), Some(_)) => return Err("`server` and `program` exclude each other"),
            (Some(server), None) => System::Server(server),
            (None, Some(words)) => System::Program(words),
            (None, None) => System::Known,
        };
        let TargetFile { name, mutant, options, scenario, .. } = file;
        Ok(TargetPlan { name, system, mutant, options, scenario })
    }
}
