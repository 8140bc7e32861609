//! What a service mounts: volumes, tmpfs, configs and secrets.

use super::service::{Service, within};
use super::syntax::binds;
use super::variables::Interpolator;
use super::yaml::{Node, Value};
use super::{Problems, check_name, joined, units};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The sockets of container engines.
const ENGINES: [&str; 5] =
    ["docker.sock", "docker.sock.raw", "podman.sock", "containerd.sock", "crio.sock"];
/// Directories that show the state of the host's kernel or engine, with what is below them.
const LIVE: [&str; 4] = ["/dev", "/proc", "/sys", "/var/lib/docker"];
/// Directories that contain the engine's socket.
const AROUND_ENGINE: [&str; 4] = ["/", "/run", "/var", "/var/run"];
const HARMLESS: [&str; 4] = ["/dev/null", "/dev/random", "/dev/urandom", "/dev/zero"];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    pub source: Source,
    /// An absolute path without `.` and `..`.
    pub target: String,
    pub read_only: bool,
    /// Whether the file of a bind must exist. Otherwise it is created as a directory.
    pub is_required: bool,
    /// Of [`Source::Content`]: 0o444 if it is not given.
    pub mode: Option<u32>,
    /// Whether it comes from `secrets`.
    pub is_secret: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// Also a secret or config from a `file`, and a volume whose `driver_opts` bind a directory.
    Bind(PathBuf),
    /// By its key in the top-level `volumes`, which is a valid file name.
    Volume(String),
    Anonymous,
    Tmpfs {
        size: Option<u64>,
        mode: Option<u32>,
    },
    /// A file with this text: a secret or config from `environment` or `content`.
    Content(String),
}

/// Sets the mounts of a service, except for those of `volumes_from`.
pub(super) fn read(
    service: &mut Service,
    node: &Node,
    project: &Node,
    with: &mut Interpolator,
) -> Result<(), String> {
    let mut reader = Reader { service, project, problems: &mut with.problems };
    let mut all = Vec::new();
    for volume in node.list("volumes") {
        all.extend(reader.volume(volume).map_err(within("volumes"))?);
    }
    all.extend(node.strings("tmpfs").map(|short| reader.tmpfs(short)));
    for (kind, directory) in [("configs", "/"), ("secrets", "/run/secrets")] {
        for one in node.list(kind) {
            let mut reader = Reader { service, project, problems: &mut with.problems };
            let mount = reader.file(kind, directory, one).map_err(within(kind))?;
            with.spend(mount.as_ref().map_or(0, Mount::size))?;
            all.extend(mount);
        }
    }
    service.mounts = in_order(all);
    for mount in service.mounts.clone() {
        if let Source::Bind(path) = &mount.source {
            review_bind(service, path);
        }
    }
    Ok(())
}

/// Keeps the last mount of each target. Parents come first.
pub(super) fn in_order(mounts: impl IntoIterator<Item = Mount>) -> Vec<Mount> {
    let by_target = mounts.into_iter().map(|mount| (mount.target.clone(), mount));
    BTreeMap::from_iter(by_target).into_values().collect()
}

/// Whether a top-level resource is managed outside the project. An older syntax has a map there.
pub(super) fn is_external(resource: &Node) -> Result<bool, String> {
    match resource.get("external") {
        Some(Node { value: Value::Map(_), .. }) => Ok(true),
        _ => resource.is_on("external"),
    }
}

impl Mount {
    fn new(source: Source, directory: &str, target: &str) -> Mount {
        let target = joined(Path::new(directory), target).to_string_lossy().into_owned();
        Mount { source, target, read_only: false, is_required: false, mode: None, is_secret: false }
    }

    /// Roughly its size in memory.
    pub(super) fn size(&self) -> usize {
        let source = match &self.source {
            Source::Bind(path) => path.as_os_str().len(),
            Source::Volume(text) | Source::Content(text) => text.len(),
            Source::Anonymous | Source::Tmpfs { .. } => 0,
        };
        size_of::<Mount>() + self.target.len() + source
    }
}

fn review_bind(service: &mut Service, path: &Path) {
    let shown = path.display();
    let is_one_of = |all: &[&str]| all.iter().any(|known| path == Path::new(known));
    if ENGINES.iter().any(|socket| path.ends_with(socket)) {
        service.refuse(&format!(
            "mounts the socket of a container engine, `{shown}`: chaos runs no engine, and the host's is outside the test"
        ));
    } else if is_one_of(&AROUND_ENGINE)
        || (LIVE.iter().any(|live| path.starts_with(live)) && !is_one_of(&HARMLESS))
    {
        service.refuse(&format!(
            "mounts `{shown}` of the host: a node sees neither the host's processes nor its devices and sockets"
        ));
    }
}

/// Its methods return `None` for a mount that is refused, or that has an error among the problems.
struct Reader<'a> {
    service: &'a mut Service,
    project: &'a Node,
    problems: &'a mut Problems,
}

