//! The user's server, if any of its nodes is a container. The others start as commands.

use super::command::Commands;
use super::contract::{Group, Launcher, Probing, Site, Software, Start, Symptoms};
use crate::antithesis;
use crate::container::{
    Condition, Container, Lifecycle, Limits, Manifest, Mount, Mounted, Source, Trees, cgroup,
    runtime,
};
use crate::image::Digest;
use crate::line_buffering;
use crate::python_coverage;
use crate::{Kind, NodeCommand};
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::server::ServerPlan;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::{env, io};

/// `CHAOS_DATA` and `CHAOS_SHARED` of a role with an image.
const DATA: &str = "/chaos/data";
const SHARED: &str = "/chaos/shared";

pub(super) struct Containers {
    commands: Commands,
    manifest: Manifest,
    trees: Trees,
    chaos: PathBuf,
}

impl Containers {
    pub(super) fn new(commands: Commands) -> io::Result<Containers> {
        let (trees, pinned) = (Trees::open()?, commands.server.pinned.as_deref());
        let manifest = trees.manifest(pinned.ok_or(io::ErrorKind::NotFound)?)?;
        Ok(Containers { commands, manifest, trees, chaos: env::current_exe()? })
    }

    fn server(&self) -> &ServerPlan {
        &self.commands.server
    }

    fn role(&self, node: NodeId) -> &str {
        self.server().role_of(node).map_or("", |role| &role.name)
    }

    fn container(&self, node: NodeId) -> Option<&Container> {
        self.manifest.containers.get(self.role(node))
    }

    /// The old or the new container of a node.
    fn version(&self, node: NodeId, upgraded: bool) -> Option<&Container> {
        let new = self.manifest.upgrades.get(self.role(node)).filter(|_| upgraded);
        new.or(self.container(node))
    }

    /// The lifecycle of a node's container, with what the workload adds.
    fn lifecycle_of(&self, node: NodeId, container: Option<&Container>) -> Lifecycle {
        let server = self.server();
        let mut lifecycle = container.map_or_default(|it| it.lifecycle.clone());
        lifecycle.is_sidecar = self.network_owner(node).is_some();
        lifecycle.announces = server.role_of(node).map_or(&server.ready, |it| &it.ready).is_some();
        if let Some(port) = server.role_of(node).and_then(|role| role.port) {
            lifecycle.ports = vec![port];
        }
        let serves = node.0 <= server.serving().unwrap_or(u16::MAX) && !server.client.is_none();
        if serves {
            // The probe waits for it.
            lifecycle.ports.extend(server.port);
        }
        lifecycle.is_server |= serves || server.compose.is_none();
        if server.compose.is_none() {
            // A role needs those after it.
            let later = server.roles.iter().skip_while(|role| role.name != self.role(node)).skip(1);
            lifecycle.needs = later.map(|role| (role.name.clone(), Condition::Healthy)).collect();
        }
        lifecycle
    }

    /// The node in whose network a sidecar runs.
    fn network_owner(&self, node: NodeId) -> Option<NodeId> {
        let role = self.container(node)?.network.owner.as_ref()?;
        (1..=self.server().nodes()?).map(NodeId).find(|other| self.role(*other) == role)
    }

    fn has_sidecar(&self, node: NodeId) -> bool {
        let mut others = (1..=self.server().nodes().unwrap_or(0)).map(NodeId);
        others.any(|other| self.network_owner(other) == Some(node))
    }

    fn command(&self, site: &Site, node: NodeId, words: &[String]) -> NodeCommand {
        let mut args = vec!["container".into(), state(site, node).into(), "--".into()];
        args.extend(words.iter().map(Into::into));
        NodeCommand {
            // Its own directory would keep the disk in use.
            folder: Some(PathBuf::from("/")),
            args,
            ..NodeCommand::new(self.chaos.clone(), Kind::Container)
        }
    }

