//! The command of `chaos test`. Its one node runs nothing else, and gives it a network of its own.

use super::contract::{Group, Launcher, Site, Software, Start, Symptoms};
use super::system::Installed;
use crate::test_output::REPORTERS;
use crate::{Kind, NodeCommand};
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::template::TestPlan;
use std::path::PathBuf;
use std::{fs, io};

pub(super) struct Test {
    pub(super) system: Installed,
    pub(super) plan: TestPlan,
}

/// A directory beside that of the node.
fn beside(site: &Site, name: &str) -> PathBuf {
    site.places[0].data.with_extension(name)
}

impl Launcher for Test {
    fn software(&self) -> &dyn Software {
        &self.system
    }

    fn prepare(&self, site: &mut Site) -> io::Result<()> {
        fs::create_dir(beside(site, "empty"))?;
        site.arena.give_to_caller(&beside(site, "empty"))
    }

    fn groups(&self, _: &ClusterSpec) -> Vec<Group> {
        Vec::new()
    }

    fn exec(&self, site: &Site, _: NodeId, words: &[String]) -> Option<NodeCommand> {
        let mut command = super::on_host(&self.system, site, NodeId(1), words, Kind::System);
        let here = command.folder.clone()?;
        if site.spec.adds_reporters && !self.plan.variables.contains_key(REPORTERS) {
            command.env.push((REPORTERS.into(), "1".into()));
        }
        command
            .env
            .extend(self.plan.variables.iter().map(|(name, value)| (name.into(), value.into())));
        let hidden = self.plan.hide.iter().filter_map(|path| here.join(path).canonicalize().ok());
        let hidden =
            hidden.filter(|path| site.arena.locate(path).is_dir() && !here.starts_with(path));
        command.binds.extend(hidden.map(|path| (beside(site, "empty"), path)));
        Some(command)
    }

    fn launch(&self, _: &Site, _: Start) -> io::Result<(Vec<NodeCommand>, Nanos)> {
        Ok((Vec::new(), Nanos::ZERO))
    }

    fn not_ready(&self, symptoms: &Symptoms<'_>) -> String {
        self.system.not_ready(symptoms)
    }

    fn not_serving(&self, why: &str, symptoms: &Symptoms<'_>) -> Option<String> {
        self.system.not_serving(why, symptoms)
    }
}
