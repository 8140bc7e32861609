//! The cgroup files from which runtimes size their heaps and thread pools.
//!
//! An ordinary user cannot make a cgroup, so these are plain files, and the tester enforces what they say. Runtimes look
//! for them below a mount of the type `cgroup2`, so they cover a real one. Java and .NET also check the type of
//! that directory, so the tester intercepts `statfs`.

use super::Limits;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::{fs, io};

const PLACE: &str = "/sys/fs/cgroup";
/// In microseconds, as in Docker.
const CPU_PERIOD: u64 = 100_000;

/// `/proc/cgroups` of a machine that has only cgroup v2. Java reads it first.
const CONTROLLERS: &str = "#subsys_name\thierarchy\tnum_cgroups\tenabled\n\
    cpuset\t0\t1\t1\ncpu\t0\t1\t1\ncpuacct\t0\t1\t1\nblkio\t0\t1\t1\nmemory\t0\t1\t1\npids\t0\t1\t1\n";

/// Shows the limits to the container whose root this process has. `state` is its state directory.
pub(super) fn mount_files(state: &Path, limits: Limits) -> io::Result<()> {
    const NONE: Option<&str> = None;
    let (directory, controllers) = (state.join("cgroup"), state.join("cgroups"));
    let or_max = |value: Option<u64>| value.map_or("max".to_owned(), |it| it.to_string());
    let quota = or_max(limits.millicpus.map(|it| it * CPU_PERIOD / 1000));
    let files = [
        ("cgroup.controllers", "cpu memory".to_owned()),
        ("cpu.max", format!("{quota} {CPU_PERIOD}")),
        ("cpu.weight", "100".to_owned()),
        ("memory.current", "0".to_owned()),
        ("memory.high", or_max(None)),
        ("memory.low", limits.reserved.unwrap_or(0).to_string()),
        ("memory.max", or_max(limits.memory)),
        ("memory.swap.max", "0".to_owned()),
        ("pids.max", or_max(None)),
    ];
    fs::create_dir(&directory)?;
    files
        .iter()
        .try_for_each(|(name, text)| fs::write(directory.join(name), format!("{text}\n")))?;
    fs::write(&controllers, CONTROLLERS)?;
    unshare(CloneFlags::CLONE_NEWCGROUP)?;
    mount(Some("cgroup"), PLACE, Some("cgroup2"), MsFlags::MS_RDONLY, NONE)?;
    mount(Some(&directory), PLACE, NONE, MsFlags::MS_BIND, NONE)?;
    // A kernel without cgroup v1 may lack the file.
    let _ = mount(Some(&controllers), "/proc/cgroups", NONE, MsFlags::MS_BIND, NONE);
    Ok(())
}

/// Writes the result of a thread's `statfs` into its memory, if the path is that of the files. Both are addresses.
///
/// # Errors
/// If its memory cannot be accessed.
pub(crate) fn fake_statfs(thread: u32, path: u64, result: u64) -> io::Result<bool> {
    const CGROUP2_SUPER_MAGIC: u64 = 0x6367_7270;
    /// Valid, and read-only without setuid programs, devices and execution.
    const FLAGS: u64 = 0x2f;
    let memory = fs::File::options().read(true).write(true).open(format!("/proc/{thread}/mem"))?;
    let mut text = [1; PLACE.len() + 2];
    let length = memory.read_at(&mut text, path)?;
    if !matches!(text[..length].strip_prefix(PLACE.as_bytes()), Some([0, ..] | [b'/', 0])) {
        return Ok(false);
    }
    // The kernel's `struct statfs` on 64-bit machines.
    let fields = [CGROUP2_SUPER_MAGIC, 4096, 0, 0, 0, 0, 0, 0, 255, 4096, FLAGS, 0, 0, 0, 0];
    memory.write_all_at(fields.map(u64::to_ne_bytes).as_flattened(), result).map(|()| true)
}

/// Updates `memory.current`.
///
/// # Errors
/// If the container has no such file.
pub fn show_memory(state: &Path, used: u64) -> io::Result<()> {
    let new = state.join("memory.current");
    fs::write(&new, format!("{used}\n"))?;
    fs::set_permissions(&new, std::os::unix::fs::PermissionsExt::from_mode(0o644))?;
    fs::rename(new, state.join("cgroup/memory.current"))
}
