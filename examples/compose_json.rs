//! Prints how chaos reads a Compose project, for `backend/formats/src/compose/compare.py`.
//!
//! ```text
//! cargo run --example compose_json -- DIRECTORY [FILE]...
//! ```

#![allow(clippy::disallowed_methods, reason = "an edge: it reads the project's files")]

use chaos_cli::compose::{Mount, Project, Selection, Service, Source, read_text};
use serde_json::{Map, Value, json};
use std::collections::BTreeMap;
use std::error::Error;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

fn main() -> Result<(), Box<dyn Error>> {
    let mut arguments = std::env::args_os().skip(1).map(PathBuf::from);
    let directory = arguments.next().ok_or("name the project's directory")?.canonicalize()?;
    let files = |path: &Path| read_text(File::open(directory.join(path))?);
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let named = Vec::from_iter(arguments);
    let project = Project::load_files(
        &files,
        &std::env::vars().collect(),
        &named,
        Selection::default(),
        &name,
    )?;
    let services: Map<_, _> =
        project.services.iter().map(|it| (it.name.clone(), service(it))).collect();
    let (errors, warnings) = (project.problems.errors, project.problems.warnings);
    let all = json!({ "name": project.name, "services": services, "errors": errors, "warnings": warnings });
    println!("{all:#}");
    Ok(())
}

fn service(it: &Service) -> Value {
    let seconds = |time: Option<Duration>| time.map(|time| time.as_secs_f64());
    let build = it.build.as_ref().map(|it| {
        json!({
            "context": it.context, "dockerfile": it.dockerfile, "inline": it.inline, "target": it.target,
            "args": BTreeMap::from_iter(it.args.clone()),
        })
    });
    let health = it.health.as_ref().map(|it| {
        json!({
            "test": it.test, "interval": seconds(it.interval), "timeout": seconds(it.timeout),
            "start_period": seconds(it.start_period), "retries": it.retries,
        })
    });
    let ports = Vec::from_iter(it.ports.iter().map(|it| (it.number, it.is_tcp, it.is_published)));
    let depends_on =
        BTreeMap::from_iter(it.depends_on.iter().map(|(name, it)| (name, format!("{it:?}"))));
    let mounts = BTreeMap::from_iter(it.mounts.iter().map(|it| (&it.target, mount(it))));
    json!({
        "image": it.image, "build": build, "pull_policy": it.pull_policy, "entrypoint": it.entrypoint,
        "command": it.command, "working_dir": it.working_dir, "environment": BTreeMap::from_iter(&it.environment),
        "user": it.user, "group_add": it.group_add, "init": it.init, "read_only": it.read_only,
        "shm_size": it.shm_size, "sysctls": BTreeMap::from_iter(it.sysctls.clone()), "mounts": mounts,
        "hostname": it.hostname, "container_name": it.container_name, "aliases": it.aliases,
        "networks": it.networks, "addresses": it.addresses, "extra_hosts": it.extra_hosts, "links": it.links,
        "ports": ports, "depends_on": depends_on, "health": health, "restart": format!("{:?}", it.restart),
        "stop_signal": it.stop_signal, "stop_grace_period": seconds(it.stop_grace_period),
        "replicas": it.replicas, "profiles": it.profiles, "ignored": it.ignored, "refused": it.refused,
    })
}

fn mount(it: &Mount) -> Value {
    let source = match &it.source {
        Source::Bind(path) => json!(["bind", path]),
        Source::Volume(name) => json!(["volume", name]),
        Source::Anonymous => json!(["volume", null]),
        Source::Tmpfs { size, mode } => json!(["tmpfs", size, mode]),
        Source::Content(text) => json!(["content", text, it.mode]),
    };
    json!({ "source": source, "read_only": it.read_only })
}
