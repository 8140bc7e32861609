//! Where the paths of a service's container are when it runs without one.

use super::script::Secrets;
use crate::campaign::quoted;
use crate::compose::{Image, Mount, Service, Source, Text, joined};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

/// Extensions of files that a service reads but does not write.
const SOURCES: [&str; 14] = [
    "cfg", "cjs", "conf", "ini", "jar", "js", "mjs", "php", "py", "rb", "sh", "toml", "yaml", "yml",
];

pub(super) struct Layout<'a> {
    folder: &'a Path,
    working_dir: PathBuf,
    /// Paths in the container with their origins on the host: bind mounts, then copies.
    sources: Vec<(PathBuf, PathBuf)>,
    volumes: Vec<Volume>,
    /// The host's counterpart of the working directory.
    pub(super) directory: PathBuf,
    /// Paths of the container that are named where they cannot be replaced.
    untranslated: BTreeSet<String>,
}

/// A directory that the service writes to. It moves into the cluster, so that a test leaves the project alone.
struct Volume {
    target: String,
    /// For a shell.
    moved: String,
    is_used: bool,
}

impl<'a> Layout<'a> {
    /// `build` is the context with its Dockerfile. `is_shared` says whether several nodes mount a source.
    pub(super) fn of(
        folder: &'a Path,
        service: &Service,
        build: Option<(&Path, Option<&Image>)>,
        is_shared: impl Fn(&Source) -> bool,
    ) -> Layout<'a> {
        let (context, image) =
            (build.map(|(context, _)| context), build.and_then(|(_, image)| image));
        let working_dir = service.working_dir.as_ref().map(PathBuf::from);
        let working_dir = working_dir.or_else(|| image?.working_dir.clone()).unwrap_or("/".into());
        let argv = service.argv(image);
        let runs_from = |mount: &Mount| {
            let mut paths = argv.iter().map(|word| joined(&working_dir, &word.to_string()));
            paths.any(|path| path.starts_with(&mount.target) && is_source(&path))
        };
        let (mut sources, mut volumes) = (Vec::new(), Vec::new());
        for mount in &service.mounts {
            match &mount.source {
                Source::Bind(source)
                    if mount.read_only
                        || is_source(source)
                        || Some(source.as_path()) == context
                        || working_dir.starts_with(&mount.target)
                        || runs_from(mount) =>
                {
                    sources.push((PathBuf::from(&mount.target), source.clone()));
                }
                _ if mount.target.ends_with("/node_modules") => {}
                source => volumes.push(Volume::of(source, &mount.target, is_shared(source))),
            }
        }
        if let Some((context, image)) = context.zip(image) {
            let copies = image.copies.iter();
            sources.extend(
                copies.map(|it| (it.target.clone(), joined(context, &it.source.to_string_lossy()))),
            );
            let unmounted = image
                .volumes
                .iter()
                .filter(|it| service.mounts.iter().all(|own| own.target != **it));
            volumes.extend(unmounted.map(|target| Volume::of(&Source::Anonymous, target, false)));
        }
        let (directory, untranslated) =
            (context.unwrap_or(Path::new(".")).to_owned(), BTreeSet::new());
        let mut layout = Layout { folder, working_dir, sources, volumes, directory, untranslated };
        if let Some(found) =
            layout.on_host(&layout.working_dir).filter(|it| folder.join(it).is_dir())
        {
            layout.directory = found;
        }
        layout
    }

    /// Whether the working directory or a word of the command comes from the project.
    pub(super) fn has_code(&self, argv: &[Text]) -> bool {
        let paths = argv.iter().map(|word| joined(&self.working_dir, &word.to_string()));
        let mut paths = paths.chain([self.working_dir.clone()]);
        paths.any(|path| {
            self.on_host(&path).is_some() && (path == self.working_dir || is_source(&path))
        })
    }

    fn on_host(&self, path: &Path) -> Option<PathBuf> {
        self.sources.iter().find_map(|(target, source)| {
            let rest = path.strip_prefix(target).ok()?;
            if self.folder.join(source).is_file() {
                // `COPY file directory/` keeps the file's name.
                let is_it = Some(rest.as_os_str()) == source.file_name()
                    || (path == target && path != self.working_dir);
                return is_it.then(|| source.clone());
            }
            Some(joined(source, &rest.to_string_lossy())).filter(|it| self.folder.join(it).exists())
        })
    }

    /// The way from the working directory back to the project's, for a shell.
    fn root(&self) -> String {
        let parts = self.directory.components().filter(|part| *part != Component::CurDir);
        let is_plain = parts.clone().all(|part| matches!(part, Component::Normal(_)))
            && !self.directory.ancestors().any(|it| self.folder.join(it).is_symlink());
        if is_plain { "../".repeat(parts.count()) } else { r#""$OLDPWD"/"#.to_owned() }
    }

    /// A value as one shell word, with its paths translated.
    pub(super) fn word(&mut self, text: &Text, secrets: &mut Secrets) -> String {
        let root = self.root();
        let mut word = String::new();
        for piece in text.pieces() {
            let literal = piece.reference.is_none().then_some(piece.text.as_str());
            let moved = literal.and_then(|literal| self.in_volume(literal));
            let moved = moved.or_else(|| self.in_project(text.literal()?));
            if let (None, Some(literal)) = (&moved, literal) {
                let targets = self.sources.iter().map(|(target, _)| target.to_string_lossy());
                let targets =
                    targets.chain(self.volumes.iter().map(|it| it.target.as_str().into()));
                let is_named = |target: &str| {
                    let mut paths = literal.split([' ', '=', '"', '\'', '>']);
                    target != "/" && paths.any(|path| Path::new(path).starts_with(target))
                };
                self.untranslated.extend(targets.filter(|it| is_named(it)).map(String::from));
            }
            word += &moved.unwrap_or_else(|| secrets.quote(piece, &root));
        }
        if word.is_empty() { quoted("") } else { word }
    }

    /// `/data/a`, `--dir=/data` or `sqlite:////data/a`
    fn in_volume(&mut self, text: &str) -> Option<String> {
        self.volumes.iter_mut().find_map(|volume| {
            let (before, after) = text.split_once(&volume.target)?;
            let starts = before.is_empty()
                || ["=", ":", "://", ":///"].iter().any(|it| before.ends_with(it));
            let is_path =
                starts && (after.is_empty() || after.starts_with('/')) && !text.contains(' ');
            volume.is_used |= is_path;
            is_path.then(|| part(before) + &volume.moved + &part(after))
        })
    }

    /// `/app/main.py` or `--config=/etc/app.toml`
    fn in_project(&self, text: &str) -> Option<String> {
        let (flag, path) = text.split_at(text.find("=/").map_or(0, |at| at + 1));
        if path.is_empty()
            || (!path.starts_with('/') && self.folder.join(&self.directory).join(path).exists())
        {
            return None;
        }
        let found = self.on_host(&joined(&self.working_dir, path))?;
        // With `COPY . /`, a URL prefix such as `/api` would pass for a directory.
        let is_copied_to = |(target, _): &(PathBuf, PathBuf)| {
            target.parent().is_some() && Path::new(path).starts_with(target)
        };
        if !self.folder.join(&found).is_file() && !self.sources.iter().any(is_copied_to) {
            return None;
        }
        let below = match self.directory == Path::new(".") {
            true => Some(found.as_path()),
            false => found.strip_prefix(&self.directory).ok(),
        };
        let (start, rest) = match below {
            _ if found.is_absolute() => (String::new(), found.as_path()),
            Some(rest) => ("./".to_owned(), rest),
            None => (self.root(), found.as_path()),
        };
        Some(part(flag) + &start + &part(&rest.to_string_lossy()))
    }

    /// The commands that prepare the paths which [`Layout::word`] has returned.
    pub(super) fn setup(&self) -> Vec<String> {
        let used = self.volumes.iter().filter(|volume| volume.is_used);
        let mut lines: Vec<String> =
            used.map(|volume| format!("mkdir -p {}", volume.moved)).collect();
        if self.directory != Path::new(".") {
            let directory = self.directory.to_string_lossy();
            let start = if directory.starts_with('-') { "./" } else { "" };
            lines.push(format!("cd {start}{} || exit", quoted(&directory)));
        }
        lines
    }

    pub(super) fn notes(&self, name: &str) -> Vec<String> {
        let unused = self.volumes.iter().filter(|volume| !volume.is_used).map(|volume| {
            format!(
                "the volume {} of `{name}` is left out: make it keep these files in $CHAOS_DATA",
                volume.target
            )
        });
        let named = self.untranslated.iter().map(|path| {
            format!("`{name}` names {path}, which exists only in its container: change that in its `run`")
        });
        unused.chain(named).collect()
    }
}

impl Volume {
    fn of(source: &Source, target: &str, is_shared: bool) -> Volume {
        let name = match source {
            Source::Volume(name) => name.clone(),
            Source::Bind(path) => path.to_string_lossy().into_owned(),
            Source::Anonymous => target.to_owned(),
        };
        let name = name.replace(|c: char| !c.is_alphanumeric() && c != '-', "_");
        let parent = if is_shared { "CHAOS_SHARED" } else { "CHAOS_DATA" };
        Volume {
            target: target.to_owned(),
            moved: format!(r#""${parent}"/{name}"#),
            is_used: false,
        }
    }
}

/// Quotes a part of a word.
fn part(text: &str) -> String {
    if text.is_empty() { String::new() } else { quoted(text) }
}

fn is_source(path: &Path) -> bool {
    path.extension().is_some_and(|found| SOURCES.iter().any(|known| found == *known))
}
