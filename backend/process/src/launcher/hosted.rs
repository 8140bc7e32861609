//! Nodes that chaos hosts: see [`crate::host`].

use super::contract::{Group, Habits, Launcher, Output, Site, Software, Start, Symptoms};
use super::link::Link;
use crate::host::{HostConfig, Observed, REACHED, READY, SENT};
use crate::{Kind, NodeCommand};
use chaos_backend_events::Connection;
use chaos_node::{Nanos, NodeId, Profile, Rng};
use chaos_plan::plan::ClusterSpec;
use chaos_property::OVERLOADED;
use chaos_run::world::Storage;
use chaos_system::{Place, Promise};
use std::ffi::OsString;
use std::io;
use std::path::PathBuf;
use std::rc::Rc;

const BOOT_TIMEOUT: Nanos = Nanos::from_secs(10);
/// Otherwise each start zeroes huge pages, and the bitmaps for a gigabyte.
const SMALL_HEAP: [(&str, &str); 2] =
    [("MIMALLOC_ALLOW_THP", "0"), ("MIMALLOC_ARENA_RESERVE", "32MiB")];

/// A program hosts each node.
#[derive(Clone, Debug)]
pub struct Hosted {
    pub profile: Profile,
    /// An absolute path.
    pub path: PathBuf,
    /// The arguments before `node <target> --config <json>`.
    pub args: Vec<String>,
}

impl Launcher for Hosted {
    fn software(&self) -> &dyn Software {
        self
    }

    fn groups(&self, spec: &ClusterSpec) -> Vec<Group> {
        vec![Group { nodes: spec.node_ids().collect(), announces: true, is_joined: false }]
    }

    fn launch(
        &self,
        Site { spec, arena, .. }: &Site,
        start: Start,
    ) -> io::Result<(Vec<NodeCommand>, Nanos)> {
        let addresses = arena.addresses(start.node);
        let config = HostConfig {
            node: spec.config(start.node),
            // A restarted node must not repeat its random numbers.
            seed: Rng::stream(spec.seed, &format!("start {}", start.number)).next_u64(),
            peer_address: addresses.peer_address,
            client_address: addresses.client_address,
            peers: addresses.peers,
            data: arena.data_dir(start.node),
            clock_ppm: 0,
            count: spec.counts_messages,
        };
        let config = serde_json::to_string(&config)?;
        let args = self.args.iter().map(String::as_str).chain([
            "node",
            &spec.target.name,
            "--config",
            &config,
        ]);
        let command = NodeCommand {
            args: args.map(OsString::from).collect(),
            env: SMALL_HEAP.map(|(name, value)| (name.into(), value.into())).into(),
            ..NodeCommand::new(self.path.clone(), Kind::Hosted)
        };
        Ok((vec![command], Nanos::ZERO))
    }

    fn not_ready(&self, Symptoms { place, log, is_overloaded, .. }: &Symptoms<'_>) -> String {
        match is_overloaded {
            true => format!("{OVERLOADED}: the nodes did not start within {BOOT_TIMEOUT}"),
            false => format!("{} was not ready within {BOOT_TIMEOUT}{log}", place.node),
        }
    }

    fn not_serving(&self, _: &str, _: &Symptoms<'_>) -> Option<String> {
        None
    }
}

impl Software for Hosted {
    fn habits(&self) -> Habits {
        Habits {
            profile: self.profile,
            storage: Storage::Hosted,
            deduplicates: true,
            forks: false,
            is_light: true,
            boot_timeout: BOOT_TIMEOUT,
            // They mostly wait.
            clusters_per_cpu: 12,
        }
    }

    fn programs(&self) -> Vec<PathBuf> {
        vec![self.path.clone()]
    }

    fn read(&self, line: &[u8], _: &Place, means: &mut dyn FnMut(Output)) {
        let text = &*String::from_utf8_lossy(line.trim_ascii_end());
        if let Some(observed) = Observed::from_line(text) {
            means(match observed {
                Ok(Observed { time, clock, observation, .. }) => {
                    Output::Observed(observation, Some((time, clock)))
                }
                Err(error) => Output::Unreadable("observation", error.to_string()),
            });
        } else if text == READY {
            means(Output::Ready);
        } else if let Some(sent) = text.strip_prefix(SENT) {
            let unreadable = |error: serde_json::Error| {
                Output::Unreadable("count of its messages", error.to_string())
            };
            means(serde_json::from_str(sent).map_or_else(unreadable, Output::Sent));
        } else if let Some(mark) = text.strip_prefix(REACHED) {
            means(Output::Reached(mark.to_owned()));
        }
    }

    fn connect<'a>(&'a self, site: &'a Rc<Site>, node: NodeId) -> Promise<'a, io::Result<Link>> {
        Box::pin(
            async move { Connection::establish(site.arena.connect(node)?).await.map(Link::Hosted) },
        )
    }
}
