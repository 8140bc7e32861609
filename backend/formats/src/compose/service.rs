//! A service, read from the merged tree of its project.

use super::loader::Loader;
use super::mounts::{self, Mount};
use super::resources::{Resources, resources, ulimits};
use super::syntax::is_remote;
use super::variables::Variables;
use super::yaml::{Node, Value};
use super::{Problems, check_name, joined, support, words};
use indexmap::{IndexMap, IndexSet};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// A service. Paths on the host are relative to the project's directory, or absolute.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Service {
    pub name: String,
    pub image: Option<String>,
    pub build: Option<Build>,
    pub pull_policy: Option<String>,
    pub entrypoint: Option<Vec<String>>,
    pub command: Option<Vec<String>>,
    pub working_dir: Option<String>,
    /// From `env_file` and `environment`. `None` is a pass-through variable that is not set, which also removes
    /// the image's.
    pub environment: IndexMap<String, Option<String>>,
    pub user: Option<String>,
    pub group_add: Vec<String>,
    pub init: bool,
    pub read_only: bool,
    pub shm_size: Option<u64>,
    pub sysctls: Vec<(String, String)>,
    pub resources: Resources,
    /// The soft and the hard limit by name. `u64::MAX` is unlimited.
    pub ulimits: Vec<(String, [u64; 2])>,
    pub post_start: Vec<Hook>,
    /// From `volumes_from`, `volumes`, `tmpfs`, `configs` and `secrets`, each target once, and each after those
    /// that contain it.
    pub mounts: Vec<Mount>,
    pub hostname: Option<String>,
    pub container_name: Option<String>,
    /// Its other host names: `container_name`, `hostname`, and those in `networks`.
    pub aliases: Vec<String>,
    /// The service whose network namespace it shares, by `network_mode: service:NAME`.
    pub network_owner: Option<String>,
    /// `default` if it names none.
    pub networks: Vec<String>,
    /// Docker's names for those of them that do not begin with the project's name.
    pub network_names: BTreeMap<String, String>,
    pub mac_address: Option<[u8; 6]>,
    /// Its fixed addresses.
    pub addresses: Vec<Ipv4Addr>,
    /// Host names with their IP addresses.
    pub extra_hosts: Vec<(String, String)>,
    /// The names by which it knows other services, with those services.
    pub links: Vec<(String, String)>,
    /// The container's side of `ports`, followed by `expose`, each once.
    pub ports: Vec<Port>,
    /// From `depends_on`, `links`, `network_mode` and `volumes_from`.
    pub depends_on: IndexMap<String, Condition>,
    pub health: Option<HealthCheck>,
    pub restart: Restart,
    /// From `x-chaos-job`.
    pub is_job: Option<bool>,
    pub stop_signal: Option<String>,
    pub stop_grace_period: Option<Duration>,
    pub replicas: u64,
    pub profiles: Vec<String>,
    /// Its keys that chaos does not apply, such as `cap_add`, sorted.
    pub ignored: Vec<String>,
    /// Why chaos cannot run it as Compose would: whole sentences, which name the service.
    pub refused: Vec<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Build {
    pub context: PathBuf,
    /// From the project's directory, not from the context.
    pub dockerfile: PathBuf,
    /// The text to use instead of that file.
    pub inline: Option<String>,
    pub args: Vec<(String, String)>,
    pub target: Option<String>,
}

/// A command in a container. What is `None` is as for the service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hook {
    pub command: Vec<String>,
    pub user: Option<String>,
    pub working_dir: Option<String>,
    pub environment: Vec<(String, String)>,
}

/// What is `None` comes from the image, or else is Docker's default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealthCheck {
    /// A program with its arguments. Empty if the check is disabled.
    pub test: Option<Vec<String>>,
    pub interval: Option<Duration>,
    pub timeout: Option<Duration>,
    pub start_period: Option<Duration>,
    pub retries: Option<u32>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Restart {
    #[default]
    No,
    /// At most so many times.
    OnFailure(Option<u32>),
    /// Also `unless-stopped`.
    Always,
}

