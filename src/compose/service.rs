//! A service, from the short or long syntax of each of its keys.

use super::dockerfile::Image;
use super::text::Text;
use super::yaml::{Map, Node, Value};
use super::{Problems, joined};
use indexmap::IndexMap;
use std::path::{Path, PathBuf};

/// The keys that [`Service`] has fields for.
const KNOWN: [&str; 18] = [
    "build",
    "command",
    "container_name",
    "depends_on",
    "entrypoint",
    "env_file",
    "environment",
    "expose",
    "extends",
    "hostname",
    "image",
    "links",
    "networks",
    "ports",
    "profiles",
    "scale",
    "volumes",
    "working_dir",
];

/// A service. Paths on the host are relative to the project's directory, or absolute.
#[derive(Clone, Debug, Default)]
pub struct Service {
    pub name: String,
    pub image: Option<String>,
    pub build: Option<Build>,
    pub entrypoint: Option<Vec<Text>>,
    pub command: Option<Vec<Text>>,
    pub working_dir: Option<String>,
    /// From `env_file` and `environment`. `None` is a pass-through variable that is not set.
    pub environment: IndexMap<String, Option<Text>>,
    /// The container's side of `ports`, followed by `expose`.
    pub ports: Vec<Port>,
    pub mounts: Vec<Mount>,
    /// From `depends_on` and `links`.
    pub depends_on: IndexMap<String, Condition>,
    /// Its other host names: `container_name`, `hostname`, and those in `networks`.
    pub aliases: Vec<String>,
    /// The names by which it knows other services, from `links`.
    pub link_aliases: Vec<String>,
    pub replicas: u64,
    pub profiles: Vec<String>,
    pub restart: Option<String>,
    /// Its other keys, and `restart`.
    pub other_keys: Vec<String>,
}

#[derive(Clone, Debug, Default)]
pub struct Build {
    pub context: PathBuf,
    /// What the Dockerfile says, if it could be read.
    pub image: Option<Image>,
}

/// A port of a container, or the first of a range.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Port {
    pub number: u16,
    pub is_tcp: bool,
    pub is_published: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    pub source: Source,
    pub target: String,
    pub read_only: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    Bind(PathBuf),
    Volume(String),
    /// An anonymous volume or a tmpfs.
    Anonymous,
}

/// What a service waits for in one that it depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    Started,
    Healthy,
    Completed,
}

impl Service {
    /// Reads a [normalized](normalize) service, except for what is in other files.
    pub(super) fn read(
        name: &str,
        node: &Node,
        problems: &mut Problems,
    ) -> Result<Service, String> {
        let strings = |key| node.list(key).iter().filter_map(Node::text).map(Text::to_string);
        let replicas =
            node.get("deploy").and_then(|it| it.string("replicas")).or(node.string("scale"));
        let replicas = replicas.map_or(Ok(1), |count| {
            count.parse().map_err(|_| format!("expected a number of replicas, found `{count}`"))
        });
        let networks = node.get("networks").into_iter().flat_map(Node::entries);
        let aliases = networks.flat_map(|(_, network)| network.list("aliases"));
        let aliases =
            ["container_name", "hostname"].iter().filter_map(|key| node.get(key)).chain(aliases);
        let is_known = |key: &str, value: &Node| {
            KNOWN.contains(&key)
                || key.starts_with("x-")
                || (key == "deploy" && value.entries().all(|(key, _)| key == "replicas"))
        };
        let others = node.entries().filter(|(key, value)| !is_known(key, value));
        let mut mounts = IndexMap::new();
        for volume in node.list("volumes") {
            let mount = mount(volume).ok_or("a volume has no `target`")?;
            mounts.insert(mount.target.clone(), mount);
        }
        Ok(Service {
            name: name.to_owned(),
            image: node.string("image"),
            entrypoint: command(name, node, "entrypoint", problems)?,
            command: command(name, node, "command", problems)?,
            working_dir: node.string("working_dir"),
            ports: ports(name, node, problems),
            mounts: mounts.into_values().collect(),
            depends_on: dependencies(node)?,
            aliases: aliases.filter_map(Node::text).map(Text::to_string).collect(),
            link_aliases: strings("links")
                .filter_map(|it| Some(it.split_once(':')?.1.to_owned()))
                .collect(),
            replicas: replicas?,
            profiles: strings("profiles").collect(),
            restart: node.string("restart"),
            other_keys: others.map(|(key, _)| key.clone()).collect(),
            ..Service::default()
        })
    }

    /// The program and its arguments. A service's own `entrypoint` also discards the image's `CMD`.
    pub fn argv(&self, image: Option<&Image>) -> Vec<Text> {
        let entrypoint = self.entrypoint.as_ref().or(image.map(|image| &image.entrypoint));
        let inherited = image.filter(|_| self.entrypoint.is_none()).map(|image| &image.command);
        let mut words = entrypoint.cloned().unwrap_or_default();
        words.extend(self.command.as_ref().or(inherited).into_iter().flatten().cloned());
        words
    }
}

/// Rewrites short syntax as long syntax, and paths as seen from the project's directory, so that definitions
/// from different files can be merged. `directory` is that of the service's file.
pub(super) fn normalize(service: &mut Node, directory: &Path) {
    let rebase = |node: Option<&mut Node>| {
        if let Some(Node { value: Value::Scalar(path), .. }) = node {
            *path = joined(directory, &path.to_string()).to_string_lossy().as_ref().into();
        }
    };
    for key in ["environment", "depends_on", "networks"] {
        as_map(service.get_mut(key));
    }
    if let Some(build) = service.get_mut("build") {
        as_long(build, "context");
        as_map(build.get_mut("args"));
        rebase(build.get_mut("context"));
    }
    for file in elements(service.get_mut("env_file")) {
        as_long(file, "path");
        rebase(file.get_mut("path"));
    }
    for volume in elements(service.get_mut("volumes")) {
        if let Some(short) = volume.text().map(Text::to_string) {
            volume.value = long_volume(&short);
        }
        if volume.string("type").as_deref() == Some("bind") {
            rebase(volume.get_mut("source"));
        }
    }
}

