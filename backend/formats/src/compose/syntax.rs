//! Rewrites short syntax as long syntax, and paths as seen from the project's directory, so that definitions from
//! different files merge by one rule: maps merge, lists grow, and scalars are replaced.

use super::joined;
use super::variables::{Interpolator, Variables};
use super::yaml::{Map, Node, Value};
use std::path::Path;

const TOP_LEVEL: [&str; 9] = [
    "configs", "include", "models", "name", "networks", "secrets", "services", "version", "volumes",
];

/// What a file's relative paths and variables refer to.
pub(super) struct Origin<'a> {
    pub(super) directory: &'a Path,
    pub(super) scope: &'a Variables,
    pub(super) with: &'a mut Interpolator,
}

impl Origin<'_> {
    pub(super) fn normalize(&mut self, document: &mut Node) -> Result<(), String> {
        document.expect_map("keys such as `services`")?;
        let is_known = |key: &str| TOP_LEVEL.contains(&key) || key.starts_with("x-");
        if let Some((key, _)) = document.entries().find(|(key, _)| !is_known(key)) {
            let has_services = document.entries().any(|(key, _)| key == "services");
            let advice =
                if has_services { "" } else { ". If it is a service, put it under `services`" };
            return Err(format!(
                "unknown key `{key}`, expected one of: {}{advice}",
                TOP_LEVEL.join(", ")
            ));
        }
        for kind in ["services", "volumes", "networks", "secrets", "configs"] {
            let Some(all) = document.get_mut(kind) else { continue };
            all.expect_map("a map of names").map_err(|why| format!("{kind}: {why}"))?;
            for (name, node) in all.entries_mut() {
                let done = node.expect_map("a map of keys").and_then(|()| match kind {
                    "services" => self.service(node),
                    "secrets" | "configs" => self.secret(node),
                    _ => Ok(()),
                });
                done.map_err(|why| format!("{kind}: {name}: {why}"))?;
            }
        }
        for (_, volume) in document.get_mut("volumes").into_iter().flat_map(Node::entries_mut) {
            if let Some(options) = volume.get_mut("driver_opts").filter(|it| binds(it)) {
                self.rebase(options.get_mut("device"))?;
            }
        }
        for include in elements(document.get_mut("include")) {
            as_long(include, "path");
            self.rebase(include.get_mut("project_directory"))?;
            for key in ["path", "env_file"] {
                elements(include.get_mut(key))
                    .iter_mut()
                    .try_for_each(|it| self.rebase(Some(it)))?;
            }
        }
        Ok(())
    }

    fn secret(&mut self, secret: &mut Node) -> Result<(), String> {
        if let Some(name) = secret.string("environment")
            && let Some(value) = self.with.lookup(name, &[self.scope])?
        {
            secret.insert("content", Value::Text(value));
        }
        self.rebase(secret.get_mut("file"))
    }

    fn service(&mut self, service: &mut Node) -> Result<(), String> {
        self.variables(service.get_mut("environment"))?;
        for key in ["sysctls", "labels", "annotations", "networks"] {
            as_map(service.get_mut(key));
        }
        long_dependencies(service.get_mut("depends_on"));
        long_hosts(service.get_mut("extra_hosts"));
        for key in ["command", "entrypoint"] {
            replaces(service.get_mut(key));
        }
        replaces(service.get_mut("healthcheck").and_then(|check| check.get_mut("test")));
        elements(service.get_mut("tmpfs"));
        for hook in elements(service.get_mut("post_start")) {
            self.variables(hook.get_mut("environment"))?;
        }
        if let Some(extends) = service.get_mut("extends") {
            as_long(extends, "service");
            self.rebase(extends.get_mut("file"))?;
        }
        if let Some(build) = service.get_mut("build") {
            as_long(build, "context");
            self.variables(build.get_mut("args"))?;
            self.rebase(build.get_mut("context"))?;
        }
        for file in elements(service.get_mut("env_file")) {
            as_long(file, "path");
            self.rebase(file.get_mut("path"))?;
        }
        for key in ["secrets", "configs"] {
            elements(service.get_mut(key)).iter_mut().for_each(|one| as_long(one, "source"));
        }
        for volume in elements(service.get_mut("volumes")) {
            if let Some(short) = volume.text() {
                volume.value = long_volume(short).map_err(|why| format!("volumes: {why}"))?;
            }
            if volume.string("type") == Some("bind") {
                self.rebase(volume.get_mut("source"))?;
            }
        }
        Ok(())
    }

    /// A name without a value is passed through, whatever an earlier file says.
    fn variables(&mut self, mut node: Option<&mut Node>) -> Result<(), String> {
        as_map(node.as_deref_mut());
        for (name, node) in node.into_iter().flat_map(Node::entries_mut) {
            if matches!(node.value, Value::Null) {
                node.value =
                    self.with.lookup(name, &[self.scope])?.map_or(Value::Null, Value::Text);
                node.replaces = true;
            }
        }
        Ok(())
    }

    fn rebase(&mut self, node: Option<&mut Node>) -> Result<(), String> {
        let Some(node) = node else { return Ok(()) };
        let Some(path) = node.text().filter(|path| !is_remote(path)) else { return Ok(()) };
        let path = match path.strip_prefix('~') {
            Some(rest) => {
                let unset = || format!("`{path}` starts with `~`, but `HOME` is not set");
                let home = self.scope.get("HOME").ok_or_else(unset)?;
                joined(Path::new(home), rest.trim_start_matches('/'))
            }
            None => joined(self.directory, path),
        };
        self.with.spend(path.as_os_str().len())?;
        node.value = Value::Text(path.to_string_lossy().into_owned());
        Ok(())
    }
}