/// A port of a container, or the first of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Port {
    pub number: u16,
    pub is_tcp: bool,
    pub is_published: bool,
    /// The port of the host, if the file states it.
    pub host: Option<u16>,
}

/// What a service waits for in one that it depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Started,
    Healthy,
    Completed,
}

impl Service {
    /// Reads all but what depends on other services.
    pub(super) fn read(
        name: &str,
        node: &Node,
        project: &Node,
        loader: &mut Loader<'_>,
    ) -> Result<Service, String> {
        check_name(name)?;
        check_shapes(node)?;
        let environment = environment(name, node, loader)?;
        let problems = &mut loader.with.problems;
        let mut service = Service {
            name: name.to_owned(),
            image: node.owned("image")?,
            build: node.get("build").map(build).transpose().map_err(within("build"))?,
            pull_policy: node.owned("pull_policy")?,
            entrypoint: command(name, node, "entrypoint", problems)?,
            command: command(name, node, "command", problems)?,
            working_dir: node.owned("working_dir")?,
            environment,
            user: node.owned("user")?,
            group_add: unique(node.strings("group_add")),
            init: node.is_on("init")?,
            read_only: node.is_on("read_only")?,
            is_job: node.flag("x-chaos-job")?,
            shm_size: node.bytes("shm_size")?.filter(|size| *size > 0),
            sysctls: assignments(node, "sysctls")?,
            resources: resources(node)?,
            ulimits: ulimits(node).map_err(within("ulimits"))?,
            post_start: hooks(name, node, problems).map_err(within("post_start"))?,
            hostname: node.owned("hostname")?,
            container_name: node.owned("container_name")?,
            network_owner: network_owner(node).map(str::to_owned),
            ports: ports(node)?,
            health: node
                .get("healthcheck")
                .map(health)
                .transpose()
                .map_err(within("healthcheck"))?,
            restart: restart(node)?,
            stop_signal: node.owned("stop_signal")?,
            stop_grace_period: node.duration("stop_grace_period")?,
            replicas: replicas(node)?,
            profiles: unique(node.strings("profiles")),
            ..Service::default()
        };
        service.connect(node, project, problems)?;
        mounts::read(&mut service, node, project, &mut loader.with)?;
        support::review(&mut service, node)?;
        let errors = &mut loader.with.problems.errors;
        if service.image.is_none() && service.build.is_none() && service.refused.is_empty() {
            errors.insert(format!("the service `{name}` has neither `image` nor `build`"));
        }
        if service.replicas > 1
            && (service.container_name.is_some() || !service.addresses.is_empty())
        {
            errors.insert(format!(
                "the replicas of `{name}` cannot share a `container_name` or an `ipv4_address`: remove it"
            ));
        }
        Ok(service)
    }

    /// The program and its arguments, given the image's `ENTRYPOINT` and `CMD`. A service's own `entrypoint`
    /// discards both.
    pub fn argv(&self, entrypoint: &[String], command: &[String]) -> Vec<String> {
        let inherited = if self.entrypoint.is_none() { command } else { &[] };
        let own = self.command.as_deref().filter(|own| !own.is_empty());
        [self.entrypoint.as_deref().unwrap_or(entrypoint), own.unwrap_or(inherited)].concat()
    }

    /// `what` continues a sentence that starts with the service.
    pub(super) fn refuse(&mut self, what: &str) {
        self.refused.push(format!("the service `{}` {what}", self.name));
    }

