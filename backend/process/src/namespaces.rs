//! Linux namespaces: the tester's own, and one for the network of each node.
//!
//! A step that is refused half-way would leave the tester without any network, even loopback. So a
//! child process first tries all steps, down to a link between two devices, and reports the first
//! that fails. The tester itself takes only steps that the child could take.

use crate::ids::{Gated, Mapping};
use chaos_backend_switch::rtnl::{End, FIRST_DEVICE, LOOPBACK, Rtnl};
use chaos_backend_sys::packet::PacketSocket;
use chaos_backend_sys::process::{exit_now, fork};
use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::wait::waitpid;
use nix::unistd::{getgid, getuid};
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::mpsc::{Sender, channel};
use std::thread::Builder;

/// Folders on which the nodes' files in memory are mounted, once namespaces are entered: the first that is there
/// and empty. No other process sees what we mount, and it vanishes with us. Exact runs have the first. The kernel
/// provides the last on every machine, for an NFS server, but it is hidden if a node has a `/proc` of its own.
const PLACES: [&str; 5] = ["/nodes", "/mnt", "/media", "/srv", "/proc/fs/nfsd"];

/// How often a closed socket retransmits, at one retransmission a second.
const ORPHAN_RETRIES: &str = "100";

/// The steps that the kernel has to allow, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    UserNamespace,
    UserMapping,
    MountNamespace,
    Tmpfs,
    NetworkNamespace,
    PidNamespace,
    Link,
    PacketSocket,
}

/// The first step that the kernel refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    pub(crate) step: Step,
    pub(crate) error: Errno,
}

impl Step {
    const ALL: [Step; 8] = [
        Step::UserNamespace,
        Step::UserMapping,
        Step::MountNamespace,
        Step::Tmpfs,
        Step::NetworkNamespace,
        Step::PidNamespace,
        Step::Link,
        Step::PacketSocket,
    ];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Step::UserNamespace => "a user namespace",
            Step::UserMapping => "a user mapping",
            Step::MountNamespace => "a mount namespace",
            Step::Tmpfs => "a tmpfs",
            Step::NetworkNamespace => "a network namespace",
            Step::PidNamespace => "a PID namespace",
            Step::Link => "a veth link",
            Step::PacketSocket => "a packet socket",
        }
    }
}

/// Takes this process into namespaces of its own. There must be no other thread. Returns the folder for the nodes'
/// files, which is in memory.
pub(crate) fn enter(ids: Option<&Mapping>) -> Result<&'static Path, Refusal> {
    if !is_privileged() {
        own_user_namespace(ids)?;
    }
    at(Step::MountNamespace, own_mounts())?;
    let memory = at(Step::Tmpfs, mount_memory())?;
    at(Step::NetworkNamespace, own_network().map(drop))?;
    Ok(memory)
}

/// Tries all steps in a child process. There must be no other thread.
pub(crate) fn rehearse() -> io::Result<Result<(), Refusal>> {
    let (mut read, mut write) = io::pipe()?;
    let Some(child) = fork(false)? else {
        let _ = write.write_all(&encode(try_all()));
        exit_now(0)
    };
    drop(write);
    let mut answer = Vec::new();
    read.read_to_end(&mut answer)?;
    waitpid(child, None)?;
    decode(&answer)
}

/// Whether this process needs no user namespace: it has CAP_NET_ADMIN, CAP_NET_RAW and
/// CAP_SYS_ADMIN, bits 12, 13 and 21.
pub(crate) fn is_privileged() -> bool {
    has_capabilities(1 << 12 | 1 << 13 | 1 << 21)
}

/// Whether nodes may exceed the hard limits of this process, which needs CAP_SYS_RESOURCE outside a user namespace.
pub(crate) fn may_raise_limits() -> bool {
    let map = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    is_privileged() && has_capabilities(1 << 24) && map.trim_end().ends_with(&u32::MAX.to_string())
}

fn has_capabilities(needed: u64) -> bool {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let effective = status.lines().find_map(|line| line.strip_prefix("CapEff:"));
    let effective = effective.and_then(|hex| u64::from_str_radix(hex.trim(), 16).ok());
    effective.is_some_and(|effective| effective & needed == needed)
}

fn try_all() -> Result<(), Refusal> {
    enter(None)?;
    at(Step::PidNamespace, unshare(CloneFlags::CLONE_NEWPID).map_err(io::Error::from))?;
    at(Step::Link, try_link())?;
    at(Step::PacketSocket, PacketSocket::open().map(drop))
}

