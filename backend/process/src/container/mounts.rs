//! Decides where each mount of a project lives, and collects the project's files that must be copied.

use super::manifest::{Mount, Source, User};
use crate::compose::{self, Project, Service};
use crate::image::{self, Content, Entry};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

pub(super) struct Mounts<'a> {
    project: &'a Project,
    /// The project after the fault `upgrade`.
    upgraded: &'a Project,
    directory: &'a Path,
    /// Those of the user's environment.
    secrets: &'a BTreeMap<String, String>,
    /// The project's files that are mounted.
    pub(super) entries: Vec<Entry>,
    /// What the directories on disks and on the drive stand for, by their numbers.
    names: Vec<String>,
    pub(super) warnings: BTreeSet<String>,
}

impl<'a> Mounts<'a> {
    pub(super) fn new(
        [project, upgraded]: [&'a Project; 2],
        directory: &'a Path,
        secrets: &'a BTreeMap<String, String>,
    ) -> Mounts<'a> {
        let (entries, names, warnings) = Default::default();
        Mounts { project, upgraded, directory, secrets, entries, names, warnings }
    }

    /// The first file that a service needs, but that does not exist.
    pub(super) fn missing<'s>(&self, service: &'s Service) -> Option<&'s Path> {
        service.mounts.iter().filter(|mount| mount.is_required).find_map(|mount| {
            match &mount.source {
                compose::Source::Bind(path) if !self.directory.join(path).exists() => Some(&**path),
                _ => None,
            }
        })
    }

    /// Those of a service and of its image, parents first.
    pub(super) fn of(
        &mut self,
        service: &Service,
        config: &image::Config,
        user: &User,
    ) -> Vec<Mount> {
        let mut mounts = Vec::new();
        for mount in &service.mounts {
            let (source, target) = (self.source(service, mount, user), mount.target.clone());
            mounts.push(Mount { source, target, read_only: mount.read_only });
        }
        for target in &config.volumes {
            let target = compose::joined(Path::new("/"), target).to_string_lossy().into_owned();
            if mounts.iter().all(|mount| mount.target != target) {
                let name = self.name(format!("anonymous {target}"));
                let source = Source::Volume { name, is_shared: false, is_seeded: true };
                mounts.push(Mount { source, target, read_only: false });
            }
        }
        mounts.sort_by(|one, other| Path::new(&one.target).cmp(Path::new(&other.target)));
        mounts
    }

    fn source(&mut self, service: &Service, mount: &compose::Mount, user: &User) -> Source {
        let mut owner = (user.uid, user.gid);
        let (key, content, is_shared) = match &mount.source {
            compose::Source::Tmpfs { size, mode } => {
                return Source::Tmpfs { size: *size, mode: *mode };
            }
            compose::Source::Anonymous => {
                let name = self.name(format!("anonymous {}", mount.target));
                return Source::Volume { name, is_shared: false, is_seeded: true };
            }
            compose::Source::Volume(volume) => {
                let is_shared = self.is_shared(mount, &format!("the volume `{volume}`"));
                let name = self.name(format!("volume {volume}"));
                return Source::Volume { name, is_shared, is_seeded: true };
            }
            compose::Source::Content(text) => {
                let key = format!("content {} {} {text}", service.name, mount.target);
                if self.secrets.values().any(|secret| text.contains(secret)) {
                    let (name, mode) = (self.name(key), mount.mode.unwrap_or(0o644));
                    return Source::Text { name, text: text.clone(), mode };
                }
                (key, Content::Bytes(text.clone().into_bytes()), false)
            }
            compose::Source::Bind(path) if path.starts_with("/dev") => {
                return Source::Device(path.clone());
            }
            compose::Source::Bind(written) => {
                let path = compose::joined(self.directory, &written.to_string_lossy());
                let is_shared = self.is_shared(mount, &format!("`{}`", written.display()));
                if mount.read_only && !path.exists() {
                    let (path, target) = (written.display(), &mount.target);
                    self.warnings.insert(format!(
                        "`{path}` does not exist, so `{target}` is an empty directory"
                    ));
                }
                // Docker creates a missing one.
                if !path.exists() || fs::read_dir(&path).is_ok_and(|mut all| all.next().is_none()) {
                    let name = self.name(format!("directory {}", path.display()));
                    return Source::Volume { name, is_shared, is_seeded: false };
                }
                if user.uid == 0 {
                    // Its entrypoint may switch to the developer's id.
                    let own = path.metadata().map_or(owner, |it| (it.uid(), it.gid()));
                    owner = if own.0.max(own.1) <= u16::MAX.into() { own } else { (1000, 1000) };
                }
                self.warn_of_nesting(service, written);
                let view =
                    if is_shared { String::new() } else { format!("{owner:?} {:?}", mount.mode) };
                (format!("bind {} {view}", path.display()), Content::Path(path), is_shared)
            }
        };
        let name = self.name(key);
        if self.entries.iter().all(|entry| entry.path != name) {
            self.entries.push(Entry { path: name.clone(), content, owner, mode: mount.mode });
        }
        Source::Files { name, is_shared }
    }

    /// Whether several nodes mount the same in any of their versions, and one of them may write.
    fn is_shared(&mut self, mount: &compose::Mount, label: &str) -> bool {
        let (mut nodes, mut is_written) = (0, false);
        for service in &self.project.services {
            let new = self.upgraded.services.iter().filter(|new| new.name == service.name);
            let mounts = service.mounts.iter().chain(new.flat_map(|new| &new.mounts));
            let mut same = mounts.filter(|it| it.source == mount.source).peekable();
            nodes += same.peek().map_or(0, |_| service.replicas);
            is_written |= same.any(|it| !it.read_only);
        }
        let is_shared = nodes > 1 && is_written;
        let warning = || {
            format!(
                "{label} is shared by several containers, so power cuts and disk faults do not reach it"
            )
        };
        self.warnings.extend(is_shared.then(warning));
        is_shared
    }

    fn warn_of_nesting(&mut self, service: &Service, path: &Path) {
        let whole = |path: &Path| compose::joined(self.directory, &path.to_string_lossy());
        let others = self.project.services.iter().filter(|other| other.name != service.name);
        for mount in others.flat_map(|other| &other.mounts).filter(|mount| !mount.read_only) {
            if let compose::Source::Bind(outer) = &mount.source
                && outer != path
                && whole(path).starts_with(whole(outer))
            {
                let (path, outer) = (path.display(), outer.display());
                self.warnings.insert(format!(
                    "`{path}` is a copy of its own, without what other services write to `{outer}`"
                ));
            }
        }
    }

    /// The name of a directory, which is the same for the same key.
    fn name(&mut self, key: String) -> String {
        let index = self.names.iter().position(|known| *known == key).unwrap_or(self.names.len());
        if index == self.names.len() {
            self.names.push(key);
        }
        format!("mount-{index}")
    }
}
