//! A service's limits of memory and CPU time, and its `ulimits`.

use super::service::within;
use super::yaml::Node;

/// Docker refuses less.
const LEAST_MEMORY: u64 = 6 << 20;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Resources {
    /// In bytes.
    pub memory: Option<u64>,
    pub reserved: Option<u64>,
    pub millicpus: Option<u64>,
}

/// Compose requires the older keys to agree with `deploy.resources`. Zero stands for no limit.
pub(super) fn resources(service: &Node) -> Result<Resources, String> {
    let read = |old: &str,
                [section, key]: [&str; 2],
                parse: fn(&Node, &str) -> Result<Option<u64>, String>| {
        let new = service.at(&["deploy", "resources", section]).map(|it| parse(it, key));
        let new =
            new.transpose().map_err(within(&format!("deploy: resources: {section}")))?.flatten();
        let is_unlimited = service.get(old).and_then(Node::text) == Some("-1");
        let old = if is_unlimited { None } else { parse(service, old)? };
        Ok::<_, String>([new, old].into_iter().flatten().find(|it| *it > 0))
    };
    let memory = read("mem_limit", ["limits", "memory"], Node::bytes)?;
    if let Some(bytes) = memory.filter(|it| *it < LEAST_MEMORY) {
        return Err(format!("expected a memory limit of at least `6m`, found {bytes} bytes"));
    }
    Ok(Resources {
        memory,
        reserved: read("mem_reservation", ["reservations", "memory"], Node::bytes)?,
        millicpus: read("cpus", ["limits", "cpus"], millicpus)?,
    })
}

fn millicpus(node: &Node, key: &str) -> Result<Option<u64>, String> {
    node.parsed(key, "a number of CPUs such as `0.5`", |text| {
        text.parse::<f64>()
            .ok()
            .filter(|it| (0.0..=1e6).contains(it))
            .map(|it| (it * 1e3).ceil() as u64)
    })
}

/// The soft and the hard limit by name. `u64::MAX` is unlimited.
pub(super) fn ulimits(service: &Node) -> Result<Vec<(String, [u64; 2])>, String> {
    let Some(all) = service.get("ulimits") else { return Ok(Vec::new()) };
    all.expect_map("a map of limits")?;
    let number = |node: &Node, key: &str| {
        let number = node.parsed(key, "a number, or -1", |it| {
            if it == "-1" { Some(u64::MAX) } else { it.parse().ok() }
        })?;
        number.ok_or_else(|| format!("`{key}` has no value"))
    };
    let limit = |(name, node): (&String, &Node)| {
        let pair = match node.text() {
            Some(_) => [number(all, name)?; 2],
            None => [
                number(node, "soft").map_err(within(name))?,
                number(node, "hard").map_err(within(name))?,
            ],
        };
        match pair[0] <= pair[1] {
            true => Ok((name.clone(), pair)),
            false => Err(format!("{name}: `soft` exceeds `hard`")),
        }
    };
    all.entries().map(limit).collect()
}