impl<'a> Reader<'a> {
    fn definition(&self, kind: &str, name: &str) -> Result<&'a Node, String> {
        let found = self.project.get(kind).and_then(|all| all.entry(name));
        found.ok_or_else(|| format!("`{name}` is not in the top-level `{kind}`"))
    }

    fn volume(&mut self, node: &Node) -> Result<Option<Mount>, String> {
        let target = node.owned("target")?.ok_or("an entry has no `target`")?;
        let options = node.get("tmpfs").cloned().unwrap_or_default();
        let source = match (node.string("type"), node.owned("source")?) {
            _ if node.at(&["volume", "subpath"]).is_some() => {
                self.service.refuse(&format!(
                    "mounts a `subpath` of a volume at `{target}`: chaos mounts only whole volumes"
                ));
                None
            }
            (Some("bind"), Some(path)) => Some(Source::Bind(path.into())),
            (Some("bind"), None) => return Err(format!("the bind at `{target}` has no `source`")),
            (Some("volume"), Some(name)) => self.named(&name)?,
            (Some("volume"), None) => Some(Source::Anonymous),
            (Some("tmpfs"), _) => {
                let size = options.bytes("size")?.filter(|size| *size > 0);
                Some(Source::Tmpfs { size, mode: options.mode("mode")? })
            }
            (Some(other), _) => {
                self.service.refuse(&format!(
                    "has a mount of type `{other}` at `{target}`: chaos knows `bind`, `volume` and `tmpfs`"
                ));
                None
            }
            (None, _) => return Err(format!("the mount at `{target}` has no `type`")),
        };
        for [kind, key] in [["volume", "nocopy"], ["bind", "propagation"], ["bind", "recursive"]] {
            if node.at(&[kind, key]).is_some_and(|it| it.text() != Some("false")) {
                self.service.ignored.push(format!("volumes.{kind}.{key}"));
            }
        }
        let read_only = node.is_on("read_only")?;
        Ok(source.map(|source| Mount { read_only, ..Mount::new(source, "/", &target) }))
    }

    fn named(&mut self, name: &str) -> Result<Option<Source>, String> {
        let hint = |why| format!("{why}; a path starts with `./`");
        let volume = self.definition("volumes", name).map_err(hint)?;
        check_name(name)?;
        if is_external(volume)? {
            let empty =
                format!("the volume `{name}` is external, but each run starts with an empty one");
            self.problems.warnings.insert(empty);
        }
        let is_local = volume.owned("driver")?.is_none_or(|driver| driver == "local");
        let options = volume.get("driver_opts").filter(|it| it.entries().next().is_some());
        match options.map(|options| (options, options.string("device"))) {
            None if is_local => {}
            Some((options, Some(device))) if is_local && binds(options) => {
                return Ok(Some(Source::Bind(device.into())));
            }
            Some((options, _)) if is_local && options.string("type") == Some("tmpfs") => {
                let on_disk = format!("the volume `{name}` is a tmpfs, but chaos keeps it on disk");
                self.problems.warnings.insert(on_disk);
            }
            _ => {
                self.service.refuse(&format!(
                    "mounts the volume `{name}`, whose `driver` or `driver_opts` name storage outside the test"
                ));
                return Ok(None);
            }
        }
        Ok(Some(Source::Volume(name.to_owned())))
    }

    /// `target[:option,…]`
    fn tmpfs(&mut self, short: &str) -> Mount {
        let (target, options) = short.split_once(':').unwrap_or((short, ""));
        let (mut size, mut mode, mut read_only) = (None, None, false);
        for option in options.split(',') {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            match (name, units::bytes(value), units::mode(value, 8)) {
                ("size", Some(bytes), _) => size = Some(bytes).filter(|size| *size > 0),
                ("mode", _, Some(bits)) => mode = Some(bits),
                ("ro" | "rw", ..) => read_only = name == "ro",
                ("" | "exec", ..) => {}
                _ => self.service.ignored.push(format!("tmpfs.{name}")),
            }
        }
        Mount { read_only, ..Mount::new(Source::Tmpfs { size, mode }, "/", target) }
    }

    /// A secret or a config.
    fn file(&mut self, kind: &str, directory: &str, node: &Node) -> Result<Option<Mount>, String> {
        let name = node.owned("source")?.ok_or("an entry has no `source`")?;
        let definition = self.definition(kind, &name)?;
        let noun = kind.trim_end_matches('s');
        let mut unapplied = vec!["uid", "gid"];
        let (source, mode) = match (definition.string("file"), definition.string("content")) {
            _ if is_external(definition)? || definition.get("driver").is_some() => {
                self.service.refuse(&format!(
                    "uses the external {noun} `{name}`, which only a swarm has: define it by `file` or `environment`"
                ));
                return Ok(None);
            }
            (Some(path), _) => {
                // Compose binds the file as it is.
                unapplied.push("mode");
                (Source::Bind(path.into()), None)
            }
            (None, Some(text)) => (Source::Content(text.to_owned()), node.mode("mode")?),
            (None, None) => {
                let nothing = || format!("`{name}` has no `file`, `environment` or `content`");
                let variable = definition.string("environment").ok_or_else(nothing)?;
                let unset = format!("the variable `{variable}` of the {noun} `{name}` is not set");
                self.problems.errors.insert(unset);
                return Ok(None);
            }
        };
        let unapplied = unapplied.into_iter().filter(|key| node.get(key).is_some());
        self.service.ignored.extend(unapplied.map(|key| format!("{kind}.{key}")));
        let target = node.owned("target")?.unwrap_or(name);
        Ok(Some(Mount {
            read_only: true,
            is_required: true,
            is_secret: kind == "secrets",
            mode,
            ..Mount::new(source, directory, &target)
        }))
    }
}