    /// Reads its networks, and the names and addresses in them.
    fn connect(
        &mut self,
        node: &Node,
        project: &Node,
        problems: &mut Problems,
    ) -> Result<(), String> {
        let mut aliases =
            Vec::from_iter(self.container_name.iter().chain(&self.hostname).map(|it| &**it));
        self.mac_address = mac_address(node)?;
        for (name, own) in node.entries_of("networks") {
            match project.get("networks").and_then(|all| all.entry(name)) {
                Some(network) if mounts::is_external(network)? => {
                    problems.warnings.insert(format!(
                        "the network `{name}` is external, but only this project's services are in it"
                    ));
                }
                None if name != "default" => {
                    return Err(format!("networks: `{name}` is not in the top-level `networks`"));
                }
                _ => {}
            }
            let keys = project.at(&["networks", name]).into_iter().flat_map(Node::entries);
            let keys = keys.filter(|(key, value)| support::changes_network(key, value));
            self.ignored.extend(keys.map(|(key, _)| format!("networks.{name}.{key}")));
            self.networks.push(name.clone());
            self.mac_address = self.mac_address.or(mac_address(own).map_err(within("networks"))?);
            aliases.extend(own.strings("aliases"));
            let address = own.parsed("ipv4_address", "an IPv4 address", |it| it.parse().ok());
            self.addresses.extend::<Option<Ipv4Addr>>(address.map_err(within("networks"))?);
        }
        self.aliases = unique(aliases.into_iter());
        if self.networks.is_empty() {
            self.networks.push("default".to_owned());
        }
        for key in &self.networks {
            let Some(network) = project.at(&["networks", key]) else { continue };
            let external = mounts::is_external(network)?.then_some(key.as_str());
            if let Some(name) = network.string("name").or(external) {
                self.network_names.insert(key.clone(), name.to_owned());
            }
        }
        for link in unique(node.strings("links")) {
            let (service, alias) = link.split_once(':').unwrap_or((&link, &link));
            self.links.push((alias.to_owned(), service.to_owned()));
        }
        for host in unique(node.strings("extra_hosts")) {
            let invalid = || format!("extra_hosts: expected `name=address`, found `{host}`");
            let (name, address) =
                host.split_once('=').or(host.split_once(':')).ok_or_else(invalid)?;
            match address.trim().trim_matches(['[', ']']) {
                "host-gateway" => self.ignored.push(format!("extra_hosts.{name}")),
                address if address.parse::<IpAddr>().is_ok() => {
                    self.extra_hosts.push((name.to_owned(), address.to_owned()));
                }
                _ => return Err(invalid()),
            }
        }
        let hosts = self.extra_hosts.iter().chain(&self.links).map(|(name, _)| name);
        let is_invalid =
            |it: &&String| it.is_empty() || it.contains(|c: char| c <= ' ' || c == '#');
        match hosts.chain(&self.aliases).find(is_invalid) {
            Some(name) => Err(format!("`{}` is not a host name", name.escape_debug())),
            None => Ok(()),
        }
    }
}

pub(super) fn network_owner(service: &Node) -> Option<&str> {
    service.string("network_mode")?.strip_prefix("service:")
}

pub(super) fn within(key: &str) -> impl Fn(String) -> String {
    move |why| format!("{key}: {why}")
}

fn unique<'a>(all: impl Iterator<Item = &'a str>) -> Vec<String> {
    IndexSet::<&str>::from_iter(all).into_iter().map(str::to_owned).collect()
}

/// Without this, a list in the place of a map would read as an empty map.
fn check_shapes(service: &Node) -> Result<(), String> {
    for key in ["build", "deploy", "healthcheck"] {
        service.get(key).map_or(Ok(()), |it| it.expect_map("a map")).map_err(within(key))?;
    }
    for key in ["depends_on", "networks"] {
        let Some(all) = service.get(key) else { continue };
        let each = all.entries().map(|(_, details)| details);
        let checked = [all]
            .into_iter()
            .chain(each)
            .try_for_each(|it| it.expect_map("a list or a map of names"));
        checked.map_err(within(key))?;
    }
    for key in ["extra_hosts", "group_add", "links", "profiles", "tmpfs", "volumes_from"] {
        if service.strings(key).count() < service.list(key).len() {
            return Err(format!("{key}: expected a list of strings"));
        }
    }
    Ok(())
}

fn variables<'a>(node: &'a Node, key: &str) -> Result<Vec<(&'a String, Option<&'a str>)>, String> {
    let expected = "a map, or a list of `NAME=value`; put an entry with `: ` in quotes";
    node.get(key).map_or(Ok(()), |all| all.expect_map(expected)).map_err(within(key))?;
    let variable = |(name, node): (&'a String, &'a Node)| match node.value {
        Value::List(_) | Value::Map(_) => Err(format!("{key}: {name}: expected a string")),
        _ => Ok((name, node.text())),
    };
    node.entries_of(key).map(variable).collect()
}