    /// Its name in workloads and reports.
    fn name(&self, node: NodeId) -> String {
        self.server().service_name(node).unwrap_or_else(|| node.to_string())
    }

    fn hostname(&self, node: NodeId, layer: u32, upgraded: bool) -> String {
        if let Some(owner) = self.network_owner(node) {
            return self.hostname(owner, 0, false);
        }
        let own = self.version(node, upgraded).and_then(|it| it.network.hostname.clone());
        own.or_else(|| self.container_id(node, layer)).unwrap_or_else(|| self.name(node))
    }

    /// The `/etc/hosts` of a container. As under Docker it names no other container, unless there is no name server.
    fn hosts(&self, site: &Site, node: NodeId, own: &Container, hostname: &str) -> String {
        let owner = self.network_owner(node);
        let (node, own) =
            (owner.unwrap_or(node), owner.and_then(|owner| self.container(owner)).unwrap_or(own));
        let mut text = "127.0.0.1 localhost\n::1 localhost ip6-localhost ip6-loopback\n".to_owned();
        let mut add = |address: &dyn std::fmt::Display, name: &str| {
            if !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || c == '#') {
                let _ = writeln!(text, "{address} {name}");
            }
        };
        own.network.extra_hosts.iter().for_each(|(name, address)| add(address, name));
        let mut names = vec![(hostname.to_owned(), node)];
        if own.network.serves_dns {
            names.extend(self.names(&site.spec, node));
        }
        for (name, node) in names {
            add(&site.arena.present_address(node), &name);
        }
        text
    }

    /// Gives a role with an image the variables and directories that commands have.
    fn add_conventions(&self, site: &Site, node: NodeId, container: &mut Container) {
        container.env.extend(self.software().environment(site.place(node)));
        let data = Source::Volume { name: "data".to_owned(), is_shared: false, is_seeded: false };
        for (name, target, source) in
            [("CHAOS_DATA", DATA, data), ("CHAOS_SHARED", SHARED, Source::Drive)]
        {
            container.env.insert(name.to_owned(), target.to_owned());
            container.mounts.push(Mount { source, target: target.to_owned(), read_only: false });
        }
    }
}

/// Since version 28, Docker samples one at each start.
fn mac_address(container: &Container, start: Start) -> [u8; 6] {
    const LOCAL_UNICAST: u8 = 0x02;
    let number = if container.network.is_ephemeral { start.number } else { 0 };
    let [.., high, low] = number.to_be_bytes();
    // Generators of ids use a few bits of the last two bytes, so nodes differ in both.
    let node = start.node.0 as u8;
    let last = node.wrapping_add(low.wrapping_mul(32));
    container.network.mac_address.unwrap_or([LOCAL_UNICAST, 0x42, high, low, node, last])
}

/// The state directory of a node's container.
fn state(site: &Site, node: NodeId) -> PathBuf {
    site.place(node).data.with_extension("container")
}

impl Launcher for Containers {
    fn software(&self) -> &dyn Software {
        self.commands.software()
    }

    fn install(&self) -> io::Result<()> {
        self.manifest.trees().into_iter().try_for_each(|tree| self.trees.directory(tree).map(drop))
    }

    fn manifest(&self) -> Option<&Manifest> {
        Some(&self.manifest)
    }

    fn fixed_addresses(&self, spec: &ClusterSpec) -> Vec<(NodeId, Ipv4Addr)> {
        let of = |node| {
            self.container(node)
                .into_iter()
                .flat_map(|it| &it.network.addresses)
                .map(move |it| (node, *it))
        };
        spec.node_ids().flat_map(of).collect()
    }

