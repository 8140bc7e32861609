//! Applications whose nodes differ, such as two app servers and their database.

use chaos::faults::Kind;
use chaos::notation::unknown;
use chaos::plan::MOST_NODES;
use chaos::plan::server::{ClientRules, RolePlan, ServerPlan, User};
use chaos_system::Place;
use regex_lite::Regex;
use std::collections::{BTreeMap, BTreeSet};

/// Checks the roles. Returns what their nodes print when they are ready, by the names of roles.
pub(super) fn read(plan: &ServerPlan) -> Result<BTreeMap<String, Regex>, String> {
    let Some(nodes) = plan.nodes() else { return Ok(BTreeMap::new()) };
    if plan.run.is_some()
        || plan.image.is_some()
        || plan.build.is_some()
        || plan.ready.is_some()
        || plan.upgrade.is_some()
        || plan.user != User::Own
    {
        return Err("with `roles`, the keys `run`, `image`, `build`, `ready`, `upgrade` and `user` belong to a role"
            .to_owned());
    }
    if plan.client == ClientRules::Maelstrom {
        return Err("nodes for Maelstrom have no roles".to_owned());
    }
    if nodes > MOST_NODES || plan.roles.iter().any(|role| role.nodes == 0) {
        return Err(format!(
            "expected at least 1 node in each role, and at most {MOST_NODES} in all"
        ));
    }
    let faults: Vec<&str> = Kind::ALL.iter().map(|kind| kind.name).collect();
    let (mut variables, mut ready) = (BTreeSet::new(), BTreeMap::new());
    for role in &plan.roles {
        let name = &role.name;
        if plan.compose.is_none() && !variables.insert(variable(role)) {
            return Err(format!("two roles are called `{name}`"));
        }
        if plan.compose.is_none()
            && role.run.is_empty()
            && role.image.is_none()
            && role.build.is_none()
        {
            return Err(format!("the role `{name}` needs `run`, `image` or `build`"));
        }
        if let Some(fault) = role.faults.iter().flatten().find(|it| !faults.contains(&it.as_str()))
        {
            return Err(unknown("fault", fault, &faults).message);
        }
        let pattern = super::pattern("ready", &role.ready);
        let pattern =
            pattern.map_err(|mistake| format!("`ready` of `{name}`: {}", mistake.message))?;
        ready.extend(pattern.map(|pattern| (name.clone(), pattern)));
    }
    Ok(ready)
}

/// Checks the name in a key `in`.
pub(super) fn check_name(plan: &ServerPlan, name: &str) -> Result<(), String> {
    let roles = plan.roles.iter().map(|role| role.name.as_str());
    let known: Vec<&str> = roles.chain(plan.roles.is_empty().then_some("n1")).collect();
    plan.node_named(name).map(drop).ok_or_else(|| unknown("service", name, &known).message)
}

/// The variables with the addresses of a node's own role, and of each role.
pub(super) fn addresses(plan: &ServerPlan, at: &Place) -> Vec<(String, String)> {
    let of = |role: Option<&RolePlan>| {
        let nodes = at.nodes().filter(|node| plan.role_of(*node) == role);
        nodes.map(|node| at.ip_of(node).to_string()).collect::<Vec<_>>().join(",")
    };
    let each = plan.roles.iter().map(|role| (variable(role), of(Some(role))));
    each.chain([("CHAOS_IPS".to_owned(), of(plan.role_of(at.node)))]).collect()
}

fn variable(role: &RolePlan) -> String {
    addresses_of(&role.name)
}

/// The name of the variable with the addresses of a role.
pub fn addresses_of(role: &str) -> String {
    format!("CHAOS_{}_IPS", role.to_uppercase().replace(|c: char| !c.is_ascii_alphanumeric(), "_"))
}
