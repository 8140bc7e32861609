//! What the first process of a machine does: it makes the machine a home for servers, and hands back
//! what happened.
//!
//! The host's files are the machine's own, but nothing that is written reaches them: writes go into
//! memory, and the kernel lets no other process mount the host's files. Temporary directories are
//! [hidden](super::hidden).

use super::chance::Chance;
use super::hidden::HIDDEN;
use super::opened::Opened;
use crate::process::cluster::Question;
use crate::process::launcher::own_program;
use crate::sys::process::set_env;
use chaos::plan::{Plan, TargetPlan};
use chaos_property::Execution;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::reboot::{RebootMode, reboot};
use nix::unistd::{chdir, pivot_root, sethostname};
use serde::{Deserialize, Serialize};
use std::fs;
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

/// What to do, in the machine's folder.
pub(super) const ORDER: &str = "order.json";
/// What to look at, in the machine's folder.
pub(super) const QUESTION: &str = "question.json";
/// What the command of the question printed, in the machine's folder.
pub(super) const ANSWER: &str = "answer";
/// The host files that were opened, in the machine's folder.
pub(super) const OPENED: &str = "opened.json";
/// What happened, in the machine's folder.
pub(super) const EXECUTION: &str = "execution.json";

/// This program, in the machine's folder.
pub(super) const PROGRAM: &str = "chaos";

/// The machine's folder, as its first process sees it: the working directory of the kernel, which is a
/// process of the host. Its name is the same in every run.
pub const FOLDER: &str = "/proc/self/cwd";

/// What a machine does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Task {
    /// Nothing, to see whether it starts.
    Boot,
    /// Answers with the version of a target's program.
    Version(Box<TargetPlan>),
    Execute(Box<Plan>),
}

/// What a machine is told.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Order {
    pub task: Task,
    /// What the machine itself draws.
    pub chance: Chance,
    /// The variables of the environment that the run needs.
    pub variables: Vec<(String, String)>,
    /// The folder in which chaos was started.
    pub folder: PathBuf,
    /// The entries of hidden directories that stay visible.
    pub visible: Vec<PathBuf>,
}

impl Order {
    /// Reads the order of this machine.
    ///
    /// # Errors
    /// If there is none.
    pub fn read(folder: &Path) -> io::Result<Order> {
        Ok(serde_json::from_slice(&fs::read(folder.join(ORDER))?)?)
    }

    /// Reads what somebody wants to know about the run. The file always exists, so that a question changes
    /// nothing before its moment.
    ///
    /// # Errors
    /// If it cannot be read.
    pub fn question(folder: &Path) -> io::Result<Option<Question>> {
        Ok(serde_json::from_slice(&fs::read(folder.join(QUESTION))?)?)
    }

    /// Gives the machine its files, and this process its place in them, and starts to record which are opened.
    /// There must be no other thread.
    ///
    /// # Errors
    /// If the kernel refuses a step.
    pub fn settle(&self) -> io::Result<Opened> {
        let program = fs::canonicalize(Path::new(FOLDER).join(PROGRAM))?;
        // SAFETY of the order: `/tmp` exists on every machine, and nothing needs it yet.
        let stage = Path::new("/tmp");
        memory(stage)?;
        let [upper, work, root, kept] = ["upper", "work", "root", "kept"].map(|it| stage.join(it));
        for folder in [&upper, &work, &root, &kept] {
            fs::create_dir(folder)?;
        }
        let layers = format!("lowerdir=/,upperdir={},workdir={}", upper.display(), work.display());
        mount(Some("files"), &root, Some("overlay"), MsFlags::empty(), Some(layers.as_str()))?;
        mount_program(&program, &root)?;
        for directory in HIDDEN {
            hide(Path::new(directory), &root, &kept, &self.visible)?;
        }
        // For the files of nodes, at the same place on every host.
        fs::create_dir_all(root.join("nodes"))?;
        for (kind, place) in [("proc", "proc"), ("sysfs", "sys"), ("devtmpfs", "dev")] {
            mount(Some(kind), &root.join(place), Some(kind), MsFlags::empty(), None::<&str>)?;
        }
        complete_devices(&root.join("dev"))?;
        name_machine(&root)?;
        let opened = Opened::watch_root()?;
        chdir(&root)?;
        // The old root lies below the new one, until it is gone.
        pivot_root(".", ".")?;
        umount2(".", MntFlags::MNT_DETACH)?;
        chdir(&self.folder)?;
        set_env(self.variables.iter().map(|(name, value)| (&**name, &**value)))?;
        Ok(opened)
    }
}