    fn prepare(&self, site: &mut Site) -> io::Result<()> {
        for node in site.spec.node_ids() {
            if let Some(owner) = self.network_owner(node) {
                site.arena.share_network(node, owner);
                site.places = site.arena.places(&site.spec.target.options);
            }
        }
        for place in &mut site.places {
            let port = self.container(place.node).and_then(|it| it.network.port);
            place.first_port = port.unwrap_or(place.first_port);
        }
        let mounts = self.manifest.all_versions().flat_map(|it| &it.mounts);
        let shared = mounts.filter_map(|mount| match &mount.source {
            Source::Files { name, is_shared: true } => Some(name),
            _ => None,
        });
        for (name, files) in
            shared.collect::<BTreeSet<_>>().into_iter().zip(self.manifest.files.iter().cycle())
        {
            let original = self.trees.directory(files)?.join(name);
            if original.is_dir() {
                site.mounts.push(Mounted::overlay(&original, site.places[0].drive.join(name))?);
            }
        }
        self.commands.prepare(site)
    }

    fn groups(&self, _: &ClusterSpec) -> Vec<Group> {
        Vec::new()
    }

    fn lifecycle(&self, node: NodeId) -> Option<Lifecycle> {
        let new = self.manifest.upgrades.get(self.role(node));
        let upgraded = new.map(|new| Box::new(self.lifecycle_of(node, Some(new))));
        Some(Lifecycle { upgraded, ..self.lifecycle_of(node, self.container(node)) })
    }

    fn launch(&self, site: &Site, start: Start) -> io::Result<(Vec<NodeCommand>, Nanos)> {
        let node = start.node;
        let Some(mut container) = self.version(node, start.is_upgraded()).cloned() else {
            return self.commands.launch(site, start);
        };
        let (place, hostname) =
            (site.place(node), self.hostname(node, start.layer, start.is_upgraded()));
        site.arena.set_mac(node, mac_address(&container, start))?;
        container.env.entry("HOSTNAME".to_owned()).or_insert_with(|| hostname.clone());
        if self.server().compose.is_none() {
            self.add_conventions(site, node, &mut container);
        }
        container.env.extend(antithesis::environment(
            Path::new(antithesis::IN_CONTAINER),
            antithesis::Writer::Node,
        ));
        for enable in [line_buffering::enable, python_coverage::enable] {
            enable(
                &site.spec,
                &antithesis::directory(place),
                Path::new(antithesis::IN_CONTAINER),
                &mut container.env,
            )?;
        }
        let start = runtime::Start {
            image: self.trees.directory(&container.tree)?,
            files: self.manifest.files.as_ref().map(|it| self.trees.directory(it)).transpose()?,
            disk: place.data.clone(),
            // A writable layer fits only the image on which it was written.
            layer: start.layer + start.version_changes,
            is_first: start.number == 1,
            drive: place.drive.clone(),
            output: antithesis::directory(place),
            may_lose_power: matches!(self.trees, Trees::Guest),
            hosts: self.hosts(site, node, &container, &hostname),
            hostname,
            container,
        };
        start.write(&state(site, node))?;
        let has_cgroup_files = start.container.lifecycle.limits != Limits::default();
        Ok((vec![NodeCommand { has_cgroup_files, ..self.command(site, node, &[]) }], Nanos::ZERO))
    }

    fn is_container(&self, node: NodeId) -> bool {
        self.container(node).is_some()
    }

    fn elsewhere(&self, site: &Site, node: NodeId) -> Vec<PathBuf> {
        let Some(container) = self.container(node) else {
            return self.commands.elsewhere(site, node);
        };
        let is_elsewhere = |mount: &&Mount| match mount.source {
            Source::Volume { is_shared, .. } | Source::Files { is_shared, .. } => is_shared,
            Source::Text { .. } | Source::Tmpfs { .. } | Source::Device(_) | Source::Drive => true,
        };
        let versions = [container].into_iter().chain(self.manifest.upgrades.get(self.role(node)));
        let mounts = versions.flat_map(|version| &version.mounts);
        let targets = mounts.filter(is_elsewhere).map(|mount| &*mount.target);
        targets.chain([SHARED, "/dev"]).map(PathBuf::from).collect()
    }

