//! Builds the kernel: gets the source of Linux, puts in the files of `kernel/`, and calls `make`.

use super::hooks::{self, HookError};
use super::{Kernel, KernelError, VERSION, open, supported};
use crate::process::children;
use chaos::shrink::Interrupt;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::ffi::OsStr;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::{self, available_parallelism};
use std::time::Duration;

const HOOKS: &str = include_str!("../../../kernel/hooks.diff");
const CONFIG: &str = include_str!("../../../kernel/config");

/// Our files, and their places in the tree of Linux.
const FILES: [(&str, &str); 12] = [
    ("arch/um/include/shared/chaos.h", include_str!("../../../kernel/chaos.h")),
    ("arch/um/include/shared/chaos_clock.h", include_str!("../../../kernel/clock.h")),
    ("arch/um/include/shared/chaos_disk.h", include_str!("../../../kernel/disk.h")),
    ("arch/um/include/shared/chaos_stub.h", include_str!("../../../kernel/stub.h")),
    ("arch/um/kernel/chaos.c", include_str!("../../../kernel/chaos.c")),
    ("arch/um/kernel/chaos_channel.c", include_str!("../../../kernel/channel.c")),
    ("arch/um/kernel/chaos_disk.c", include_str!("../../../kernel/disk.c")),
    ("arch/um/kernel/chaos_files.c", include_str!("../../../kernel/files.c")),
    ("arch/um/kernel/chaos_pages.c", include_str!("../../../kernel/pages.c")),
    ("arch/um/kernel/chaos_switch.c", include_str!("../../../kernel/switch.c")),
    ("arch/um/os-Linux/skas/chaos.c", include_str!("../../../kernel/host.c")),
    ("arch/um/os-Linux/skas/chaos_snapshot.c", include_str!("../../../kernel/snapshot.c")),
];

/// The programs that the build calls, and Debian's packages with them.
const TOOLS: [(&str, &str); 8] = [
    ("gcc", "gcc"),
    ("make", "make"),
    ("flex", "flex"),
    ("bison", "bison"),
    ("bc", "bc"),
    ("perl", "perl"),
    ("tar", "tar"),
    ("xz", "xz-utils"),
];

/// Nine tenths of Linux are drivers and other machines. `make` reads their `Kconfig` files, but not these.
const UNUSED: [&str; 9] = [
    "*/Documentation/*/*",
    "*/arch/arm*.[chS]",
    "*/arch/arm*.dts*",
    "*/drivers/gpu/*.[ch]",
    "*/drivers/media/*.[ch]",
    "*/drivers/net/ethernet/*.[ch]",
    "*/drivers/net/wireless/*.[ch]",
    "*/sound/*.[ch]",
    "*/tools/testing/*",
];