/// The variables that have a value.
fn assignments(node: &Node, key: &str) -> Result<Vec<(String, String)>, String> {
    let all = variables(node, key)?.into_iter();
    Ok(all.filter_map(|(name, value)| Some((name.clone(), value?.to_owned()))).collect())
}

fn environment(
    name: &str,
    node: &Node,
    loader: &mut Loader<'_>,
) -> Result<IndexMap<String, Option<String>>, String> {
    let (mut defined, own) =
        (Variables::new(), Variables::from_iter(assignments(node, "environment")?));
    for file in node.list("env_file") {
        let path = file.string("path").ok_or("env_file: an entry has no `path`")?;
        let raw = file.string("format") == Some("raw");
        if !loader.env_file(Path::new(path), raw, &own, &mut defined)?
            && file.flag("required").map_err(within("env_file"))? != Some(false)
        {
            let missing = format!("the `env_file` {path} of `{name}` does not exist");
            loader.with.problems.errors.insert(missing);
        }
    }
    let own = variables(node, "environment")?.into_iter();
    let own = own.map(|(name, value)| (name.clone(), value.map(str::to_owned)));
    Ok(defined.into_iter().map(|(name, value)| (name, Some(value))).chain(own).collect())
}

fn build(node: &Node) -> Result<Build, String> {
    let context = node.owned("context")?.unwrap_or_default();
    let dockerfile = node.owned("dockerfile")?.unwrap_or_else(|| "Dockerfile".to_owned());
    Ok(Build {
        dockerfile: joined(Path::new(if is_remote(&context) { "" } else { &context }), &dockerfile),
        context: context.into(),
        inline: node.owned("dockerfile_inline")?,
        args: assignments(node, "args")?,
        target: node.owned("target")?,
    })
}

fn list_of_words(node: &Node, key: &str) -> Result<Vec<String>, String> {
    let words = node.list(key).iter().map(|word| word.text().map(str::to_owned));
    words.collect::<Option<_>>().ok_or(format!("{key}: expected a string or a list of strings"))
}

fn command(
    name: &str,
    node: &Node,
    key: &str,
    problems: &mut Problems,
) -> Result<Option<Vec<String>>, String> {
    let Some(command) = node.get(key) else { return Ok(None) };
    let Some(line) = command.text() else { return list_of_words(node, key).map(Some) };
    let (words, operator) = words::split(line).map_err(within(key))?;
    problems.warnings.extend(operator.map(|operator| {
        format!(
            "the `{key}` of `{name}` ends at `{operator}`, because Compose runs it without a shell"
        )
    }));
    Ok(Some(words))
}

fn hooks(name: &str, service: &Node, problems: &mut Problems) -> Result<Vec<Hook>, String> {
    let hook = |node: &Node| {
        let command = command(name, node, "command", problems)?.filter(|words| !words.is_empty());
        Ok(Hook {
            command: command.ok_or("expected a list of maps, each with a `command`")?,
            user: node.owned("user")?,
            working_dir: node.owned("working_dir")?,
            environment: assignments(node, "environment")?,
        })
    };
    match service.get("post_start") {
        Some(Node { value: Value::List(all), .. }) => all.iter().map(hook).collect(),
        one => one.into_iter().map(hook).collect(),
    }
}

fn health(node: &Node) -> Result<HealthCheck, String> {
    let shell = |rest: &[String]| [&["/bin/sh".to_owned(), "-c".to_owned()], rest].concat();
    let words = list_of_words(node, "test")?;
    let test = match words.split_first().map(|(kind, rest)| (kind.as_str(), rest)) {
        _ if node.is_on("disable")? => Some(Vec::new()),
        None => None,
        Some(_) if node.string("test").is_some() => Some(shell(&words)),
        Some(("NONE", _)) => Some(Vec::new()),
        Some(("CMD", rest @ [_, ..])) => Some(rest.to_vec()),
        Some(("CMD-SHELL", rest @ [_, ..])) => Some(shell(rest)),
        Some(_) => {
            return Err("test: expected `CMD` or `CMD-SHELL` and a command, or `NONE`".into());
        }
    };
    // To Docker, zero means that it is not set.
    let duration = |key| Ok::<_, String>(node.duration(key)?.filter(|it| !it.is_zero()));
    Ok(HealthCheck {
        test,
        interval: duration("interval")?,
        timeout: duration("timeout")?,
        start_period: duration("start_period")?,
        retries: node.parsed("retries", "a number", |it| it.parse().ok())?.filter(|it| *it > 0),
    })
}

