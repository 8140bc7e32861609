//! The programs that store, pull and build images. Their output is the progress.

use super::ImageError;
use super::digest::Digest;
use super::reference::Reference;
use chaos_text::text::without_colours;
use std::collections::VecDeque;
use std::ffi::{OsStr, OsString};
use std::fmt;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;

/// Lines of output that an error repeats.
const LAST_LINES: usize = 12;
const MAX_LINE: u64 = 4_096;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Brand {
    Docker,
    Podman,
    Buildah,
    /// It only pulls, and has no store.
    Skopeo,
}

pub(super) struct Engine {
    pub(super) brand: Brand,
    program: PathBuf,
}

/// The names of the engines in `PATH`, in the order of preference. None of them is started.
pub fn installed_engines() -> Vec<String> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    Engine::installed(&path).map(|engine| engine.brand.to_string()).collect()
}

impl fmt::Display for Brand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Brand::Docker => "docker",
            Brand::Podman => "podman",
            Brand::Buildah => "buildah",
            Brand::Skopeo => "skopeo",
        })
    }
}

impl fmt::Display for Engine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.brand.fmt(f)
    }
}

impl Engine {
    /// `path` is a value of `PATH`.
    pub(super) fn installed(path: &OsStr) -> impl Iterator<Item = Engine> {
        let all = [Brand::Docker, Brand::Podman, Brand::Buildah, Brand::Skopeo];
        all.into_iter().filter_map(move |brand| {
            let program = which::which_in_global(brand.to_string(), Some(path)).ok()?.next()?;
            Some(Engine { brand, program })
        })
    }

    pub(super) fn has_store(&self) -> bool {
        self.brand != Brand::Skopeo
    }

    /// Distributions install Buildah without an OCI runtime, which its default isolation needs.
    pub(super) fn lacks_runtime(&self) -> bool {
        let is_set = |variable| std::env::var_os(variable).is_some();
        self.brand == Brand::Buildah
            && !["BUILDAH_ISOLATION", "BUILDAH_RUNTIME"].into_iter().any(is_set)
            && ["crun", "runc"].iter().all(|runtime| which::which(runtime).is_err())
    }

    pub(super) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.args(args).stdin(Stdio::null());
        command
    }

    /// Returns it if it can reach its daemon or store. The error says why not, and what to do.
    pub(super) fn probe(mut self) -> Result<Engine, String> {
        let output = self.query(match self.brand {
            Brand::Docker => &["version"],
            Brand::Podman | Brand::Buildah => &["images", "--quiet"],
            Brand::Skopeo => &["--version"],
        });
        let output = output.map_err(|why| format!("{self}: {why}\n    {}", self.advice(&why)))?;
        // The package `podman-docker` installs Podman under Docker's name.
        if output.split_once("Client:").is_some_and(|it| it.1.trim_start().starts_with("Podman")) {
            self.brand = Brand::Podman;
        }
        Ok(self)
    }

    /// Docker exits with 1 whatever the cause is.
    fn advice(&self, error: &str) -> String {
        match self.brand {
            Brand::Docker if error.contains("permission denied") => {
                "Ask to join the group `docker` and log in again, or use rootless Docker or Podman.".to_owned()
            }
            Brand::Docker => {
                "Start its daemon, as with `sudo systemctl start docker`, or check `docker context ls`.".to_owned()
            }
            Brand::Podman | Brand::Buildah => format!("Make `{self} images` work for this user."),
            Brand::Skopeo => "Install it again.".to_owned(),
        }
    }

    /// Whether `docker build` runs buildx, and not the legacy builder.
    pub(super) fn uses_buildx(&self) -> bool {
        let setting = std::env::var("DOCKER_BUILDKIT").unwrap_or_default().to_lowercase();
        !["0", "f", "false"].contains(&&*setting) && self.query(&["buildx", "version"]).is_ok()
    }

    /// Removes one of an image's names.
    pub(super) fn untag(&self, name: &str) {
        let _ = self.query(&["rmi", "--no-prune", name]);
    }

    /// The standard output, or the last line of the error output.
    fn query(&self, args: &[&str]) -> Result<String, String> {
        let output = self.command(args).output().map_err(|error| error.to_string())?;
        if output.status.success() {
            return Ok(printable(output.stdout.trim_ascii()));
        }
        let last = output.stderr.trim_ascii().rsplit(|&byte| byte == b'\n').next();
        Err(last.filter(|line| !line.is_empty()).map_or(output.status.to_string(), printable))
    }

    /// The engine's id of an image in its store. That is not always the digest of the configuration.
    pub(super) fn find(&self, reference: &Reference) -> Option<Digest> {
        let local = reference.local().filter(|_| self.brand != Brand::Docker);
        local.into_iter().chain([reference.qualified()]).find_map(|name| self.inspect(&name))
    }

    pub(super) fn inspect(&self, name: &str) -> Option<Digest> {
        let id = match self.brand {
            Brand::Docker | Brand::Podman => {
                self.query(&["image", "inspect", "--format", "{{.Id}}", name])
            }
            Brand::Buildah => {
                self.query(&["inspect", "--type", "image", "--format", "{{.FromImageID}}", name])
            }
            Brand::Skopeo => return None,
        };
        id.ok()?.parse().ok()
    }

    /// Pulls into the engine's store. Skopeo writes to `archive` instead.
    pub(super) fn pull(&self, reference: &Reference, archive: &Path) -> Command {
        let name = reference.qualified();
        let (mut command, insecure) = match self.brand {
            Brand::Docker => (self.command(&["pull"]), None),
            Brand::Podman => (self.command(&["pull"]), Some("--tls-verify=false")),
            Brand::Buildah => {
                (self.command(&["pull", "--policy=always"]), Some("--tls-verify=false"))
            }
            Brand::Skopeo => (self.command(&["copy"]), Some("--src-tls-verify=false")),
        };
        command.args(insecure.filter(|_| reference.is_on_loopback()));
        match self.brand {
            Brand::Skopeo => command.arg(format!("docker://{name}")).arg(transport(archive)),
            _ => command.arg(name),
        };
        command
    }

    /// Writes an image in Docker's format, which unlike OCI's keeps the health check.
    pub(super) fn save(
        &self,
        id: &Digest,
        archive: &Path,
        progress: &dyn Fn(&str),
    ) -> Result<(), ImageError> {
        // Docker's containerd store takes a bare id for a malformed name.
        let id = if self.brand == Brand::Docker { format!("sha256:{id}") } else { id.to_string() };
        if self.brand != Brand::Buildah {
            return run(
                self.command(&["save", &id]),
                Pipe::Output(File::create(archive)?),
                progress,
            );
        }
        let mut command = self.command(&["push", "--quiet", &id]);
        command.arg(transport(archive));
        run(command, Pipe::None, progress)
    }

    pub(super) fn load(&self, archive: &Path, progress: &dyn Fn(&str)) -> Result<(), ImageError> {
        if self.brand != Brand::Buildah {
            return run(self.command(&["load"]), Pipe::Input(File::open(archive)?), progress);
        }
        let mut command = self.command(&["pull", "--quiet"]);
        command.arg(transport(archive));
        run(command, Pipe::None, progress)
    }
}

