//! Acts when a container exceeds its limits, or a disk of an exact run is too small.

use super::limits::Memory;
use super::node::Hold;
use super::state::{Cluster, News};
use crate::container::Limits;
use crate::process::Sizes;
use crate::process::family::family;
use chaos::crash_reports::OOM_KILLED;
use chaos_node::NodeId;
use chaos_property::Crash;

impl Cluster {
    /// An error ends the run.
    pub(super) fn check_resources(&mut self) -> Result<(), String> {
        for id in self.site.spec.node_ids() {
            let limits = self.node(id).service.as_ref().map(|it| it.lifecycle.limits);
            let Some(limits) = limits else { continue };
            if self.node(id).disk.has_run_out() {
                let sizes = Sizes::of(&self.site.spec.target, self.launcher.manifest());
                // Whatever the node makes of it is no finding.
                self.nodes.iter_mut().for_each(|node| node.crashed = None);
                return Err(format!("{id}: {}", sizes.out_of_space()));
            } else if limits != Limits::default() {
                self.enforce(id, limits);
            }
        }
        Ok(())
    }

    fn enforce(&mut self, id: NodeId, limits: Limits) {
        let (now, site, launcher) = (self.now(), self.site.clone(), self.launcher.clone());
        let node = self.node(id);
        let Some(&leader) = node.leaders().first() else { return };
        // The leader is chaos itself.
        let processes = || family(leader).split_off(1);
        // Computing takes no time in an exact run.
        if !site.world.is_deterministic() && node.usage.is_throttled(limits, now, processes) {
            node.hold(Hold::Throttled);
        } else {
            node.release(Hold::Throttled);
        }
        match node.usage.memory(limits, now, processes) {
            Memory::NotSampled => {}
            Memory::Within(used) => launcher.show_memory(&site, id, used),
            Memory::Exceeded(used) => {
                let limit = limits.memory.unwrap_or_default();
                self.kill_node(id, "was killed for lack of memory", false);
                let node = self.node(id);
                let line = format!(
                    "chaos: it used {} MiB of memory, and its limit is {} MiB\n",
                    used.div_ceil(1 << 20),
                    limit >> 20
                );
                node.log(line.as_bytes(), now);
                let crash = Crash {
                    time: now,
                    status: OOM_KILLED.to_owned(),
                    last_words: node.last_words(),
                };
                node.crashed.get_or_insert(crash);
                self.news.push_back(News::Down { node: id, crashed: true });
            }
        }
    }
}