fn restart(service: &Node) -> Result<Restart, String> {
    let on_failure = |times: Option<u32>| Restart::OnFailure(times.filter(|times| *times > 0));
    let kind = |text: &str| match text {
        "no" | "none" | "false" => Some(Restart::No),
        "always" | "any" | "unless-stopped" => Some(Restart::Always),
        "on-failure" => Some(on_failure(None)),
        _ => Some(on_failure(Some(text.strip_prefix("on-failure:")?.trim().parse().ok()?))),
    };
    let Some(policy) = service.at(&["deploy", "restart_policy"]) else {
        let expected = "`no`, `always`, `unless-stopped` or `on-failure`";
        return Ok(service.parsed("restart", expected, kind)?.unwrap_or_default());
    };
    let within = within("deploy: restart_policy");
    let times = policy.parsed("max_attempts", "a number", |it| it.parse().ok()).map_err(&within)?;
    Ok(
        match policy.parsed("condition", "`none`, `on-failure` or `any`", kind).map_err(&within)? {
            Some(Restart::OnFailure(_)) => on_failure(times),
            other => other.unwrap_or(Restart::Always),
        },
    )
}

fn replicas(service: &Node) -> Result<u64, String> {
    let count = |node: &Node, key| node.parsed(key, "a number", |it| it.parse::<u64>().ok());
    let deployed = service.get("deploy").map(|deploy| count(deploy, "replicas"));
    match (deployed.transpose().map_err(within("deploy"))?.flatten(), count(service, "scale")?) {
        (Some(one), Some(other)) if one != other => {
            Err("`scale` and `deploy.replicas` differ: remove one".to_owned())
        }
        (one, other) => Ok(one.or(other).unwrap_or(1)),
    }
}

fn ports(service: &Node) -> Result<Vec<Port>, String> {
    let mut all = IndexMap::new();
    for key in ["ports", "expose"] {
        for port in service.list(key) {
            // `[[host:]published:]target[/protocol]`, where a port may be a range.
            let (text, protocol) = match port.text() {
                Some(text) => text.split_once('/').unwrap_or((text, "")),
                None => {
                    (port.string("target").unwrap_or(""), port.string("protocol").unwrap_or(""))
                }
            };
            let first = text.rsplit(':').next().and_then(|range| range.split('-').next());
            let number = first.and_then(|first| first.parse::<u16>().ok()).filter(|it| *it > 0);
            let number = number.ok_or_else(|| format!("{key}: `{text}` is not a port"))?;
            let is_tcp = protocol.is_empty() || protocol.eq_ignore_ascii_case("tcp");
            let host = port.string("published").or_else(|| text.rsplit(':').nth(1));
            let host =
                host.and_then(|range| range.split('-').next()?.parse().ok()).filter(|it| *it > 0);
            let port = Port { number, is_tcp, is_published: key == "ports", host };
            all.entry((number, is_tcp)).or_insert(port);
        }
    }
    Ok(all.into_values().collect())
}

fn mac_address(node: &Node) -> Result<Option<[u8; 6]>, String> {
    if node.string("mac_address") == Some("") {
        return Ok(None);
    }
    node.parsed("mac_address", "a unicast address such as `02:00:00:12:34:56`", |text| {
        let bytes = text.split([':', '-']).map(|byte| u8::from_str_radix(byte, 16).ok());
        let bytes: [u8; 6] = bytes.collect::<Option<Vec<_>>>()?.try_into().ok()?;
        (bytes[0] & 1 == 0 && bytes != [0; 6]).then_some(bytes)
    })
}
