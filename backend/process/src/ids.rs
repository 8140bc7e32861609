//! The user and group ids that containers can have.
//!
//! An ordinary user may map only their own id into a user namespace. The setuid programs `newuidmap` and `newgidmap`
//! add the *subordinate* ids that `/etc/subuid` and `/etc/subgid` grant. They must run outside the namespace.

use crate::namespaces::is_privileged;
use chaos_backend_sys::user_namespace::unshare_user;
use nix::unistd::{User, geteuid, getgid, getuid};
use std::ffi::OsStr;
use std::fs;
use std::io::{self, Write};
use std::process::{Child, Command, Stdio};

/// Which ids files and processes can have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ids {
    /// Any: chaos runs as root.
    All,
    /// 0 is the user, and those up to [`Ids::LAST_SUBORDINATE`] are subordinate ids.
    Subordinate,
    /// Only 0, which is the user.
    Single,
}

impl Ids {
    pub const LAST_SUBORDINATE: u32 = 65_535;

    /// What [`enter_with_ids`](crate::enter_with_ids) would give. It tries the mapping in a child process.
    pub fn available() -> Ids {
        match is_privileged() {
            true => Ids::current(),
            false => Mapping::working().map_or(Ids::Single, |_| Ids::Subordinate),
        }
    }

    /// What this process has.
    pub fn current() -> Ids {
        // A kernel without user namespaces has no such files.
        let mapped = |file| fs::read_to_string(file).map_or(u32::MAX, |map| first_unmapped(&map));
        match mapped("/proc/self/uid_map").min(mapped("/proc/self/gid_map")) {
            _ if !geteuid().is_root() => Ids::Single,
            u32::MAX => Ids::All,
            0..=Ids::LAST_SUBORDINATE => Ids::Single,
            _ => Ids::Subordinate,
        }
    }
}

/// Each line of a map has the first id inside, the first id outside, and a count.
fn first_unmapped(map: &str) -> u32 {
    let numbers: Vec<u32> = map.split_whitespace().flat_map(str::parse).collect();
    let mut ranges: Vec<[u32; 3]> = numbers.as_chunks().0.to_vec();
    ranges.sort();
    ranges.iter().fold(0, |end, range| if range[0] == end { end + range[2] } else { end })
}

/// Runs a program as root of a user namespace with the subordinate ids.
pub(crate) fn with_subordinate_ids(command: &[&OsStr]) -> io::Result<()> {
    Mapping::granted()?.run(command)
}

/// The lines of the two maps.
pub(crate) struct Mapping {
    users: Vec<[u32; 3]>,
    groups: Vec<[u32; 3]>,
}

impl Mapping {
    /// The user's mapping, if it can be applied. The error says why not.
    pub(crate) fn working() -> io::Result<Mapping> {
        let mapping = Mapping::granted()?;
        mapping.run(&["true".as_ref()]).map(|()| mapping)
    }

    fn granted() -> io::Result<Mapping> {
        let number = getuid().to_string();
        let name = User::from_uid(getuid()).ok().flatten().map_or(number.clone(), |user| user.name);
        let read = |file: &str, own: u32, program: &str| {
            let missing = |_| io::Error::other(format!("`{program}` is not installed"));
            which::which(program).map_err(missing)?;
            let text = fs::read_to_string(file).unwrap_or_default();
            let few = format!("`{file}` grants `{name}` fewer than {} ids", Ids::LAST_SUBORDINATE);
            map(&text, [&name, &number], own).ok_or_else(|| io::Error::other(few))
        };
        Ok(Mapping {
            users: read("/etc/subuid", getuid().as_raw(), "newuidmap")?,
            groups: read("/etc/subgid", getgid().as_raw(), "newgidmap")?,
        })
    }

    /// Starts the programs that will write the maps of a process.
    pub(crate) fn prepare(&self, pid: u32) -> io::Result<[Gated; 2]> {
        let start = |program: &str, lines: &[[u32; 3]]| {
            let numbers = [&pid].into_iter().chain(lines.as_flattened()).map(u32::to_string);
            Gated::command().arg(program).args(numbers).spawn().map(|child| Gated(Some(child)))
        };
        Ok([start("newuidmap", &self.users)?, start("newgidmap", &self.groups)?])
    }

    fn run(&self, words: &[&OsStr]) -> io::Result<()> {
        let mut command = Gated::command();
        unshare_user(command.args(words));
        let refused = |error| io::Error::other(format!("a user namespace is refused: {error}"));
        let child = command.spawn().map_err(refused)?;
        let (pid, program) = (child.id(), Gated(Some(child)));
        self.prepare(pid)?.into_iter().try_for_each(Gated::finish)?;
        program.finish()
    }
}

/// Maps 0 to `own`, and the other ids to the owner's lines `OWNER:FIRST:COUNT`.
fn map(granted: &str, owner: [&str; 2], own: u32) -> Option<Vec<[u32; 3]>> {
    let range = |line: &str| {
        let [name, first, count] = line.trim().split(':').collect::<Vec<_>>()[..] else {
            return None;
        };
        owner.contains(&name).then_some((first.parse().ok()?, count.parse::<u32>().ok()?))
    };
    let (mut lines, mut next) = (vec![[0, own, 1]], 1);
    for (first, count) in granted.lines().filter_map(range) {
        let count = count.min(Ids::LAST_SUBORDINATE + 1 - next);
        lines.extend((count > 0).then_some([next, first, count]));
        next += count;
    }
    (next > Ids::LAST_SUBORDINATE).then_some(lines)
}

/// A process that waits for a signal from its parent before it executes its program.
pub(crate) struct Gated(Option<Child>);

impl Gated {
    fn command() -> Command {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", r#"read -r _ && exec "$@""#, "sh"]);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        command
    }

    /// Runs the program to its end. The error is its message.
    pub(crate) fn finish(mut self) -> io::Result<()> {
        let mut child = self.0.take().expect("it runs once");
        let told = child.stdin.take().expect("it is piped").write_all(b"\n");
        let output = child.wait_with_output()?;
        if !output.status.success() {
            return Err(io::Error::other(
                String::from_utf8_lossy(&output.stderr).trim().to_owned(),
            ));
        }
        told
    }
}

impl Drop for Gated {
    fn drop(&mut self) {
        if let Some(child) = &mut self.0 {
            let _ = child.kill().and_then(|()| child.wait());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{first_unmapped, map};

    #[test]
    fn the_ranges_of_the_user_are_joined() {
        let granted = "eve:1:70000\nann:100000:65000\n# note\n1000:300000:65536\nann:500000:9\n";
        let lines = vec![[0, 7, 1], [1, 100_000, 65_000], [65_001, 300_000, 535]];
        assert_eq!(map(granted, ["ann", "1000"], 7), Some(lines));
        assert_eq!(map("ann:100000:65534\nann:x:9", ["ann", "1000"], 7), None);
    }

    #[test]
    fn only_ids_without_a_gap_count() {
        assert_eq!(first_unmapped("0 0 4294967295\n"), u32::MAX);
        assert_eq!(first_unmapped("1 100000 65535\n0 1000 1\n"), 65_536);
        assert_eq!(first_unmapped("0 1000 1\n2 100000 65536\n"), 1);
    }
}