    fn names(&self, spec: &ClusterSpec, node: NodeId) -> Vec<(String, NodeId)> {
        let upgraded = spec.starts_upgraded;
        let Some(own) = self.version(node, upgraded) else {
            return self.commands.names(spec, node);
        };
        let mut all = Vec::new();
        for other in spec.node_ids().filter(|other| self.network_owner(*other).is_none()) {
            let theirs = self.version(other, upgraded).map_or_default(|it| it.network.clone());
            let is_near = |network| own.network.networks.contains(network);
            if !theirs.networks.is_empty() && !theirs.networks.iter().any(is_near) {
                continue;
            }
            let links = own.network.links.iter().filter(|(_, role)| role == self.role(other));
            let replica = self.server().replica_of(other);
            let numbered = theirs.prefix.map(|prefix| format!("{prefix}-{replica}"));
            let mut names = if theirs.is_ephemeral {
                Vec::from_iter(theirs.container_name.or(numbered.clone()))
            } else {
                vec![self.hostname(other, 0, upgraded)]
            };
            names.extend([self.name(other), self.role(other).to_owned()]);
            names.extend(theirs.aliases.iter().chain(links.map(|(alias, _)| alias)).cloned());
            names.extend(numbered.into_iter().chain(self.container_id(other, 0)));
            names.extend(self.server().compose.is_none().then(|| other.to_string()));
            // These come first, because a reverse lookup gives the container's name with its network.
            let domains = theirs.domains.iter().filter(|it| own.network.domains.contains(it));
            let qualified =
                domains.flat_map(|it| names.iter().map(move |name| format!("{name}.{it}")));
            let names = [qualified.collect(), names].concat();
            let mut seen = BTreeSet::from([String::new()]);
            all.extend(
                names
                    .into_iter()
                    .filter(|name| seen.insert(name.clone()))
                    .map(|name| (name, other)),
            );
        }
        all
    }

    fn asks_name_server(&self, node: NodeId) -> bool {
        self.container(node).is_some_and(|it| !it.network.serves_dns && it.network.owner.is_none())
    }

    fn may_renumber(&self, node: NodeId) -> bool {
        self.container(node).is_some_and(|it| it.network.addresses.is_empty())
            && self.network_owner(node).is_none()
            && !self.has_sidecar(node)
            && self.manifest.containers.values().all(|it| !it.network.serves_dns)
    }

    fn show_usage(&self, site: &Site, node: NodeId, used: cgroup::Used) -> io::Result<()> {
        used.show(&state(site, node))
    }

    fn container_id(&self, node: NodeId, layer: u32) -> Option<String> {
        let id =
            || Digest::of(format!("{} {layer}", self.name(node)).as_bytes()).short().to_owned();
        self.container(node)?.network.is_ephemeral.then(id)
    }

    fn has_run_hooks(&self, site: &Site, node: NodeId) -> bool {
        self.version(node, site.spec.starts_upgraded).is_none_or(|it| it.post_start.is_empty())
            || state(site, node).join(runtime::HOOKS_RAN).exists()
    }

    fn exec(&self, site: &Site, node: NodeId, words: &[String]) -> Option<NodeCommand> {
        self.container(node).map(|_| self.command(site, node, words))
    }

    fn can_exec(&self, site: &Site, node: NodeId) -> bool {
        state(site, node).join("pid").exists()
    }

    fn working_directory(&self, node: NodeId) -> Option<&Path> {
        self.container(node).map(|it| Path::new(&it.directory))
    }

    fn probing(&self) -> Probing {
        self.commands.probing()
    }

    fn not_ready(&self, symptoms: &Symptoms<'_>) -> String {
        self.commands.not_ready(symptoms)
    }

    fn not_serving(&self, why: &str, symptoms: &Symptoms<'_>) -> Option<String> {
        self.commands.not_serving(why, symptoms)
    }
}
