//! Builds the kernel: gets the source of Linux, puts in the files of `backend/kernel/`, and calls `make`.

use super::command::run;
use super::error::{BuildError, in_file};
use super::{Kernel, VERSION, debian, download, hooks, open, supported, tools, version};
use chaos_plan::interrupt::Interrupt;
use std::cell::LazyCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, available_parallelism};
use std::time::Duration;

/// About how many object files a build makes.
const OBJECTS: usize = 850;

/// Most of a build goes to parsing headers, which is faster if GCC does not record each macro expansion. The object files are
/// the same, but two warnings then appear in Linux's macros.
const COMPILER_FLAGS: &str =
    "-ftrack-macro-expansion=0 -Wno-attribute-alias -Wno-tautological-compare";

/// It calls GCC with precompiled headers.
const COMPILER: &str = "scripts/chaos-cc.sh";

const HOOKS: &str = include_str!("../../kernel/hooks.diff");
const CONFIG: &str = include_str!("../../kernel/config");

/// Our files, and their places in the tree of Linux.
const FILES: [(&str, &str); 36] = [
    (COMPILER, include_str!("../../kernel/cc.sh")),
    ("arch/um/include/shared/chaos.h", include_str!("../../kernel/chaos.h")),
    ("arch/um/include/shared/chaos_clock.h", include_str!("../../kernel/clock.h")),
    ("arch/um/include/shared/chaos_disk.h", include_str!("../../kernel/disk.h")),
    ("arch/um/include/shared/chaos_entry.h", include_str!("../../kernel/entry.h")),
    ("arch/um/include/shared/chaos_fast.h", include_str!("../../kernel/fast.h")),
    ("arch/um/include/shared/chaos_overlay.h", include_str!("../../kernel/overlay.h")),
    ("arch/um/include/shared/chaos_stub.h", include_str!("../../kernel/stub.h")),
    ("arch/um/kernel/chaos.c", include_str!("../../kernel/chaos.c")),
    ("arch/um/kernel/chaos_channel.c", include_str!("../../kernel/channel.c")),
    ("arch/um/kernel/chaos_disk.c", include_str!("../../kernel/disk.c")),
    ("arch/um/kernel/chaos_files.c", include_str!("../../kernel/files.c")),
    ("arch/um/kernel/chaos_pages.c", include_str!("../../kernel/pages.c")),
    ("arch/um/kernel/chaos_switch.c", include_str!("../../kernel/switch.c")),
    ("arch/um/kernel/chaos_switch.h", include_str!("../../kernel/switch.h")),
    ("arch/um/kernel/chaos_localhost.c", include_str!("../../kernel/localhost.c")),
    ("arch/um/kernel/chaos_machine.h", include_str!("../../kernel/machine.h")),
    ("arch/um/kernel/chaos_breakpoints.c", include_str!("../../kernel/breakpoints.c")),
    ("arch/um/kernel/chaos_cover.c", include_str!("../../kernel/cover.c")),
    ("arch/um/kernel/chaos_cpus.c", include_str!("../../kernel/cpus.c")),
    ("arch/um/kernel/chaos_events.c", include_str!("../../kernel/events.c")),
    ("arch/um/kernel/chaos_io.c", include_str!("../../kernel/io.c")),
    ("arch/um/kernel/chaos_loops.c", include_str!("../../kernel/loops.c")),
    ("arch/um/kernel/chaos_points.c", include_str!("../../kernel/points.c")),
    ("arch/um/kernel/chaos_preempt.c", include_str!("../../kernel/preempt.c")),
    ("arch/um/kernel/chaos_sites.c", include_str!("../../kernel/sites.c")),
    ("arch/um/kernel/chaos_stores.c", include_str!("../../kernel/stores.c")),
    ("arch/um/kernel/chaos_vary.c", include_str!("../../kernel/vary.c")),
    ("arch/um/kernel/chaos_blocks.c", include_str!("../../kernel/blocks.c")),
    ("arch/um/kernel/chaos_watchdog.c", include_str!("../../kernel/watchdog.c")),
    ("arch/um/os-Linux/skas/chaos.c", include_str!("../../kernel/host.c")),
    ("arch/um/os-Linux/skas/chaos_fast.c", include_str!("../../kernel/fast.c")),
    ("arch/um/os-Linux/skas/chaos_snapshot.c", include_str!("../../kernel/snapshot.c")),
    ("arch/um/os-Linux/skas/chaos_limits.c", include_str!("../../kernel/limits.c")),
    ("arch/um/os-Linux/skas/chaos_stubs.c", include_str!("../../kernel/stubs.c")),
    ("fs/overlayfs/chaos_overlay.c", include_str!("../../kernel/overlay.c")),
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

/// Where the source of Linux comes from.
#[derive(Clone, Copy, Debug)]
pub enum LinuxSource<'a> {
    /// The pinned version. If that cannot be downloaded on Debian, its package.
    KernelOrg,
    /// The pinned version, from this copy of kernel.org's `pub/linux/kernel`.
    Mirror(&'a str),
    Debian,
    /// A tarball or a directory.
    Local(&'a Path),
}

/// Builds a kernel and puts it at `output`. Reports each step in a line.
pub fn build(
    source: LinuxSource<'_>,
    output: &Path,
    interrupt: &Interrupt,
    report: &dyn Fn(&str),
) -> Result<Kernel, BuildError> {
    supported().map_err(BuildError::Unsupported)?;
    let home =
        output.parent().filter(|home| !home.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::create_dir_all(home).map_err(in_file(home))?;
    // Removed at the end, whatever happens.
    let work = tempfile::TempDir::with_prefix_in("linux-build-", home).map_err(in_file(home))?;
    let result = (|| {
        let source = obtain(source, work.path(), interrupt, report)?;
        report("unpacking Linux");
        let tree = work.path().join("source");
        unpack(interrupt, &source, &tree)?;
        add_files(&tree)?;
        let jobs = available_parallelism().map_or(1, usize::from);
        report(&format!("building with {jobs} CPUs: this takes some minutes"));
        make(interrupt, &tree, jobs, report)?;
        install(interrupt, &tree.join("linux"), output)
    })();
    // A program that Ctrl-C ended has failed, too.
    if interrupt.is_set() { Err(BuildError::Interrupted) } else { result }
}

/// Returns a tarball or a directory. Nothing is downloaded unless the machine has the tools to build it.
fn obtain(
    source: LinuxSource<'_>,
    work: &Path,
    interrupt: &Interrupt,
    report: &dyn Fn(&str),
) -> Result<PathBuf, BuildError> {
    let debian_mirror = LazyCell::new(|| debian::mirror(interrupt));
    let from_debian = || debian::download(debian_mirror.as_deref(), work, interrupt, report);
    let needs_curl = match source {
        LinuxSource::KernelOrg => debian_mirror.is_none(),
        LinuxSource::Mirror(_) => true,
        LinuxSource::Debian | LinuxSource::Local(_) => false,
    };
    tools::check(needs_curl, work, interrupt)?;
    match source {
        LinuxSource::KernelOrg => {
            match download::pinned(download::KERNEL_ORG, work, interrupt, report) {
                Err(BuildError::Download { reason, .. }) if !needs_curl && !interrupt.is_set() => {
                    report(&format!("`curl` failed, so trying Debian's package: {reason}"));
                    from_debian()
                }
                other => other,
            }
        }
        LinuxSource::Mirror(mirror) => download::pinned(mirror, work, interrupt, report),
        LinuxSource::Debian => from_debian(),
        LinuxSource::Local(path) => Ok(path.to_owned()),
    }
}

/// Unpacks a tarball, or copies a folder, because the user's files must not change.
fn unpack(interrupt: &Interrupt, source: &Path, tree: &Path) -> Result<(), BuildError> {
    let check = |tree: &Path| {
        if !tree.join("arch/um/Kconfig").is_file() {
            return Err(BuildError::NotLinux(source.to_path_buf()));
        }
        let makefile = fs::read_to_string(tree.join("Makefile")).unwrap_or_default();
        version::too_old(&makefile).map_or(Ok(()), |series| Err(BuildError::TooOld(series)))
    };
    fs::create_dir(tree).map_err(in_file(tree))?;
    if source.is_dir() {
        check(source)?;
        let from = source.join(".");
        run(interrupt, Command::new("cp").args(["-r", "--reflink=auto"]).arg(from).arg(tree))?;
        run(interrupt, Command::new("make").args(["ARCH=um", "mrproper"]).current_dir(tree))
            .map(drop)
    } else {
        let mut tar = Command::new("tar");
        tar.args(UNUSED.iter().flat_map(|pattern| ["--exclude", pattern]));
        run(interrupt, tar.args(["--strip-components=1", "-C"]).arg(tree).arg("-xf").arg(source))?;
        check(tree)
    }
}

fn add_files(tree: &Path) -> Result<(), BuildError> {
    for (name, text) in FILES {
        let path = tree.join(name);
        fs::write(&path, text).map_err(|error| BuildError::File(path, error))?;
    }
    Ok(hooks::put(HOOKS, tree)?)
}

fn make(
    interrupt: &Interrupt,
    tree: &Path,
    jobs: usize,
    report: &dyn Fn(&str),
) -> Result<(), BuildError> {
    let config = tree.join("chaos.config");
    fs::write(&config, CONFIG).map_err(|error| BuildError::File(config.clone(), error))?;
    let make = || {
        let mut make = Command::new("make");
        make.arg("ARCH=um").arg(format!("LOCALVERSION=-chaos{VERSION}")).current_dir(tree);
        make.arg(format!("CC=bash {COMPILER}")).env("KCFLAGS", COMPILER_FLAGS);
        // The same source and compiler give the same kernel.
        make.env("KBUILD_BUILD_TIMESTAMP", "2026-01-01").env("KBUILD_BUILD_USER", "chaos");
        make.env("KBUILD_BUILD_VERSION", "1");
        make.env("KBUILD_BUILD_HOST", "chaos").env("KCONFIG_ALLCONFIG", &config);
        make
    };
    run(interrupt, make().arg("allnoconfig"))?;
    let linux = |variables: &[&str]| {
        run(interrupt, make().arg(format!("-j{jobs}")).args(variables).arg("linux"))
    };
    let (sender, result) = mpsc::channel();
    thread::scope(|scope| {
        // Not every C library can be linked at the high address of the fast path. The objects fit both addresses.
        scope.spawn(move || sender.send(linux(&[]).or_else(|_| linux(&["CHAOS_LINK_LOW=1"]))));
        loop {
            match result.recv_timeout(Duration::from_secs(20)) {
                Err(RecvTimeoutError::Timeout) => {
                    report(&format!("compiled {} of about {OBJECTS} files", objects(tree)));
                }
                built => return built.expect("the build does not panic").map(drop),
            }
        }
    })
}

fn objects(directory: &Path) -> usize {
    let count = |entry: fs::DirEntry| match entry.file_type().is_ok_and(|kind| kind.is_dir()) {
        true => objects(&entry.path()),
        false => entry.path().extension().is_some_and(|extension| extension == "o").into(),
    };
    fs::read_dir(directory).into_iter().flatten().flatten().map(count).sum()
}

/// Puts the kernel at its place at once, so that a reader never sees half of it.
fn install(interrupt: &Interrupt, built: &Path, output: &Path) -> Result<Kernel, BuildError> {
    run(interrupt, Command::new("strip").arg(built))?;
    open(built)?;
    fs::rename(built, output).map_err(|error| BuildError::File(output.to_path_buf(), error))?;
    Ok(open(output)?)
}
