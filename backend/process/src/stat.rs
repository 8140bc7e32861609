//! What `/proc` reports of a living process.

use chaos_node::Nanos;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use std::fs::{self, File};
use std::io::Read;

const TICK: Nanos = Nanos::from_millis(10);

pub(crate) fn parent(pid: i32) -> Option<i32> {
    let [parent] = fields(pid, 4)?;
    parent.try_into().ok()
}

/// Its user and system time.
pub(crate) fn cpu_of(pid: Pid) -> Option<Nanos> {
    let [user, system] = fields(pid.as_raw(), 14)?;
    Some(TICK * (user + system))
}

/// The same with that of the children that it has waited for.
pub(crate) fn cpu_with_children(pid: i32) -> Option<Nanos> {
    fields::<4>(pid, 14).map(|times| TICK * times.into_iter().sum::<u64>())
}

/// The bytes of its anonymous and shared memory.
pub(crate) fn resident_memory(pid: i32) -> Option<u64> {
    memory(pid, "status", ["RssAnon:", "RssShmem:"])
}

/// The same, but it only has its share of pages that several processes map.
pub(crate) fn proportional_memory(pid: i32) -> Option<u64> {
    memory(pid, "smaps_rollup", ["Pss_Anon:", "Pss_Shmem:"])
}

fn memory(pid: i32, file: &str, keys: [&str; 2]) -> Option<u64> {
    let text = String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/{file}")).ok()?).into_owned();
    let kibibytes = |key| {
        text.lines()
            .find_map(|line| line.strip_prefix(key))?
            .split_whitespace()
            .next()?
            .parse::<u64>()
            .ok()
    };
    keys.into_iter().map(|key| Some(kibibytes(key)? << 10)).sum()
}

/// False for a zombie, which has no memory.
pub(crate) fn is_alive(pid: i32) -> bool {
    fields(pid, 23).is_some_and(|[bytes]| bytes > 0)
}

/// The name of the program that it has executed. None for a zombie, and for a fork that runs its parent's program.
pub(crate) fn program(pid: i32) -> Option<String> {
    const PF_FORKNOEXEC: u64 = 0x40;
    let stat = read_stat(pid)?;
    let ([flags], [bytes]) = (parse_fields(&stat, 9)?, parse_fields(&stat, 23)?);
    let name = stat.split_once(" (")?.1.rsplit_once(") ")?.0;
    (flags & PF_FORKNOEXEC == 0 && bytes > 0).then(|| name.to_owned())
}

/// Whether it has a handler for a signal.
pub(crate) fn handles(pid: i32, signal: Signal) -> bool {
    fields(pid, 34).is_some_and(|[caught]| caught >> (signal as u32 - 1) & 1 == 1)
}

fn fields<const N: usize>(pid: i32, first: usize) -> Option<[u64; N]> {
    parse_fields(&read_stat(pid)?, first)
}

/// One read returns the whole line. `fs::read` would need several, because the file has no size.
fn read_stat(pid: i32) -> Option<String> {
    let mut line = [0; 2048];
    let length = File::open(format!("/proc/{pid}/stat")).ok()?.read(&mut line).ok()?;
    Some(String::from_utf8_lossy(&line[..length]).into_owned())
}

/// The fields from this one on, numbered as in proc(5). The second, the name, may hold any bytes and ends with the last
/// parenthesis.
fn parse_fields<const N: usize>(stat: &str, first: usize) -> Option<[u64; N]> {
    let fields = stat.rsplit_once(") ")?.1.split(' ').skip(first - 3).take(N);
    fields.filter_map(|field| field.parse().ok()).collect::<Vec<u64>>().try_into().ok()
}
