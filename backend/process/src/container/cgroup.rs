//! The cgroup files from which runtimes size their heaps and thread pools.
//!
//! An ordinary user cannot make a cgroup, so these are plain files, and the tester enforces what they say. Runtimes look
//! for them below a mount of the type `cgroup2`, so they cover a real one. Java and .NET also check the type of
//! that directory, so the tester intercepts `statfs` if there are limits to find.

use super::Limits;
use chaos_node::Nanos;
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
        ("memory.events", "low 0\nhigh 0\nmax 0\noom 0\noom_kill 0".to_owned()),
        ("memory.high", or_max(None)),
        ("memory.low", limits.reserved.unwrap_or(0).to_string()),
        ("memory.max", or_max(limits.memory)),
        ("memory.swap.current", "0".to_owned()),
        ("memory.swap.max", "0".to_owned()),
        ("pids.max", or_max(None)),
    ];
    fs::create_dir(&directory)?;
    files
        .iter()
        .chain(&Used::default().files())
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

/// What a container uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Used {
    /// In bytes. All of it is shown as anonymous memory.
    pub memory: u64,
    /// All of it is shown as user time.
    pub cpu: Nanos,
}

impl Used {
    fn files(self) -> [(&'static str, String); 3] {
        const MEMORY: &str = "file kernel kernel_stack sock shmem file_mapped file_dirty inactive_anon \
            inactive_file active_file unevictable slab_reclaimable slab_unreclaimable slab";
        const CPU: &str = "system_usec nr_periods nr_throttled throttled_usec";
        let (memory, cpu) = (self.memory, self.cpu.0 / 1000);
        [
            ("memory.current", memory.to_string()),
            ("memory.stat", counters(["anon", "active_anon"], memory, MEMORY)),
            ("cpu.stat", counters(["usage_usec", "user_usec"], cpu, CPU)),
        ]
    }

    /// Updates the files in place, because programs keep them open.
    ///
    /// # Errors
    /// If the container has no such files.
    pub fn show(self, state: &Path) -> io::Result<()> {
        for (name, text) in self.files() {
            let file = fs::File::options().write(true).open(state.join("cgroup").join(name))?;
            // Until the truncation, line breaks cover the rest of a longer text.
            let width = (file.metadata()?.len() as usize).max(text.len() + 1);
            file.write_all_at(format!("{text:\n<width$}").as_bytes(), 0)?;
            file.set_len(text.len() as u64 + 1)?;
        }
        Ok(())
    }
}

/// Two counters with this value, and others that are zero. The text has the same length for every value.
///
/// A reader may get the old length of a file with its new contents, as `sendfile` to a pipe does. The last zero has the
/// spare digits, because parsers reject empty lines and spaces, and take other padded numbers for octal.
fn counters([first, second]: [&str; 2], value: u64, others: &str) -> String {
    let spare = u64::MAX.ilog10() - value.max(1).ilog10();
    let (others, padding) = (others.replace(' ', " 0\n"), "00".repeat(spare as usize));
    format!("{first} {value}\n{second} {value}\n{others} 0{padding}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_with_the_old_length_gets_every_counter() {
        let [_, old @ ..] = Used::default().files();
        for value in [1, 9, 10, 123_456_789, u64::MAX / 1000] {
            let [_, new @ ..] = Used { memory: value, cpu: Nanos(value * 1000) }.files();
            for ((_, old), (_, new)) in old.iter().zip(new) {
                assert_eq!(old.len(), new.len(), "{new}");
                let parse = |line: &str| line.split_once(' ').unwrap().1.parse::<u64>().unwrap();
                assert_eq!(new.lines().map(parse).sum::<u64>(), 2 * value, "{new}");
            }
        }
    }
}
