//! Gets the source of Linux from Debian's package, for machines that reach only their apt mirror.
//!
//! Stable releases have old kernels, so newer suites are read too. They get package lists of their own: those of the
//! machine do not change, and no root is needed. apt verifies the signatures.

use super::command::run;
use super::error::{BuildError, in_file};
use super::version::TESTED;
use chaos_plan::interrupt::Interrupt;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const SUITES: [&str; 3] = ["sid", "testing", "stable-backports"];
const KEYS: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// The machine's mirror of Debian, by the label of its signed release. The URLs of other repositories also end in
/// `/debian`.
pub(super) fn mirror(interrupt: &Interrupt) -> Option<String> {
    let query = ["indextargets", "--format", "$(REPO_URI)", "Label: Debian"];
    let urls = run(interrupt, Command::new("apt-get").args(query)).ok()?;
    urls.lines().next().map(str::to_owned)
}

/// Returns the tarball of a tested version, in `work`. No other version is downloaded.
pub(super) fn download(
    mirror: Option<&str>,
    work: &Path,
    interrupt: &Interrupt,
    report: &dyn Fn(&str),
) -> Result<PathBuf, BuildError> {
    let (apt, package) = find(mirror, work, interrupt, report)?;
    report(&format!("downloading Debian's {package}"));
    let downloads = work.join("downloads");
    fs::create_dir(&downloads).map_err(in_file(&downloads))?;
    run(interrupt, apt.command("apt-get").args(["download", &package]).current_dir(&downloads))?;
    for archive in fs::read_dir(&downloads).map_err(in_file(&downloads))?.flatten() {
        run(
            interrupt,
            Command::new("dpkg").arg("-x").arg(archive.path()).arg(work.join("package")),
        )?;
    }
    Ok(work.join(format!("package/usr/src/{package}.tar.xz")))
}

fn find(
    mirror: Option<&str>,
    work: &Path,
    interrupt: &Interrupt,
    report: &dyn Fn(&str),
) -> Result<(Apt, String), BuildError> {
    let suites = mirror.iter().flat_map(|mirror| SUITES.map(|suite| (mirror, suite)));
    let newer = suites.filter_map(|(mirror, suite)| {
        let apt = Apt::of_suite(mirror, suite, &work.join(suite), interrupt);
        apt.inspect_err(|error| report(&format!("skipping Debian's `{suite}`: {error}"))).ok()
    });
    let mut others = Vec::new();
    for apt in newer.chain([Apt::default()]) {
        let offered = apt.sources(interrupt);
        let mut tested = TESTED.iter().map(|series| format!("linux-source-{series}"));
        if let Some(package) = tested.find(|package| offered.contains(package)) {
            return Ok((apt, package));
        }
        others.extend(offered.iter().map(|package| format!("`{package}`")));
    }
    others.sort();
    others.dedup();
    Err(BuildError::NoPackage(match others.is_empty() {
        true => "none".to_owned(),
        false => format!("only {}", others.join(", ")),
    }))
}

/// A set of package lists: by default those of the machine.
#[derive(Default)]
struct Apt {
    options: Vec<String>,
}

impl Apt {
    fn of_suite(
        mirror: &str,
        suite: &str,
        state: &Path,
        interrupt: &Interrupt,
    ) -> Result<Apt, BuildError> {
        for folder in ["lists/partial", "archives/partial"] {
            fs::create_dir_all(state.join(folder)).map_err(in_file(state))?;
        }
        let source = format!("deb [signed-by={KEYS}] {mirror} {suite} main\n");
        fs::write(state.join("sources.list"), source).map_err(in_file(state))?;
        let state = state.display();
        let options = vec![
            format!("Dir::Etc::sourcelist={state}/sources.list"),
            "Dir::Etc::sourceparts=/dev/null".to_owned(),
            format!("Dir::State::Lists={state}/lists"),
            format!("Dir::Cache={state}"),
        ];
        let apt = Apt { options };
        run(interrupt, apt.command("apt-get").arg("update"))?;
        Ok(apt)
    }

    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        command.args(self.options.iter().flat_map(|option| ["-o", option]));
        command
    }

    /// The packages `linux-source-VERSION`.
    fn sources(&self, interrupt: &Interrupt) -> Vec<String> {
        let search = ["search", "--names-only", "^linux-source-[0-9]"];
        let found = run(interrupt, self.command("apt-cache").args(search)).unwrap_or_default();
        found.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect()
    }
}