/// Why there is no new kernel.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The build needs these packages.
    #[error("the build needs programs that are not installed: `apt install {}`", .0.join(" "))]
    Tools(Vec<&'static str>),
    /// There is no source, and no apt that could get it.
    #[error(
        "apt knows no package `linux-source-…`: give the source of Linux, such as \
         `chaos kernel linux-7.2.tar.xz`"
    )]
    NoSource,
    /// Neither a tarball nor a folder with the source of Linux.
    #[error("`{}` is not the source of Linux: give a tarball or an unpacked one", .0.display())]
    NotLinux(PathBuf),
    /// The source does not fit our hooks.
    #[error("the source does not fit; Linux 7.2 does")]
    Hook(#[from] HookError),
    /// A program failed. The text is the end of what it printed.
    #[error("`{0}` failed:\n{1}")]
    Program(String, String),
    /// Ctrl-C.
    #[error("interrupted")]
    Interrupted,
    /// A file could not be written.
    #[error("{}", .0.display())]
    File(PathBuf, #[source] io::Error),
    /// No kernel would run here.
    #[error(transparent)]
    Unsupported(KernelError),
    /// The result does not start.
    #[error("the new kernel does not start on this machine")]
    Result(#[from] KernelError),
}

/// Builds a kernel from this source, or from the newest that apt knows, and puts it at `output`. Tells what it
/// does in a few lines.
pub fn build(
    source: Option<&Path>,
    output: &Path,
    interrupt: &Interrupt,
    tell: &dyn Fn(&str),
) -> Result<Kernel, BuildError> {
    supported().map_err(BuildError::Unsupported)?;
    check_tools()?;
    let home =
        output.parent().filter(|home| !home.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let failed = |error| BuildError::File(home.to_path_buf(), error);
    fs::create_dir_all(home).map_err(failed)?;
    // Removed at the end, whatever happens.
    let work = tempfile::Builder::new().prefix("linux-build-").tempdir_in(home).map_err(failed)?;
    let result = (|| {
        let source = match source {
            Some(source) => source.to_path_buf(),
            None => download(interrupt, work.path(), tell)?,
        };
        tell("unpacking Linux");
        let tree = work.path().join("source");
        unpack(interrupt, &source, &tree)?;
        add_files(&tree)?;
        let jobs = available_parallelism().map_or(1, usize::from);
        tell(&format!("building with {jobs} CPUs: this takes some minutes"));
        make(interrupt, &tree, jobs)?;
        install(interrupt, &tree.join("linux"), output)
    })();
    // A program that Ctrl-C ended has failed, too.
    if interrupt.is_set() { Err(BuildError::Interrupted) } else { result }
}

fn check_tools() -> Result<(), BuildError> {
    let missing = TOOLS.iter().filter(|(program, _)| which::which(program).is_err());
    let packages: Vec<_> = missing.map(|&(_, package)| package).collect();
    if packages.is_empty() { Ok(()) } else { Err(BuildError::Tools(packages)) }
}

/// Gets the newest `linux-source-…`, and returns its tarball. Debian's unstable suite has newer kernels than
/// the stable ones, and they are faster here. So it is asked first, at the mirror that the machine already uses.
fn download(
    interrupt: &Interrupt,
    work: &Path,
    tell: &dyn Fn(&str),
) -> Result<PathBuf, BuildError> {
    let unstable = unstable(interrupt, work)?;
    let found = unstable.and_then(|options| Some((newest(interrupt, &options)?, options)));
    let own = || newest(interrupt, &[]).map(|package| (package, Vec::new()));
    let (package, options) = found.or_else(own).ok_or(BuildError::NoSource)?;
    tell(&format!("downloading {package}"));
    run(interrupt, apt("apt-get", &options).args(["download", &package]).current_dir(work))?;
    let archive = only_file(work, "deb")?;
    run(interrupt, Command::new("dpkg").arg("-x").arg(archive).arg(work.join("package")))?;
    only_file(&work.join("package/usr/src"), "tar")
}

/// Options that let apt see Debian's unstable suite, and nothing else. The machine's own lists do not change.
fn unstable(interrupt: &Interrupt, work: &Path) -> Result<Option<Vec<String>>, BuildError> {
    let Some(mirror) = mirror() else { return Ok(None) };
    let path = |name: &str| work.join("apt").join(name);
    let write = |name: &str, text: String| {
        fs::write(path(name), text).map_err(|error| BuildError::File(path(name), error))
    };
    for folder in ["lists/partial", "cache/archives/partial"] {
        fs::create_dir_all(path(folder)).map_err(|error| BuildError::File(path(folder), error))?;
    }
    write("sources.list", format!("deb [signed-by={KEYS}] {mirror} sid main\n"))?;
    let options = vec![
        format!("Dir::Etc::sourcelist={}", path("sources.list").display()),
        "Dir::Etc::sourceparts=/dev/null".to_owned(),
        format!("Dir::State::Lists={}", path("lists").display()),
        format!("Dir::Cache={}", path("cache").display()),
    ];
    Ok(run(interrupt, apt("apt-get", &options).arg("update")).ok().map(|_| options))
}

const KEYS: &str = "/usr/share/keyrings/debian-archive-keyring.gpg";

/// The mirror of Debian in the machine's own list of sources.
fn mirror() -> Option<String> {
    let folder = fs::read_dir("/etc/apt/sources.list.d").into_iter().flatten().flatten();
    let files = folder.map(|file| file.path()).chain([PathBuf::from("/etc/apt/sources.list")]);
    let text: String = files.filter_map(|file| fs::read_to_string(file).ok()).collect();
    let is_debian =
        |word: &&str| word.contains("://") && word.trim_end_matches('/').ends_with("/debian");
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    lines.flat_map(str::split_whitespace).find(is_debian).map(str::to_owned)
}

fn apt(program: &str, options: &[String]) -> Command {
    let mut command = Command::new(program);
    command.args(options.iter().flat_map(|option| ["-o", option]));
    command
}

/// The package `linux-source-…` with the highest version.
fn newest(interrupt: &Interrupt, options: &[String]) -> Option<String> {
    let search = ["search", "--names-only", "^linux-source-[0-9]"];
    let found = run(interrupt, apt("apt-cache", options).args(search)).ok()?;
    let names = found.lines().filter_map(|line| line.split_whitespace().next());
    names.max_by_key(|name| numbers(name)).map(str::to_owned)
}

fn numbers(name: &str) -> Vec<u32> {
    name.split(['-', '.']).filter_map(|part| part.parse().ok()).collect()
}

/// The file in this folder whose name contains `.kind`.
fn only_file(folder: &Path, kind: &str) -> Result<PathBuf, BuildError> {
    let failed = |error| BuildError::File(folder.to_path_buf(), error);
    let files = fs::read_dir(folder).map_err(failed)?.flatten().map(|entry| entry.path());
    let part = format!(".{kind}");
    files
        .filter(|path| path.is_file())
        .find(|path| {
            path.file_name().and_then(OsStr::to_str).is_some_and(|name| name.contains(&part))
        })
        .ok_or(BuildError::NoSource)
}

/// Unpacks a tarball, or copies a folder, because the user's files must not change.
fn unpack(interrupt: &Interrupt, source: &Path, tree: &Path) -> Result<(), BuildError> {
    fs::create_dir(tree).map_err(|error| BuildError::File(tree.to_path_buf(), error))?;
    let mut tar = Command::new("tar");
    tar.args(UNUSED.iter().flat_map(|pattern| ["--exclude", pattern]));
    if source.is_dir() {
        let from = source.join(".");
        run(interrupt, Command::new("cp").args(["-r", "--reflink=auto"]).arg(from).arg(tree))?;
        run(interrupt, Command::new("make").args(["ARCH=um", "mrproper"]).current_dir(tree))?;
    } else {
        run(interrupt, tar.args(["--strip-components=1", "-C"]).arg(tree).arg("-xf").arg(source))?;
    }
    match tree.join("arch/um/Kconfig").is_file() {
        true => Ok(()),
        false => Err(BuildError::NotLinux(source.to_path_buf())),
    }
}

fn add_files(tree: &Path) -> Result<(), BuildError> {
    for (name, text) in FILES {
        let path = tree.join(name);
        fs::write(&path, text).map_err(|error| BuildError::File(path, error))?;
    }
    Ok(hooks::put(HOOKS, tree)?)
}

fn make(interrupt: &Interrupt, tree: &Path, jobs: usize) -> Result<(), BuildError> {
    let config = tree.join("chaos.config");
    fs::write(&config, CONFIG).map_err(|error| BuildError::File(config.clone(), error))?;
    let make = || {
        let mut make = Command::new("make");
        make.arg("ARCH=um").arg(format!("LOCALVERSION=-chaos{VERSION}")).current_dir(tree);
        // The same source and compiler give the same kernel.
        make.env("KBUILD_BUILD_TIMESTAMP", "2026-01-01").env("KBUILD_BUILD_USER", "chaos");
        make.env("KBUILD_BUILD_VERSION", "1");
        make.env("KBUILD_BUILD_HOST", "chaos").env("KCONFIG_ALLCONFIG", &config);
        make
    };
    run(interrupt, make().arg("allnoconfig"))?;
    run(interrupt, make().arg(format!("-j{jobs}")).arg("linux"))?;
    Ok(())
}

/// Puts the kernel at its place at once, so that a reader never sees half of it.
fn install(interrupt: &Interrupt, built: &Path, output: &Path) -> Result<Kernel, BuildError> {
    run(interrupt, Command::new("strip").arg(built))?;
    open(built)?;
    fs::rename(built, output).map_err(|error| BuildError::File(output.to_path_buf(), error))?;
    Ok(open(output)?)
}

/// Runs a program to its end and returns its output. An interrupt kills it with all that it started.
fn run(interrupt: &Interrupt, command: &mut Command) -> Result<String, BuildError> {
    if interrupt.is_set() {
        return Err(BuildError::Interrupted);
    }
    let name = command.get_program().to_string_lossy().into_owned();
    let failed = |why: String| BuildError::Program(name.clone(), why);
    let spawned =
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    let child = spawned.map_err(|error| failed(error.to_string()))?;
    let pid = child.id() as i32;
    let done = thread::scope(|scope| {
        let waiter = scope.spawn(|| child.wait_with_output());
        while !waiter.is_finished() && !interrupt.is_set() {
            thread::sleep(Duration::from_millis(20));
        }
        if !waiter.is_finished() {
            kill_tree(pid);
        }
        waiter.join().expect("waiting does not panic")
    });
    let done = done.map_err(|error| failed(error.to_string()))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if done.status.success() {
        Ok(text(&done.stdout))
    } else {
        Err(failed(end_of(&text(&done.stderr))))
    }
}

/// Each process is stopped first, so that it starts no further child.
fn kill_tree(pid: i32) {
    let _ = kill(Pid::from_raw(pid), Signal::SIGSTOP);
    children(pid).into_iter().for_each(kill_tree);
    let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
}

fn end_of(text: &str) -> String {
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(20)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::{BuildError, Command, Duration, Interrupt, run, thread};

    /// The grandchild holds the pipes, so `run` returns only if it is killed too.
    #[test]
    fn an_interrupt_kills_a_program_and_starts_no_other() {
        let (interrupt, folder) = (Interrupt::default(), tempfile::tempdir().unwrap());
        let mut slow = Command::new("sh");
        slow.args(["-c", "sleep 9999 & touch started; wait"]).current_dir(&folder);
        thread::scope(|scope| {
            let running = scope.spawn(|| run(&interrupt, &mut slow));
            while !folder.path().join("started").exists() {
                thread::sleep(Duration::from_millis(5));
            }
            interrupt.set();
            running.join().unwrap().unwrap_err();
        });
        assert!(matches!(run(&interrupt, &mut Command::new("true")), Err(BuildError::Interrupted)));
    }
}
