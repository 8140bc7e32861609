//! Builds an image from a Dockerfile, with an engine and its layer cache.

use super::ImageError;
use super::digest::Digest;
use super::engine::{self, Brand, Engine};
use super::resolve::Pull;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::Command;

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
        Ok(Job { build, context, file, text })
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

    /// The names after `FROM` that are not stages, with build arguments substituted.
    pub(super) fn bases(&self) -> Vec<String> {
        let text = String::from_utf8_lossy(&self.text).replace("\\\n", " ");
        let (mut variables, mut stages, mut bases) = (BTreeMap::new(), Vec::new(), Vec::new());
        let mut in_stage = false;
        for line in text.lines() {
            let mut words = line.split_whitespace().filter(|word| !word.starts_with("--"));
            let instruction = words.next().unwrap_or_default();
            if instruction.eq_ignore_ascii_case("ARG") && !in_stage {
                for (name, default) in words.map(|it| it.split_once('=').unwrap_or((it, ""))) {
                    let given = self.build.args.iter().rfind(|arg| arg.0 == name);
                    let default = substitute(default.trim_matches(['"', '\'']), &variables);
                    variables.insert(name, given.map_or(default, |arg| arg.1.clone()));
                }
            } else if instruction.eq_ignore_ascii_case("FROM") {
                in_stage = true;
                let base = substitute(words.next().unwrap_or_default(), &variables);
                if base != "scratch" && !stages.contains(&base) && !bases.contains(&base) {
                    bases.push(base);
                }
                stages.extend(words.nth(1).map(str::to_lowercase));
            }
        }
        bases
    }

    /// Returns the engine's id of the image. `replaced` maps names after `FROM` to images in the engine's store.
    pub(super) fn run(
        &self,
        engine: &Engine,
        (tag, pull): (&str, Pull),
        replaced: &[(String, String)],
        scratch: &Path,
        progress: &dyn Fn(&str),
    ) -> Result<Digest, ImageError> {
        let (brand, id_file) = (engine.brand, scratch.join("id"));
        let mut command = match brand {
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
            (Pull::Always, _) if !replaced.is_empty() => None,
            (Pull::Always, Brand::Docker) => Some("--pull"),
            (Pull::Always, _) => Some("--pull-always"),
            (Pull::Never, Brand::Podman | Brand::Buildah) => Some("--pull-never"),
            _ => None,
        });
        command.arg(format!("--tag={tag}")).arg("--iidfile").arg(&id_file);
        command.args(self.build.target.iter().map(|target| format!("--target={target}")));
        command.args(
            self.build.args.iter().map(|(name, value)| format!("--build-arg={name}={value}")),
        );
        for (base, image) in replaced {
            command.arg(format!("--build-context={base}=docker-image://{image}"));
        }
        self.pass_files(brand, scratch, &mut command)?;
        command.arg(&self.context);
        engine::run(command, progress).map_err(|error| ImageError::usage(error.message))?;
        let id = fs::read_to_string(id_file).and_then(|id| id.trim().parse());
        id.map_err(|error| ImageError::unavailable(format!("`{brand}` reported no image: {error}")))
    }

    /// Docker has no option for the ignore file, but prefers the one beside the Dockerfile.
    fn pass_files(&self, brand: Brand, scratch: &Path, command: &mut Command) -> io::Result<()> {
        let ignored = self.ignore_file(brand);
        let copy = scratch.join("Dockerfile");
        fs::write(&copy, &self.text)?;
        let original = self.file.as_ref().filter(|_| brand != Brand::Docker || ignored.is_none());
        command.arg("--file").arg(original.unwrap_or(&copy));
        if let Some(patterns) = ignored {
            let path = copy.with_added_extension("dockerignore");
            fs::write(&path, patterns)?;
            if brand != Brand::Docker {
                command.arg("--ignorefile").arg(path);
            }
        }
        Ok(())
    }

    /// The project's patterns and the excluded paths, if any of those is in the context.
    fn ignore_file(&self, brand: Brand) -> Option<Vec<u8>> {
        let pattern = |path: &PathBuf| {
            let path = std::path::absolute(path).ok()?;
            let (existing, real) =
                path.ancestors().find_map(|it| Some((it, it.canonicalize().ok()?)))?;
            let path = real.join(path.strip_prefix(existing).ok()?);
            let inside = path.strip_prefix(&self.context).ok()?.to_str()?;
            let escape = |text: String, c: char| text.replace(c, &format!("\\{c}"));
            let escaped = "\\*?[]".chars().fold(inside.to_owned(), escape);
            (!inside.is_empty() && !inside.contains('\n')).then(|| format!("\n/{escaped}"))
        };
        let ours: String = self.build.excluded.iter().filter_map(pattern).collect();
        let candidates = [
            self.file.as_ref().map(|file| file.with_added_extension("dockerignore")),
            (brand != Brand::Docker).then(|| self.context.join(".containerignore")),
            Some(self.context.join(".dockerignore")),
        ];
        let theirs = candidates.into_iter().flatten().find(|path| path.exists());
        // If theirs cannot be read, the engine reports that.
        let theirs = theirs.map_or(Ok(Vec::new()), fs::read).ok()?;
        (!ours.is_empty()).then(|| [&theirs, ours.as_bytes(), b"\n"].concat())
    }
}

/// Replaces `$NAME`, `${NAME}` and `${NAME:-default}`.
fn substitute(text: &str, variables: &BTreeMap<&str, String>) -> String {
    let pattern =
        regex_lite::Regex::new(r"\$(?:(\w+)|\{(\w+)(?::-([^}]*))?\})").expect("it is valid");
    let value = |found: &regex_lite::Captures| {
        let group = |index| found.get(index).map(|it| it.as_str());
        let value = group(1).or(group(2)).and_then(|name| variables.get(name));
        value.map(String::as_str).filter(|it| !it.is_empty()).or(group(3)).unwrap_or("").to_owned()
    };
    pattern.replace_all(text, value).into_owned()
}
