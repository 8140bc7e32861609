//! Sorts the keys of a service into those that chaos applies, ignores and refuses.
//!
//! A key is refused if the service would do something else without it, so that a verdict would be about another
//! system. Any key that is neither applied nor refused is ignored by name, also one that is misspelled or new.

use super::service::Service;
use super::syntax::is_remote;
use super::yaml::{Node, Value};

/// The keys that chaos applies. `*` is any name, and a key covers all below it.
const APPLIED: &str = "
    build.args build.context build.dockerfile build.dockerfile_inline build.target command configs container_name cpus
    depends_on deploy.replicas deploy.resources.limits.cpus deploy.resources.limits.memory
    deploy.resources.reservations.memory deploy.restart_policy.condition deploy.restart_policy.max_attempts entrypoint
    env_file environment expose extra_hosts group_add healthcheck.disable healthcheck.interval healthcheck.retries
    healthcheck.start_period healthcheck.test healthcheck.timeout hostname image init links mem_limit mem_reservation
    mac_address networks.*.aliases networks.*.ipv4_address networks.*.mac_address
    ports post_start profiles pull_policy read_only restart scale secrets
    shm_size stop_grace_period stop_signal sysctls tmpfs ulimits user volumes volumes_from working_dir";

const NO_DEVICES: &str = "a node has none of the host's devices";

/// Keys that are refused whatever their value, with the reason.
const REFUSED: [(&str, &str); 10] = [
    (
        "build.additional_contexts",
        "chaos builds from one context, so build the image first and remove `build`",
    ),
    ("deploy.resources.reservations.devices", NO_DEVICES),
    ("device_cgroup_rules", NO_DEVICES),
    ("devices", NO_DEVICES),
    ("gpus", NO_DEVICES),
    ("models", "chaos has no model runner"),
    ("pre_start", "move its command into a service that this one depends on"),
    ("privileged", "a node has no privileges on the host"),
    ("provider", "it is not a container, and chaos cannot inject faults into it"),
    ("use_api_socket", "chaos runs no container engine, and the host's is outside the test"),
];

/// Keys that can name the namespace of the host or of another container.
const NAMESPACES: [(&str, &str); 3] = [
    ("network_mode", "chaos must control the network, so only `service:NAME` can be shared"),
    ("pid", "each node needs processes of its own, so that chaos can kill and pause it"),
    ("ipc", "nodes share no memory"),
];

pub(super) fn review(service: &mut Service, node: &Node) -> Result<(), String> {
    let mut reviewed = Vec::new();
    for (key, why) in REFUSED {
        if node.at(&Vec::from_iter(key.split('.'))).is_some_and(has_effect) {
            service.refuse(&format!("has `{key}`: {why}"));
            reviewed.push(key);
        }
    }
    for (key, why) in NAMESPACES {
        if key == "network_mode" && service.network_owner.is_some() {
            review_sidecar(service, node);
            reviewed.push(key);
        } else if let Some(mode) = node.owned(key)?.filter(|it| it == "host" || it.contains(':')) {
            service.refuse(&format!("has `{key}: {mode}`: {why}"));
            reviewed.push(key);
        }
    }
    let context = node.get("build").and_then(|build| build.string("context"));
    if let Some(url) = context.filter(|context| is_remote(context)) {
        service.refuse(&format!(
            "is built from `{url}`: chaos builds only local directories, so clone it"
        ));
    }
    let handled = APPLIED.split_whitespace().chain(reviewed);
    let handled: Vec<Vec<&str>> = handled.map(|key| key.split('.').collect()).collect();
    add_ignored(node, "", &Vec::from_iter(handled.iter().map(Vec::as_slice)), &mut service.ignored);
    service.ignored.sort();
    service.ignored.dedup();
    Ok(())
}

/// These keys configure a network namespace, so they belong to its owner.
fn review_sidecar(service: &mut Service, node: &Node) {
    for key in ["extra_hosts", "hostname", "links", "mac_address", "networks", "ports"] {
        if node.get(key).is_some_and(has_effect) {
            service.refuse(&format!("has `{key}`: move that to the service in its `network_mode`"));
        }
    }
}

/// Whether a key of a top-level network asks for more than services that reach each other.
pub(super) fn changes_network(key: &str, value: &Node) -> bool {
    ["driver", "driver_opts", "enable_ipv6", "internal"].contains(&key)
        && has_effect(value)
        && value.text() != Some("bridge")
}

/// Whether a value differs from leaving the key out.
fn has_effect(node: &Node) -> bool {
    match &node.value {
        Value::Null | Value::Reset => false,
        Value::Text(text) => !["", "false", "no", "off"].contains(&&*text.to_ascii_lowercase()),
        Value::Number(_) => true,
        Value::List(all) => !all.is_empty(),
        Value::Map(_) => node.entries().next().is_some(),
    }
}

/// `handled` are paths from `node`, and `prefix` is the path to it.
fn add_ignored(node: &Node, prefix: &str, handled: &[&[&str]], ignored: &mut Vec<String>) {
    for (key, value) in node.entries().filter(|(key, it)| !key.starts_with("x-") && has_effect(it))
    {
        let below = handled.iter().filter(|path| path[0] == key || path[0] == "*");
        let below: Vec<&[&str]> = below.map(|path| &path[1..]).collect();
        if below.is_empty() {
            ignored.push(format!("{prefix}{key}"));
        } else if below.iter().all(|rest| !rest.is_empty()) {
            add_ignored(value, &format!("{prefix}{key}."), &below, ignored);
        }
    }
}
