//! How much memory is left.

use nix::sys::resource::{Resource, getrlimit};
use std::fs;

/// How many bytes this process can still take, by its limits and, on Linux, by the free memory.
pub fn left() -> u64 {
    // Limits of a container, in versions 2 and 1 of control groups.
    const CONTAINER: [&str; 2] =
        ["/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"];
    let container = CONTAINER.iter().filter_map(|path| fs::read_to_string(path).ok());
    let container = container.filter_map(|limit| limit.trim().parse().ok());
    // The limit of `ulimit -v`. The allocator reserves addresses long before it uses them.
    let addresses = getrlimit(Resource::RLIMIT_AS).ok().map(|(limit, _)| limit);
    let limit = container.chain(addresses).min().unwrap_or(u64::MAX);
    let used = field("/proc/self/status", "VmRSS:").unwrap_or(0);
    let free = field("/proc/meminfo", "MemAvailable:").unwrap_or(u64::MAX);
    limit.saturating_sub(used).min(free)
}

/// A number of kilobytes in a file of the kernel.
fn field(path: &str, name: &str) -> Option<u64> {
    let text = fs::read_to_string(path).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(line.trim().trim_end_matches(" kB").parse::<u64>().ok()? << 10)
}
