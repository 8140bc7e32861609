//! Examines this machine, and suggests what to do about missing features.

use crate::ids::{Ids, Mapping};
use crate::namespaces::{Refusal, Step, is_privileged, rehearse};
use nix::errno::Errno;
use nix::sys::resource::{Resource, getrlimit};
use std::fs;
use std::path::Path;

/// One thing that the machine has or lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub name: &'static str,
    pub ok: bool,
    pub detail: String,
    /// Advice, if it is not ok.
    pub remedy: Option<String>,
}

/// Looks at everything that real processes need, and changes nothing. Call it before any other
/// thread exists, because it tries namespaces in a child process.
pub fn diagnose() -> Vec<Finding> {
    vec![user(), namespaces(), files(), processors(), tcp()]
}

/// Whether containers can have several users in real time. Nothing else needs that.
pub fn container_ids() -> Finding {
    const NAME: &str = "users in containers";
    let why = match (is_privileged(), Ids::current()) {
        (true, Ids::All) => return good(NAME, "all ids"),
        (true, Ids::Subordinate) => return good(NAME, "the ids of this user namespace"),
        (true, Ids::Single) => "this user namespace has too few ids".to_owned(),
        (false, _) => match Mapping::working() {
            Ok(_) => return good(NAME, "subordinate ids"),
            Err(error) => error.to_string(),
        },
    };
    let remedy = "use `--exact`, or install `uidmap` and run `sudo usermod --add-subuids \
                  100000-165535 --add-subgids 100000-165535 $USER` with a free range";
    let detail = format!("only one in real time: {why}");
    Finding { name: NAME, ok: false, detail, remedy: Some(remedy.to_owned()) }
}

fn user() -> Finding {
    let who = if is_privileged() { "all privileges needed" } else { "an ordinary user" };
    let place = if in_container() { ", in a container" } else { "" };
    good("user", format!("{who}{place}"))
}

fn namespaces() -> Finding {
    const NAME: &str = "namespaces";
    match rehearse() {
        Ok(Ok(())) => good(NAME, "user, mount, network and PID namespaces, tmpfs, veth, packets"),
        Ok(Err(refusal)) => Finding {
            name: NAME,
            ok: false,
            detail: format!(
                "{} is refused ({}); nodes would share the loopback device",
                refusal.step.name(),
                refusal.error.desc()
            ),
            remedy: Some(remedy(refusal)),
        },
        Err(error) => Finding { name: NAME, ok: false, detail: error.to_string(), remedy: None },
    }
}

/// A cluster of five needs 12 descriptors for its wires and pipes, and some for its clients.
fn files() -> Finding {
    const NAME: &str = "open files";
    const LEAST: u64 = 1_024;
    const ENOUGH: u64 = 4_096;
    let (_, hard) = getrlimit(Resource::RLIMIT_NOFILE).unwrap_or_default();
    let detail = format!("at most {hard}");
    if hard >= ENOUGH {
        return good(NAME, detail);
    }
    if hard >= LEAST {
        return good(NAME, format!("{detail}: many clusters at once in real time need {ENOUGH}"));
    }
    let remedy = Some(format!("`ulimit -Hn {ENOUGH}`, or run fewer clusters at once"));
    Finding { name: NAME, ok: false, detail, remedy }
}

fn processors() -> Finding {
    let count = std::thread::available_parallelism().map_or(1, usize::from);
    good("CPUs", count.to_string())
}

/// Tests are as sound without a bound, but a cluster may need longer to recover after a long cut.
fn tcp() -> Finding {
    let bounded = sysctl("net/ipv4/tcp_rto_max_ms").is_some();
    let detail = if bounded {
        "retries at least every second"
    } else {
        "backs off for up to two minutes after a cut (Linux 6.15 can bound that)"
    };
    good("tcp", detail)
}

fn good(name: &'static str, detail: impl Into<String>) -> Finding {
    Finding { name, ok: true, detail: detail.into(), remedy: None }
}

/// What makes the kernel allow the refused step, as far as this machine shows.
pub(crate) fn remedy(refusal: Refusal) -> String {
    let forbidden = matches!(refusal.error, Errno::EPERM | Errno::EACCES);
    match refusal.step {
        Step::UserNamespace | Step::UserMapping => allow_namespaces(refusal.error),
        _ if forbidden => allow_namespaces(refusal.error),
        Step::Tmpfs => "run on a kernel with CONFIG_TMPFS".to_owned(),
        Step::Link => "load the kernel's module veth (`modprobe veth`)".to_owned(),
        Step::PacketSocket => "load the kernel's module af_packet".to_owned(),
        Step::MountNamespace | Step::NetworkNamespace | Step::PidNamespace => {
            "run on a kernel with namespaces, or raise the limits in /proc/sys/user".to_owned()
        }
    }
}

fn allow_namespaces(error: Errno) -> String {
    let is = |name: &str, value: &str| sysctl(name).is_some_and(|found| found == value);
    let text = if is("kernel/apparmor_restrict_unprivileged_userns", "1") {
        "run as root, or `sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0`"
    } else if is("kernel/unprivileged_userns_clone", "0") {
        "run as root, or `sudo sysctl kernel.unprivileged_userns_clone=1`"
    } else if is("user/max_user_namespaces", "0") || error == Errno::ENOSPC {
        "run as root, or `sudo sysctl user.max_user_namespaces=10000`"
    } else if in_container() {
        "start the container with `--privileged`, or with `--cap-add SYS_ADMIN --cap-add NET_ADMIN \
         --security-opt apparmor=unconfined --security-opt seccomp=unconfined`"
    } else {
        "run as root, or allow unprivileged user namespaces"
    };
    text.to_owned()
}

fn sysctl(name: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/sys/{name}")).ok()?;
    Some(text.trim().to_owned())
}

fn in_container() -> bool {
    ["/.dockerenv", "/run/.containerenv"].iter().any(|file| Path::new(file).exists())
        || std::env::var_os("container").is_some()
}