fn own_user_namespace(ids: Option<&Mapping>) -> Result<(), Refusal> {
    let (user, group) = (getuid(), getgid());
    let mappers =
        at(Step::UserMapping, ids.map(|ids| ids.prepare(std::process::id())).transpose())?;
    at(Step::UserNamespace, unshare(CloneFlags::CLONE_NEWUSER).map_err(io::Error::from))?;
    if let Some(mappers) = mappers {
        return at(Step::UserMapping, mappers.into_iter().try_for_each(Gated::finish));
    }
    let map = || -> io::Result<()> {
        fs::write("/proc/self/setgroups", "deny")?;
        fs::write("/proc/self/uid_map", format!("0 {user} 1"))?;
        fs::write("/proc/self/gid_map", format!("0 {group} 1"))
    };
    at(Step::UserMapping, map())
}

/// The rest of the machine does not see our mounts. What it unmounts, we do not keep mounted.
fn own_mounts() -> io::Result<()> {
    unshare(CloneFlags::CLONE_NEWNS)?;
    let flags = MsFlags::MS_SLAVE | MsFlags::MS_REC;
    Ok(mount(None::<&str>, "/", None::<&str>, flags, None::<&str>)?)
}

fn mount_memory() -> io::Result<&'static Path> {
    let is_empty = |place: &Path| fs::read_dir(place).is_ok_and(|mut all| all.next().is_none());
    let place = PLACES.map(Path::new).into_iter().find(|place| is_empty(place));
    let place = place.ok_or(io::ErrorKind::NotFound)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    // A server may go on as another user, and must reach its folder.
    mount(Some("chaos"), place, Some("tmpfs"), flags, Some("mode=0755"))?;
    Ok(place)
}

/// Moves the calling thread into a new network, which has no device but loopback.
pub(crate) fn own_network() -> io::Result<Netns> {
    let network = Netns::create()?;
    retransmit_after_close();
    let mut rtnl = Rtnl::open()?;
    rtnl.up(LOOPBACK);
    rtnl.commit().map(|()| network)
}

/// Lets a closed socket in the thread's network retransmit its data and its FIN for 100 s, as on an ordinary host.
///
/// By default Linux silently drops it once its timeout reaches `tcp_rto_max_ms`, which with [`SETTINGS`] takes 1.4 s. A server
/// whose listen queue was full for that long would later accept a connection that is never used or closed.
pub(crate) fn retransmit_after_close() {
    if fs::read_to_string("/proc/sys/net/ipv4/tcp_rto_max_ms").is_ok() {
        let _ = fs::write("/proc/sys/net/ipv4/tcp_orphan_retries", ORPHAN_RETRIES);
    }
}

/// Sets how long TCP retransmits in the thread's network.
///
/// Linux counts retransmissions, so with one a second ([`SETTINGS`]) it would give up within seconds, and supply a timeout that a
/// program lacks. A patient network has the highest counts that Linux accepts: four minutes for data, and two for a handshake. Its
/// closed sockets [retransmit too](retransmit_after_close).
pub(crate) fn set_tcp_patience(is_patient: bool) {
    if fs::read_to_string("/proc/sys/net/ipv4/tcp_rto_max_ms").is_ok() {
        let counts = if is_patient { ["255", "127", ORPHAN_RETRIES] } else { ["15", "6", "0"] };
        for (name, count) in ["retries2", "syn_retries", "orphan_retries"].into_iter().zip(counts) {
            let _ = fs::write(format!("/proc/sys/net/ipv4/tcp_{name}"), count);
        }
    }
}

fn try_link() -> io::Result<()> {
    let end = |name: &str, index| End {
        name: name.to_owned(),
        index,
        mac: [0x02, 0, 0, 0, 0, 0x01],
        mtu: 1_500,
    };
    let here = Netns::current()?;
    let mut rtnl = Rtnl::open()?;
    rtnl.veth(&end("a", FIRST_DEVICE), &end("b", FIRST_DEVICE + 1), here.as_fd());
    rtnl.commit()
}

fn at<T>(step: Step, result: io::Result<T>) -> Result<T, Refusal> {
    let errno = |error: io::Error| error.raw_os_error().map_or(Errno::EIO, Errno::from_raw);
    result.map_err(|error| Refusal { step, error: errno(error) })
}

/// Two bytes: 0, or one more than the step's place; and the error's number.
fn encode(result: Result<(), Refusal>) -> [u8; 2] {
    match result {
        Ok(()) => [0, 0],
        Err(refusal) => [refusal.step as u8 + 1, refusal.error as i32 as u8],
    }
}

