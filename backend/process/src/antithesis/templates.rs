//! Finds the commands of test templates, in images or in a directory of the host.

use crate::container::{Container, Manifest, Source};
use crate::image::Store;
use chaos_plan::plan::server::{RolePlan, ServerPlan};
use chaos_plan::plan::template::{CommandKind, Templates};
use chaos_workload::{TemplateFile, Workload};
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Each directory in it is a template.
const IN_IMAGES: &str = "/opt/antithesis/test/v1";

/// The prefix of a file that commands use.
const HELPER: &str = "helper_";

/// The faults of a container that only runs test commands.
const OF_NETWORK: [&str; 3] = ["partition", "links", "slow-link"];

/// The entries of a directory with their permissions. None for one that is no regular file.
type Listing = BTreeMap<String, Option<u32>>;

/// Adds the templates to a workload without a client, whose images are pinned. Returns warnings.
///
/// # Errors
/// If it asks for templates and there are none.
pub fn find(workload: &mut Workload) -> Result<Vec<String>, String> {
    let Some(server) = workload.target.server_mut().filter(|it| it.client.is_none()) else {
        return Ok(Vec::new());
    };
    let mut found = Found::default();
    let place = match server.templates.clone() {
        Some(Templates::InImages(false)) => return Ok(Vec::new()),
        Some(Templates::Directory(directory)) => {
            found
                .on_host(Path::new(&directory))
                .map_err(|error| format!("templates: `{directory}`: {error}"))?;
            format!("`{directory}`")
        }
        Some(Templates::InImages(true)) | None => {
            found
                .in_images(server)
                .map_err(|error| format!("cannot read the test templates: {error}"))?;
            format!("`{IN_IMAGES}` of any container")
        }
    };
    let has_main_driver = found.has_main_driver();
    let all = std::mem::take(&mut found.files);
    let has_test = |file: &TemplateFile| {
        has_main_driver
            || all
                .iter()
                .any(|other| other.template == file.template && other.kind != CommandKind::First)
    };
    workload.templates = all.iter().filter(|file| has_test(file)).cloned().collect();
    if workload.templates.is_empty() && (server.templates.is_some() || !found.warnings.is_empty()) {
        // On the host, `first_` alone is no test.
        let prefixes: Vec<&str> = CommandKind::PREFIXES
            [usize::from(server.template_directory().is_some())..]
            .iter()
            .map(|(prefix, _)| *prefix)
            .collect();
        let why = found.warnings.first().map_or_default(|it| format!("; {it}"));
        let prefixes = prefixes.join(", ");
        return Err(format!(
            "no test command in {place}: expected executables that begin with {prefixes}{why}"
        ));
    }
    let unused = all.iter().filter(|file| !has_test(file)).map(|file| {
        format!("`{}` does not run, because its template has no other command", file.path)
    });
    let ignored = found.ignored.iter().map(|path| {
        format!("`{path}` does not run, because its name has no prefix of a test command; that of a helper is `{HELPER}`")
    });
    Ok(found.warnings.iter().cloned().chain(unused).chain(ignored).collect())
}

#[derive(Default)]
struct Found {
    files: Vec<TemplateFile>,
    warnings: Vec<String>,
    /// Executables that are neither commands nor helpers, and thus perhaps misspelt.
    ignored: Vec<String>,
}

impl Found {
    /// See [`Template::is_main_driver`](chaos_plan::plan::template::Template::is_main_driver). A file that does not run may have
    /// been meant as the driver.
    fn has_main_driver(&self) -> bool {
        self.warnings.is_empty()
            && self.files.iter().all(|file| file.kind == CommandKind::First && file.role.is_some())
    }

    /// The directory has templates, or is one.
    fn on_host(&mut self, directory: &Path) -> io::Result<()> {
        let directory = &Path::new(".").join(directory);
        let listing = list_host(directory)?;
        for (template, _) in listing.iter().filter(|(name, _)| directory.join(name).is_dir()) {
            let path = directory.join(template);
            self.add(template, None, &path, &list_host(&path)?);
        }
        self.add("main", None, directory, &listing);
        Ok(())
    }

