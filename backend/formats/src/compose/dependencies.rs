//! What services need of each other: `depends_on`, `links`, `network_mode` and `volumes_from`.

use super::mounts::{Mount, Source, in_order};
use super::service::{Condition, Service, network_owner};
use super::variables::Interpolator;
use super::yaml::Node;
use indexmap::IndexMap;
use std::collections::BTreeMap;

/// The position of each active service.
type Positions = BTreeMap<String, usize>;

/// Sets `depends_on` and adds the mounts of `volumes_from`. `nodes` are the definitions of `services`.
pub(super) fn resolve(
    services: &mut [Service],
    nodes: &[&Node],
    [disabled, without]: [&[String]; 2],
    with: &mut Interpolator,
) -> Result<(), String> {
    let positions: Positions = services.iter().map(|it| it.name.clone()).zip(0..).collect();
    for (service, node) in services.iter_mut().zip(nodes) {
        let found = dependencies(node, &positions, [disabled, without]);
        service.depends_on = found.map_err(|why| format!("services: {}: {why}", service.name))?;
    }
    let mut order = Order { services, positions: &positions, path: Vec::new(), done: Vec::new() };
    (0..services.len()).try_for_each(|at| order.visit(at))?;
    for at in order.done {
        join_network(services, at, &positions);
        let mut inherited = Vec::new();
        for entry in nodes[at].strings("volumes_from") {
            let (name, mode) = entry.split_once(':').unwrap_or((entry, ""));
            if without.iter().any(|it| it == name) {
                continue;
            }
            let Some(&other) = positions.get(name).filter(|_| name != "container") else {
                services[at].refuse(&format!(
                    "mounts the volumes of `{entry}`, which is outside the project"
                ));
                continue;
            };
            with.problems.warnings.insert(format!(
                "`volumes_from` shares the `volumes` of `{name}`, but not those that only its image declares"
            ));
            for mount in shared(&mut services[other]) {
                with.spend(mount.size())?;
                inherited.push(Mount { read_only: mount.read_only || mode == "ro", ..mount });
            }
        }
        inherited.append(&mut services[at].mounts);
        services[at].mounts = in_order(inherited);
    }
    Ok(())
}

/// Follows a chain of `network_mode` to its end. The service's dependencies have had their turn.
fn join_network(services: &mut [Service], at: usize, positions: &Positions) {
    let Some(name) = services[at].network_owner.clone() else { return };
    match positions.get(&name).map(|owner| &services[*owner]) {
        Some(owner) if owner.replicas > 0 => {
            services[at].network_owner = owner.network_owner.clone().or(Some(name));
        }
        _ => services[at].refuse(&format!("uses the network of `{name}`, which does not run")),
    }
}

/// The mounts that others inherit. Anonymous volumes get a name, by which they are shared.
fn shared(service: &mut Service) -> Vec<Mount> {
    for (number, mount) in service.mounts.iter_mut().enumerate() {
        if mount.source == Source::Anonymous {
            mount.source = Source::Volume(format!("{}.anonymous.{number}", service.name));
        }
    }
    let is_shared = |it: &&Mount| matches!(it.source, Source::Bind(_) | Source::Volume(_));
    service.mounts.iter().filter(is_shared).cloned().collect()
}

fn dependencies(
    node: &Node,
    active: &Positions,
    [disabled, without]: [&[String]; 2],
) -> Result<IndexMap<String, Condition>, String> {
    let mut all = IndexMap::new();
    let lenders = node.strings("volumes_from").filter(|entry| !entry.starts_with("container:"));
    for entry in node.strings("links").chain(lenders).chain(network_owner(node)) {
        all.insert(entry.split(':').next().unwrap_or_default().to_owned(), Condition::Started);
    }
    for (name, details) in node.entries_of("depends_on") {
        let expected = "`service_started`, `service_healthy` or `service_completed_successfully`";
        let condition = details.parsed("condition", expected, |text| match text {
            "service_started" => Some(Condition::Started),
            "service_healthy" => Some(Condition::Healthy),
            "service_completed_successfully" => Some(Condition::Completed),
            _ => None,
        });
        let within = |why| format!("depends_on: {name}: {why}");
        if details.flag("required").map_err(within)? != Some(false) || !disabled.contains(name) {
            all.insert(name.clone(), condition.map_err(within)?.unwrap_or(Condition::Started));
        }
    }
    all.retain(|name, _| !without.contains(name));
    match all.keys().find(|name| !active.contains_key(*name)) {
        Some(name) if disabled.contains(name) => {
            Err(format!("it depends on `{name}`, whose profile is not active: activate it"))
        }
        Some(name) => Err(format!("it depends on `{name}`, which is not a service")),
        None => Ok(all),
    }
}

/// A depth-first search that puts each service after its dependencies.
struct Order<'a> {
    services: &'a [Service],
    positions: &'a Positions,
    path: Vec<usize>,
    done: Vec<usize>,
}

impl Order<'_> {
    fn visit(&mut self, at: usize) -> Result<(), String> {
        if self.done.contains(&at) {
            return Ok(());
        }
        if let Some(start) = self.path.iter().position(|earlier| *earlier == at) {
            let cycle = self.path[start..].iter().chain([&at]);
            let names: Vec<&str> = cycle.map(|at| self.services[*at].name.as_str()).collect();
            return Err(format!("services depend on each other: `{}`", names.join("` → `")));
        }
        self.path.push(at);
        for name in self.services[at].depends_on.keys() {
            self.visit(self.positions[name])?;
        }
        self.done.extend(self.path.pop());
        Ok(())
    }
}