pub(super) fn is_remote(path: &str) -> bool {
    path.contains("://") || path.starts_with("git@") || path.starts_with("github.com/")
}

/// Whether these `driver_opts` make a volume a bind mount.
pub(super) fn binds(options: &Node) -> bool {
    options.string("o").is_some_and(|all| all.split(',').any(|it| it == "bind" || it == "rbind"))
}

fn replaces(node: Option<&mut Node>) {
    if let Some(node) = node {
        node.replaces = true;
    }
}

fn map<'a>(keys: impl IntoIterator<Item = (&'a str, &'a str)>) -> Value {
    let entry = |(key, text): (&str, &str)| (key.to_owned(), Value::Text(text.to_owned()).into());
    Value::Map(keys.into_iter().map(entry).collect())
}

/// Turns a list of `NAME=value` or `NAME` into a map. Any other list stays, and is refused later.
fn as_map(node: Option<&mut Node>) {
    let Some(node) = node else { return };
    let Value::List(all) = &node.value else { return };
    let entry = |node: &Node| {
        Some(match node.text()?.split_once('=') {
            Some((name, value)) => (name.to_owned(), Value::Text(value.to_owned()).into()),
            None => (node.text()?.to_owned(), Node::default()),
        })
    };
    if let Some(entries) = all.iter().map(entry).collect() {
        node.value = Value::Map(entries);
    }
}

/// Turns a single value into a map with this key.
fn as_long(node: &mut Node, key: &str) {
    if let Some(text) = node.text() {
        node.value = map([(key, text)]);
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

/// The short syntax states its defaults, so it overrides the condition of an earlier file.
fn long_dependencies(node: Option<&mut Node>) {
    let Some(node) = node.filter(|node| matches!(node.value, Value::List(_))) else { return };
    as_map(Some(node));
    for (_, details) in node.entries_mut() {
        details.value = map([("condition", "service_started"), ("required", "true")]);
    }
}

/// Turns a map of `extra_hosts` into a list, because a later file adds addresses to a name.
fn long_hosts(node: Option<&mut Node>) {
    let Some(node) = node.filter(|node| matches!(node.value, Value::Map(_))) else { return };
    let pairs = node.entries().flat_map(|(name, _)| {
        node.strings(name).map(move |address| Value::Text(format!("{name}={address}")).into())
    });
    node.value = Value::List(pairs.collect());
}

/// `[source:]target[:options]`
fn long_volume(short: &str) -> Result<Value, String> {
    let parts: Vec<&str> = short.split(':').collect();
    let (source, target, options) = match parts[..] {
        _ if parts.contains(&"") || parts.len() > 3 => {
            return Err(format!("expected `[source:]target[:options]`, found `{short}`"));
        }
        [source, target, ref options @ ..] => (Some(source), target, options.first()),
        _ => (None, short, None),
    };
    let has = |option| options.is_some_and(|all| all.split(',').any(|it| it == option));
    let is_path = source.is_some_and(|source| source.starts_with(['.', '/', '~']));
    let keys = [("type", if is_path { "bind" } else { "volume" }), ("target", target)];
    let keys = keys.into_iter().chain(source.map(|source| ("source", source)));
    let mut long = Node::from(map(keys.chain(has("ro").then_some(("read_only", "true")))));
    if has("nocopy") {
        let nocopy = Map::from([("nocopy".to_owned(), Value::Text("true".to_owned()).into())]);
        long.insert("volume", Value::Map(nocopy));
    }
    Ok(long.value)
}