    fn in_images(&mut self, server: &mut ServerPlan) -> io::Result<()> {
        let Some(pinned) = &server.pinned else { return Ok(()) };
        let store = Store::open()?;
        let manifest = Manifest::load(&store, pinned)?;
        for (role, container) in manifest.containers.iter().filter(|(_, it)| !it.lifecycle.is_job) {
            let list = |path: &Path| list_container(&store, &manifest, container, path);
            for template in list(Path::new(IN_IMAGES))?.keys() {
                let path = Path::new(IN_IMAGES).join(template);
                self.add(template, Some(role), &path, &list(&path)?);
            }
        }
        if server.roles.len() > 1 {
            for role in &mut server.roles {
                self.spare_client(role, &manifest);
            }
        }
        Ok(())
    }

    /// To kill the test's client would only lose what it knows. Harnesses exclude a main driver from all faults.
    fn spare_client(&self, role: &mut RolePlan, manifest: &Manifest) {
        if self.files.iter().all(|file| file.role.as_ref() != Some(&role.name)) {
            return;
        }
        let container = &manifest.containers[&role.name];
        let has_ports = !container.lifecycle.ports.is_empty();
        if container.network.owner.is_some() && (self.has_main_driver() || !has_ports) {
            role.faults = Some(Vec::new());
        } else if self.has_main_driver() {
            role.faults.get_or_insert_default();
        } else if !has_ports {
            role.faults.get_or_insert_with(|| OF_NETWORK.map(str::to_owned).into());
        }
    }

    fn add(&mut self, template: &str, role: Option<&str>, directory: &Path, listing: &Listing) {
        for (name, mode) in listing {
            let Some(is_executable) = mode.map(|it| it & 0o111 != 0) else { continue };
            let path = directory.join(name).to_string_lossy().into_owned();
            let Some(kind) = CommandKind::of_file(name) else {
                self.ignored.extend((is_executable && !name.starts_with(HELPER)).then_some(path));
                continue;
            };
            if !is_executable {
                self.warnings.push(format!("`{path}` does not run, because it is not executable"));
                continue;
            }
            let (template, name, role) =
                (template.to_owned(), name.clone(), role.map(str::to_owned));
            self.files.push(TemplateFile { template, name, kind, role, path });
        }
    }
}

fn list_host(directory: &Path) -> io::Result<Listing> {
    let entry = |entry: fs::DirEntry| {
        let file = entry.path().metadata().ok().filter(fs::Metadata::is_file);
        (entry.file_name().to_string_lossy().into_owned(), file.map(|it| it.permissions().mode()))
    };
    Ok(fs::read_dir(directory)?.flatten().map(entry).collect())
}

/// A directory as a container sees it, with its bind mounts.
fn list_container(
    store: &Store,
    manifest: &Manifest,
    container: &Container,
    path: &Path,
) -> io::Result<Listing> {
    let binds =
        container.mounts.iter().filter_map(|mount| match (&mount.source, &manifest.files) {
            (Source::Files { name, .. }, Some(files)) => {
                Some((Path::new(&mount.target), files, name))
            }
            _ => None,
        });
    let (mut tree, mut inside) = (&container.tree, path.to_owned());
    let mut mounted = Listing::new();
    for (target, files, name) in binds {
        if let Ok(rest) = path.strip_prefix(target) {
            (tree, inside) = (files, PathBuf::from(name).join(rest));
        } else if let Some(first) = target.strip_prefix(path).ok().and_then(|it| it.iter().next()) {
            let mode = store
                .list(files, "/")?
                .remove(name)
                .flatten()
                .filter(|_| target.parent() == Some(path));
            mounted.insert(first.to_string_lossy().into_owned(), mode);
        }
    }
    let mut listing = store.list(tree, &inside.to_string_lossy())?;
    listing.append(&mut mounted);
    Ok(listing)
}
