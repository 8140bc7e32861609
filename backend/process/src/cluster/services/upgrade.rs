//! Applies the fault `upgrade` to containers as `docker compose up` applies a changed file.
//!
//! The nemesis replaces one service after the other, dependencies first. A replaced container gets its whole new
//! definition, and starts when its `depends_on` holds. A changed job runs again once the services that it needs have their
//! new version. An unchanged job runs again if a replaced container waits for it. A rollback does the same with the old file.

use super::Services;
use super::inspect::service;
use crate::cluster::context::Context;
use crate::cluster::nodes::{Node, Nodes, Service};
use crate::container::Condition;
use chaos_node::NodeId;
use chaos_plan::faults::upgrade;

impl Services {
    /// Notes that an upgrade or a rollback has changed this node's version, and lets a finished job run again.
    pub fn version_changed(&mut self, node: &mut Node) {
        let is_upgraded = node.is_upgraded();
        if let Some(service) = &mut node.service {
            self.is_upgrading = Some(is_upgraded);
            service.repeat_job();
        }
    }

    /// Gives a stopped node the Compose definition of its version. Returns whether it must wait for its dependencies.
    pub fn define(context: &Context, nodes: &mut Nodes, id: NodeId) -> bool {
        let is_upgraded = nodes[id].is_upgraded();
        let Some(service) = &mut nodes[id].service else { return false };
        if service.is_upgraded() != is_upgraded && service.has_two_versions() {
            service.change_version();
            nodes.update_names(context);
        }
        let server = context.site.spec.target.server();
        server.is_some_and(|server| server.compose.is_some())
            && self::service(&nodes[id]).is_replaced
    }

    /// The containers that an upgrade can start now.
    pub fn continue_upgrade(&self, context: &Context, nodes: &mut Nodes) -> Vec<NodeId> {
        let Some(is_upgrade) = self.is_upgrading else { return Vec::new() };
        let due = Progress { services: self, context, nodes, is_upgrade }.due_jobs();
        for id in due {
            nodes[id].change_version();
            nodes[id].service.iter_mut().for_each(Service::repeat_job);
            nodes[id].revive();
            nodes[id].await_dependencies();
            Services::define(context, nodes, id);
        }
        let progress = Progress { services: self, context, nodes, is_upgrade };
        nodes.iter().filter(|node| progress.may_start(node)).map(|node| node.id).collect()
    }
}

/// How far an upgrade or a rollback has got.
struct Progress<'a> {
    services: &'a Services,
    context: &'a Context,
    nodes: &'a Nodes,
    is_upgrade: bool,
}

impl<'a> Progress<'a> {
    /// The nodes in the `depends_on` of this one.
    fn dependencies(&self, node: &Node) -> Vec<(&'a Node, Condition)> {
        let server = self.context.site.spec.target.server();
        let with_condition = |other: &'a Node| {
            let role = &server?.role_of(other.id)?.name;
            let (_, condition) =
                service(node).lifecycle.needs.iter().find(|(name, _)| name == role)?;
            Some((other, *condition))
        };
        self.nodes.iter().filter_map(with_condition).collect()
    }

    /// A node's direct and indirect dependencies. They may form a cycle while services have different versions.
    fn ancestors(&self, node: &'a Node) -> Vec<&'a Node> {
        let (mut found, mut next) = (vec![node], 0);
        while let Some(&node) = found.get(next) {
            for (other, _) in self.dependencies(node) {
                if found.iter().all(|known| known.id != other.id) {
                    found.push(other);
                }
            }
            next += 1;
        }
        found.split_off(1)
    }

    /// Whether the upgrade or rollback changes this node, and has not reached it yet.
    fn is_outdated(&self, node: &Node) -> bool {
        node.is_upgraded() != self.is_upgrade && service(node).has_two_versions()
    }

    /// Whether this is a job that the nemesis does not upgrade itself, and that has not run for the target version.
    fn is_outdated_job(&self, node: &Node) -> bool {
        let server = self.context.site.spec.target.server();
        let is_left_out = match service(node).has_two_versions() {
            true => server.is_some_and(|server| !server.exposes(node.id, upgrade::KIND.name)),
            false => service(node).baseline.is_job,
        };
        is_left_out && node.is_upgraded() != self.is_upgrade
    }

    /// The finished jobs to run again now. A job that a container waits for is due at once, to avoid a deadlock.
    fn due_jobs(&self) -> Vec<NodeId> {
        let is_awaited = |job: &Node| {
            let waiting = self.nodes.iter().filter(|node| node.awaits_dependencies());
            waiting.flat_map(|node| self.ancestors(node)).any(|needed| needed.id == job.id)
        };
        let is_due = |job: &&'a Node| {
            let has_its_turn = || {
                self.is_outdated(job)
                    && !self.ancestors(job).iter().any(|node| self.is_outdated(node))
            };
            service(job).is_done && self.is_outdated_job(job) && (is_awaited(job) || has_its_turn())
        };
        self.nodes.iter().filter(is_due).map(|job| job.id).collect()
    }

    fn may_start(&self, node: &'a Node) -> bool {
        let is_met = |(needed, condition): (&Node, Condition)| match condition {
            _ if service(needed).is_done => true,
            Condition::Completed => false,
            Condition::Started => needed.is_up(),
            Condition::Healthy => self.services.health(needed, Ok(()), self.context.now()).is_ok(),
        };
        let awaits_job =
            |other: &&Node| self.is_outdated_job(other) || self.ancestor_awaits_job(other);
        node.awaits_dependencies()
            && !node.is_held()
            && self.dependencies(node).into_iter().all(is_met)
            && !self.ancestors(node).iter().any(awaits_job)
    }

    /// Whether `ancestor` waits for a job to complete. Compose then holds back the dependents of `ancestor` too.
    fn ancestor_awaits_job(&self, ancestor: &Node) -> bool {
        let is_running = |(job, condition): (&Node, Condition)| {
            condition == Condition::Completed && !service(job).is_done
        };
        self.dependencies(ancestor).into_iter().any(is_running)
    }
}