/// Hands the execution to the host, and switches the machine off.
///
/// # Errors
/// If the host's folder cannot be written.
pub fn report(
    folder: &Path,
    execution: Option<&Execution>,
    answer: &[u8],
    opened: Opened,
) -> io::Result<()> {
    let opened = serde_json::to_vec(&opened.paths()?)?;
    let bytes = serde_json::to_vec(&execution)?;
    let out = Path::new("/run/out");
    fs::create_dir_all(out)?;
    let place = folder.to_str().ok_or(io::ErrorKind::InvalidInput)?;
    mount(Some("none"), out, Some("hostfs"), MsFlags::empty(), Some(place))?;
    fs::write(out.join(ANSWER), answer)?;
    fs::write(out.join(OPENED), opened)?;
    // A part of an execution must not look like a whole one.
    let part = out.join("part");
    fs::write(&part, bytes)?;
    fs::rename(part, out.join(EXECUTION))
}

/// Switches the machine off.
pub fn switch_off() {
    let _ = reboot(RebootMode::RB_POWER_OFF);
}

fn memory(place: &Path) -> io::Result<()> {
    Ok(mount(Some("memory"), place, Some("tmpfs"), MsFlags::empty(), None::<&str>)?)
}

/// Gives this program the same path in every guest. A path of the host would change the run, and differs when a
/// replay takes the program from the cache.
fn mount_program(real: &Path, root: &Path) -> io::Result<()> {
    const PATH: &str = "/.chaos/chaos";
    let place = root.join(&PATH[1..]);
    fs::create_dir_all(place.with_file_name(""))?;
    fs::write(&place, "")?;
    // From the overlay, so that no node gets a mount of the host's files.
    bind(&root.join(real.strip_prefix("/").unwrap_or(real)), &place)?;
    own_program::set_path(Path::new(PATH));
    Ok(())
}

/// Adds what an init system adds to a bare `devtmpfs`.
fn complete_devices(dev: &Path) -> io::Result<()> {
    symlink("/proc/self/fd", dev.join("fd"))?;
    for (number, name) in ["stdin", "stdout", "stderr"].into_iter().enumerate() {
        symlink(format!("/proc/self/fd/{number}"), dev.join(name))?;
    }
    let (terminals, shared) = (dev.join("pts"), dev.join("shm"));
    fs::create_dir_all(&terminals)?;
    mount(Some("devpts"), &terminals, Some("devpts"), MsFlags::empty(), Some("ptmxmode=0666"))?;
    fs::create_dir_all(&shared)?;
    memory(&shared)
}

/// Covers a directory of the host with an empty one, in which only its `visible` entries appear. `kept` is a spare
/// mount point.
fn hide(directory: &Path, root: &Path, kept: &Path, visible: &[PathBuf]) -> io::Result<()> {
    if visible.iter().any(|path| path == directory) {
        return Ok(());
    }
    let place = root.join(directory.strip_prefix("/").unwrap_or(directory));
    fs::create_dir_all(&place)?;
    bind(&place, kept)?;
    memory(&place)?;
    fs::set_permissions(&place, PermissionsExt::from_mode(0o1777))?;
    for name in visible.iter().filter_map(|path| path.strip_prefix(directory).ok()) {
        let (from, to) = (kept.join(name), place.join(name));
        if let Ok(target) = fs::read_link(&from) {
            symlink(target, to)?;
        } else if from.exists() {
            if from.is_dir() { fs::create_dir(&to) } else { fs::write(&to, "") }?;
            bind(&from, &to)?;
        }
    }
    Ok(umount2(kept, MntFlags::MNT_DETACH)?)
}

fn bind(from: &Path, to: &Path) -> io::Result<()> {
    Ok(mount(Some(from), to, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// The machine has the same name everywhere, and no name server: a program that asks for one would
/// otherwise wait for an answer that cannot come.
fn name_machine(root: &Path) -> io::Result<()> {
    sethostname("chaos")?;
    fs::write(root.join("etc/hosts"), "127.0.0.1 localhost chaos\n::1 localhost\n")?;
    let resolver = root.join("etc/resolv.conf");
    let _ = fs::remove_file(&resolver);
    fs::write(resolver, "")
}