/// Turns a list of `NAME=value` or `NAME` into a map.
fn as_map(node: Option<&mut Node>) {
    let Some(node) = node else { return };
    let Value::List(all) = &node.value else { return };
    let pairs = all.iter().filter_map(Node::text).map(Text::assignment);
    let entry =
        |(name, value): (_, Option<_>)| (name, value.map_or(Value::Null, Value::Scalar).into());
    node.value = Value::Map(pairs.map(entry).collect());
}

/// Turns a single value into a map with this key.
fn as_long(node: &mut Node, key: &str) {
    if node.text().is_some() {
        let value = std::mem::take(&mut node.value);
        node.value = Value::Map(Map::from([(key.to_owned(), value.into())]));
    }
}

/// Turns a single value into a list, and returns the elements.
fn elements(node: Option<&mut Node>) -> &mut [Node] {
    let Some(node) = node else { return &mut [] };
    if node.text().is_some() {
        node.value = Value::List(vec![std::mem::take(&mut node.value).into()]);
    }
    if let Value::List(all) = &mut node.value { all } else { &mut [] }
}

/// `[source:]target[:options]`
fn long_volume(short: &str) -> Value {
    let mut parts = short.splitn(3, ':');
    let (first, second) = (parts.next().unwrap_or_default(), parts.next());
    let read_only = parts.next().is_some_and(|options| options.split(',').any(|it| it == "ro"));
    let is_path = second.is_some() && first.starts_with(['.', '/', '~']);
    let keys = [
        ("type", Some(if is_path { "bind" } else { "volume" })),
        ("source", second.and(Some(first))),
        ("target", second.or(Some(first))),
        ("read_only", read_only.then_some("true")),
    ];
    let entry = |(key, value): (&str, Option<&str>)| {
        Some((key.to_owned(), Value::Scalar(value?.into()).into()))
    };
    Value::Map(keys.into_iter().filter_map(entry).collect())
}

fn mount(volume: &Node) -> Option<Mount> {
    let source = match (volume.string("type").as_deref(), volume.string("source")) {
        (Some("bind"), Some(path)) => Source::Bind(path.into()),
        (_, Some(name)) => Source::Volume(name),
        (_, None) => Source::Anonymous,
    };
    let target = joined(Path::new("/"), &volume.string("target")?).to_string_lossy().into_owned();
    Some(Mount { source, target, read_only: volume.string("read_only").as_deref() == Some("true") })
}

fn command(
    name: &str,
    node: &Node,
    key: &str,
    problems: &mut Problems,
) -> Result<Option<Vec<Text>>, String> {
    let expected = || format!("{key}: expected a string or a list of strings");
    match node.get(key).map(|node| &node.value) {
        None => Ok(None),
        Some(Value::List(words)) => {
            let words = words.iter().map(|word| word.text().cloned().ok_or_else(expected));
            words.collect::<Result<_, _>>().map(Some)
        }
        Some(Value::Scalar(line)) => {
            let (words, operator) = line.words().map_err(|why| format!("{key}: {why}"))?;
            problems.warnings.extend(operator.map(|operator| {
                format!("the `{key}` of `{name}` ends at `{operator}`, because Compose runs it without a shell")
            }));
            Ok(Some(words))
        }
        Some(_) => Err(expected()),
    }
}

impl Port {
    /// `[[host:]published:]target[/protocol]`, where a port may be a range.
    pub(super) fn parse(text: &str, is_published: bool) -> Option<Port> {
        let (ports, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
        let number =
            ports.rsplit(':').next()?.split('-').next()?.parse().ok().filter(|it| *it > 0)?;
        Some(Port { number, is_tcp: protocol.eq_ignore_ascii_case("tcp"), is_published })
    }
}

fn ports(name: &str, node: &Node, problems: &mut Problems) -> Vec<Port> {
    let mut all = Vec::new();
    for key in ["ports", "expose"] {
        for port in node.list(key) {
            let long = || {
                let protocol = port.string("protocol").unwrap_or_else(|| "tcp".to_owned());
                format!("{}/{protocol}", port.string("target").unwrap_or_default())
            };
            let text = port.text().map_or_else(long, Text::to_string);
            match Port::parse(&text, key == "ports") {
                Some(port) => all.push(port),
                None => drop(
                    problems
                        .errors
                        .insert(format!("`{text}` in `{key}` of `{name}` is not a port")),
                ),
            }
        }
    }
    all
}

fn dependencies(node: &Node) -> Result<IndexMap<String, Condition>, String> {
    let mut all = IndexMap::new();
    for link in node.list("links").iter().filter_map(Node::text).map(Text::to_string) {
        all.insert(link.split(':').next().unwrap_or_default().to_owned(), Condition::Started);
    }
    for (name, details) in node.get("depends_on").into_iter().flat_map(Node::entries) {
        let condition = match details.string("condition").as_deref() {
            None | Some("service_started") => Condition::Started,
            Some("service_healthy") => Condition::Healthy,
            Some("service_completed_successfully") => Condition::Completed,
            Some(other) => return Err(format!("depends_on: unknown condition `{other}`")),
        };
        all.insert(name.clone(), condition);
    }
    Ok(all)
}