/// A file that an engine reads or writes through a pipe. Ubuntu's Docker snap may neither open nor inherit a file in a
/// hidden directory such as `~/.cache`.
pub(super) enum Pipe {
    None,
    Input(File),
    Output(File),
}

impl Pipe {
    fn copy(self, child: &mut Child) -> io::Result<u64> {
        match (self, child.stdin.take(), child.stdout.take()) {
            (Pipe::Input(mut file), Some(mut input), _) => match io::copy(&mut file, &mut input) {
                // Its exit code says whether it has read enough.
                Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(0),
                copied => copied,
            },
            (Pipe::Output(mut file), _, Some(mut output)) => io::copy(&mut output, &mut file),
            _ => Ok(0),
        }
    }
}

fn transport(archive: &Path) -> OsString {
    let mut text = OsString::from("docker-archive:");
    text.push(archive);
    text
}

/// Runs a command, and passes on each line of its output. A failure is blamed on the machine.
pub(super) fn run(
    mut command: Command,
    pipe: Pipe,
    progress: &dyn Fn(&str),
) -> Result<(), ImageError> {
    let program =
        Path::new(command.get_program()).file_name().unwrap_or_default().display().to_string();
    let broken =
        |error: io::Error| ImageError::unavailable(format!("cannot run `{program}`: {error}"));
    let (output, writer) = io::pipe().map_err(broken)?;
    command.stdout(writer.try_clone().map_err(broken)?).stderr(writer);
    match pipe {
        Pipe::None => {}
        Pipe::Input(_) => _ = command.stdin(Stdio::piped()),
        Pipe::Output(_) => _ = command.stdout(Stdio::piped()),
    }
    let mut child = command.spawn().map_err(broken)?;
    // It holds the pipe open.
    drop(command);
    let copier = thread::spawn(move || (pipe.copy(&mut child), child.wait()));
    let (mut output, mut line, mut last) = (BufReader::new(output), Vec::new(), VecDeque::new());
    while (&mut output).take(MAX_LINE).read_until(b'\n', &mut line).is_ok_and(|count| count > 0) {
        // A progress bar redraws its line after a carriage return.
        let text = line.trim_ascii_end().rsplit(|&byte| byte == b'\r').next().map(printable);
        if let Some(text) = text.filter(|text| !text.is_empty()) {
            progress(&text);
            last.push_back(text);
            last.drain(..last.len().saturating_sub(LAST_LINES));
        }
        line.clear();
    }
    let (copied, status) = copier.join().expect("copying does not panic");
    let status = copied.and(status).map_err(broken)?;
    if status.success() {
        return Ok(());
    }
    let last: String = last.iter().map(|line| format!("\n  {line}")).collect();
    Err(ImageError::unavailable(format!("`{program}` failed ({status}){last}")))
}

/// Without colors and control characters.
fn printable(line: &[u8]) -> String {
    let line = String::from_utf8_lossy(line);
    without_colours(&line).chars().filter(|&c| c == '\t' || !c.is_control()).collect()
}
