//! Builds an image from a Dockerfile, with an engine and its layer cache.

use super::ImageError;
use super::bases::bases;
use super::digest::Digest;
use super::engine::{self, Brand, Engine, Pipe};
use super::resolve::Pull;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const NOT_LOADED: &str = "the build succeeded, but its image is not in Docker's store: select another builder, \
    as with `BUILDX_BUILDER=default`";

/// How to build an image.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Build {
    pub context: PathBuf,
    pub dockerfile: Dockerfile,
    pub args: Vec<(String, String)>,
    pub target: Option<String>,
    /// Paths to leave out of the context, such as the reports. They need not exist.
    pub excluded: Vec<PathBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Dockerfile {
    /// Absolute, or relative to the context.
    Path(PathBuf),
    Inline(String),
}

/// A build whose inputs exist.
pub(super) struct Job<'a> {
    build: &'a Build,
    context: PathBuf,
    file: Option<PathBuf>,
    text: Vec<u8>,
    is_rebased: bool,
}

impl<'a> Job<'a> {
    pub(super) fn new(build: &'a Build) -> Result<Job<'a>, ImageError> {
        let unreadable = |what: &str, path: &Path, error: io::Error| {
            ImageError::usage(format!("cannot read the {what} `{}`: {error}", path.display()))
        };
        let context = build.context.canonicalize();
        let context = context.map_err(|it| unreadable("build context", &build.context, it))?;
        let (file, text) = match &build.dockerfile {
            Dockerfile::Inline(text) => (None, text.clone().into_bytes()),
            Dockerfile::Path(path) => {
                let path = context.join(path);
                let text = fs::read(&path).map_err(|it| unreadable("Dockerfile", &path, it))?;
                (Some(path), text)
            }
        };
        Ok(Job { build, context, file, text, is_rebased: false })
    }

    /// The Dockerfile, for messages.
    pub(super) fn source(&self) -> String {
        self.file
            .as_ref()
            .map_or("its inline Dockerfile".to_owned(), |it| format!("`{}`", it.display()))
    }

    /// Identifies the build, but not the state of its files.
    pub(super) fn key(&self) -> String {
        format!("{:?}", (&self.context, &self.file, &self.build.args, &self.build.target))
    }

    /// Replaces each base image for which `replacement` returns another name.
    pub(super) fn rebase(
        &mut self,
        replacement: impl Fn(&str) -> Result<Option<String>, ImageError>,
    ) -> Result<(), ImageError> {
        let Ok(text) = str::from_utf8(&self.text) else { return Ok(()) };
        for base in bases(text, &self.build.args).into_iter().rev() {
            if let Some(name) = replacement(&base.name)? {
                self.text.splice(base.span, name.into_bytes());
                self.is_rebased = true;
            }
        }
        Ok(())
    }

    /// Returns the engine's id of the image.
    pub(super) fn run(
        &self,
        engine: &Engine,
        tag: &str,
        pull: Pull,
        scratch: &Path,
        progress: &dyn Fn(&str),
    ) -> Result<Digest, ImageError> {
        let (brand, id_file) = (engine.brand, scratch.join("id"));
        let mut command = match brand {
            // A builder in a container would keep the image to itself.
            Brand::Docker if engine.uses_buildx() => engine.command(&["build", "--load"]),
            Brand::Docker => engine.command(&["build"]),
            _ => engine.command(&["build", "--format=docker", "--layers"]),
        };
        if engine.lacks_runtime() {
            progress("neither crun nor runc is installed: buildah runs the steps in a chroot");
            command.arg("--isolation=chroot");
        }
        // An attestation holds the time of the build, which would change the id.
        command.env("BUILDX_NO_DEFAULT_ATTESTATIONS", "1");
        command.args(match (pull, brand) {
            // No registry has the replacement.
            (Pull::Always, _) if self.is_rebased => None,
            (Pull::Always, Brand::Docker) => Some("--pull"),
            (Pull::Always, _) => Some("--pull-always"),
            (Pull::Never, Brand::Podman | Brand::Buildah) => Some("--pull-never"),
            _ => None,
        });
        command.arg(format!("--tag={tag}"));
        // With the containerd store, buildx before 0.36 writes an id that Docker cannot resolve. `tag` may name the
        // result of an earlier or a concurrent build, so this one gets a second, unique name.
        let unique = Digest::of(scratch.as_os_str().as_encoded_bytes());
        let unique = format!("localhost/chaos-build:{}", unique.short());
        match brand {
            Brand::Docker => command.arg(format!("--tag={unique}")),
            _ => command.arg("--iidfile").arg(&id_file),
        };
        command.args(self.build.target.iter().map(|target| format!("--target={target}")));
        command.args(
            self.build.args.iter().map(|(name, value)| format!("--build-arg={name}={value}")),
        );
        let visible = if brand == Brand::Docker { self.excluded_directory() } else { None };
        let input =
            self.pass_files(brand, visible.as_ref().map_or(scratch, TempDir::path), &mut command)?;
        command.arg(&self.context);
        engine::run(command, input, progress).map_err(|error| ImageError::usage(error.message))?;
        if brand == Brand::Docker {
            let id = engine.inspect(&unique);
            engine.untag(&unique);
            return id.ok_or_else(|| ImageError::unavailable(NOT_LOADED));
        }
        let id = fs::read_to_string(id_file).and_then(|id| id.trim().parse());
        id.map_err(|error| ImageError::unavailable(format!("`{brand}` reported no image: {error}")))
    }

    /// A directory in an excluded part of the context. Unlike the cache, even a [confined](Pipe) Docker can read it.
    fn excluded_directory(&self) -> Option<TempDir> {
        let parent = self.context.join(self.excluded().next()?);
        fs::create_dir_all(&parent).ok()?;
        TempDir::with_prefix_in("build-", parent).ok()
    }

    /// Docker has no option for the ignore file, but prefers the one beside the Dockerfile.
    fn pass_files(&self, brand: Brand, scratch: &Path, command: &mut Command) -> io::Result<Pipe> {
        let excluded = self.excluded_patterns();
        if let Some(file) = self.file.as_ref().filter(|_| excluded.is_empty() && !self.is_rebased) {
            command.arg("--file").arg(file);
            return Ok(Pipe::None);
        }
        let candidates = [
            self.file.as_ref().map(|file| file.with_added_extension("dockerignore")),
            (brand != Brand::Docker).then(|| self.context.join(".containerignore")),
            Some(self.context.join(".dockerignore")),
        ];
        let theirs = candidates.into_iter().flatten().find(|path| path.exists());
        let is_usual = theirs.as_ref().is_none_or(|path| path.ends_with(".dockerignore"));
        let theirs = theirs.map_or(Ok(Vec::new()), fs::read)?;
        let (copy, ignore) = (scratch.join("Dockerfile"), scratch.join("Dockerfile.dockerignore"));
        fs::write(&copy, &self.text)?;
        if brand == Brand::Docker && is_usual && excluded.is_empty() {
            command.args(["--file", "-"]);
            return File::open(copy).map(Pipe::Input);
        }
        fs::write(&ignore, [&theirs, excluded.as_bytes(), b"\n"].concat())?;
        command.arg("--file").arg(copy);
        if brand != Brand::Docker {
            command.arg("--ignorefile").arg(ignore);
        }
        Ok(Pipe::None)
    }

    /// The excluded paths that are in the context, relative to it.
    fn excluded(&self) -> impl Iterator<Item = String> {
        self.build.excluded.iter().filter_map(|path| {
            let path = std::path::absolute(path).ok()?;
            let (existing, real) =
                path.ancestors().find_map(|it| Some((it, it.canonicalize().ok()?)))?;
            let path = real.join(path.strip_prefix(existing).ok()?);
            let inside = path.strip_prefix(&self.context).ok()?.to_str()?;
            (!inside.is_empty() && !inside.contains('\n')).then(|| inside.to_owned())
        })
    }

    /// The same as lines of an ignore file.
    fn excluded_patterns(&self) -> String {
        let escape = |text: String, c: char| text.replace(c, &format!("\\{c}"));
        // Podman does not remove a leading `/` from the lines of `--ignorefile`.
        let line = |path| {
            let path = "\\*?[]".chars().fold(path, escape);
            format!("\n{}{path}", if path.starts_with(['!', '#', ' ']) { "\\" } else { "" })
        };
        self.excluded().map(line).collect()
    }
}