fn decode(answer: &[u8]) -> io::Result<Result<(), Refusal>> {
    match *answer {
        [0, _] => Ok(Ok(())),
        [step, error] if usize::from(step) <= Step::ALL.len() => Ok(Err(Refusal {
            step: Step::ALL[usize::from(step) - 1],
            error: Errno::from_raw(i32::from(error)),
        })),
        _ => Err(io::Error::other("the process that tries namespaces died")),
    }
}

/// A network namespace. It has no name: the kernel removes it when no descriptor and no process
/// holds it any more.
#[derive(Debug)]
pub(crate) struct Netns(File);

impl Netns {
    /// The one that the calling thread is in.
    pub(crate) fn current() -> io::Result<Netns> {
        File::open("/proc/thread-self/ns/net").map(Netns)
    }

    /// Makes a new one and moves the calling thread into it.
    pub(crate) fn create() -> io::Result<Netns> {
        unshare(CloneFlags::CLONE_NEWNET)?;
        for (name, value) in SETTINGS {
            let _ = fs::write(format!("/proc/sys/net/{name}"), value);
        }
        Netns::current()
    }

    /// Moves the calling thread into it.
    pub(crate) fn enter(&self) -> io::Result<()> {
        Ok(setns(&self.0, CloneFlags::CLONE_NEWNET)?)
    }

    /// Whether a process is in this namespace. One that is ending does not tell.
    pub(crate) fn holds(&self, pid: i32) -> Option<bool> {
        let inode = |metadata: fs::Metadata| metadata.ino();
        let theirs = fs::metadata(format!("/proc/{pid}/ns/net")).map(inode).ok()?;
        Some(self.0.metadata().map(inode).is_ok_and(|ours| ours == theirs))
    }
}

impl AsFd for Netns {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

/// Settings of each network namespace. A kernel that lacks one, or a container that forbids it,
/// works with its default.
const SETTINGS: [(&str, &str); 7] = [
    // The host may forward, and a node would then send on the frames for its earlier addresses.
    ("ipv4/ip_forward", "0"),
    // Its chatter would only cost time.
    ("ipv6/conf/all/disable_ipv6", "1"),
    ("ipv6/conf/default/disable_ipv6", "1"),
    // Servers bind to ::1.
    ("ipv6/conf/lo/disable_ipv6", "0"),
    // A cluster's recovery must not wait for TCP's back-off: after a long cut TCP retries at least
    // every second.
    ("ipv4/tcp_rto_max_ms", "1000"),
    ("ipv4/tcp_syn_linear_timeouts", "30"),
    // What TCP learned in one run must not shape the next.
    ("ipv4/tcp_no_metrics_save", "1"),
];

type Job = Box<dyn FnOnce() + Send>;

/// The one thread that changes its namespaces. It makes networks and starts nodes, because sockets
/// and children get the namespaces of the thread that creates them.
#[derive(Debug)]
pub(crate) struct NamespaceThread {
    jobs: Sender<Job>,
}

impl NamespaceThread {
    /// Its children live in the PID namespace, if one is given.
    pub(crate) fn start(pids: Option<OwnedFd>) -> io::Result<NamespaceThread> {
        let (jobs, inbox) = channel::<Job>();
        Builder::new().name("chaos-launcher".to_owned()).spawn(move || {
            for job in inbox {
                job();
            }
        })?;
        let thread = NamespaceThread { jobs };
        let join = |pids: OwnedFd| setns(pids, CloneFlags::CLONE_NEWPID).map_err(io::Error::from);
        thread.run(move || pids.map_or(Ok(()), join))?;
        Ok(thread)
    }

    /// Runs a job on the thread and waits for its result.
    ///
    /// # Errors
    /// Those of the job, or that the job panicked.
    pub(crate) fn run<R: Send + 'static>(
        &self,
        job: impl FnOnce() -> io::Result<R> + Send + 'static,
    ) -> io::Result<R> {
        let gone = || io::Error::other("the thread that enters namespaces is gone");
        let (done, result) = channel();
        let job = Box::new(move || drop(done.send(job())));
        self.jobs.send(job).map_err(|_| gone())?;
        result.recv().map_err(|_| gone())?
    }
}

#[cfg(test)]
mod tests {
    use super::{Refusal, Step, decode, encode};
    use nix::errno::Errno;

    #[test]
    fn a_refusal_survives_the_way_from_the_child() {
        for step in Step::ALL {
            let refusal = Refusal { step, error: Errno::EPERM };
            assert_eq!(decode(&encode(Err(refusal))).unwrap(), Err(refusal));
        }
        assert_eq!(decode(&encode(Ok(()))).unwrap(), Ok(()));
        assert!(decode(&[]).is_err());
    }
}
