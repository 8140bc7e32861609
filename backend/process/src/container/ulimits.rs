//! The `ulimits` of a container.

use super::manifest::{Manifest, Ulimit};
use nix::sys::resource::{Resource, getrlimit, setrlimit};

/// The soft and the hard limit. Docker's are those of its daemon, for which systemd's default hard limit is this one.
const OPEN_FILES: [u64; 2] = [1 << 16, 1 << 19];

/// Docker's names.
const RESOURCES: [(&str, Resource); 15] = [
    ("core", Resource::RLIMIT_CORE),
    ("cpu", Resource::RLIMIT_CPU),
    ("data", Resource::RLIMIT_DATA),
    ("fsize", Resource::RLIMIT_FSIZE),
    ("locks", Resource::RLIMIT_LOCKS),
    ("memlock", Resource::RLIMIT_MEMLOCK),
    ("msgqueue", Resource::RLIMIT_MSGQUEUE),
    ("nice", Resource::RLIMIT_NICE),
    ("nofile", Resource::RLIMIT_NOFILE),
    ("nproc", Resource::RLIMIT_NPROC),
    ("rss", Resource::RLIMIT_RSS),
    ("rtprio", Resource::RLIMIT_RTPRIO),
    ("rttime", Resource::RLIMIT_RTTIME),
    ("sigpending", Resource::RLIMIT_SIGPENDING),
    ("stack", Resource::RLIMIT_STACK),
];

pub(super) fn resource(name: &str) -> Option<Resource> {
    RESOURCES.iter().find(|it| it.0 == name).map(|it| it.1)
}

/// Sets them for this process, each as high as it may.
pub(super) fn apply(ulimits: &[Ulimit]) -> nix::Result<()> {
    // An ordinary user could not raise it again.
    if ulimits.iter().all(|it| resource(&it.name) != Some(Resource::RLIMIT_NOFILE)) {
        set(Resource::RLIMIT_NOFILE, OPEN_FILES)?;
    }
    for Ulimit { name, soft, hard } in ulimits {
        let Some(resource) = resource(name) else { continue };
        set(resource, [*soft, *hard])?;
    }
    // The host's `core_pattern` would decide where a dump goes.
    setrlimit(Resource::RLIMIT_CORE, 0, 0)
}

fn set(resource: Resource, [soft, hard]: [u64; 2]) -> nix::Result<()> {
    setrlimit(resource, soft, hard).or_else(|_| {
        let most = getrlimit(resource)?.1.min(hard);
        setrlimit(resource, most.min(soft), most)
    })
}

/// A warning for each limit that this process may not grant.
pub fn beyond_reach(manifest: &Manifest) -> Vec<String> {
    let may_raise = crate::may_raise_limits();
    let all = manifest
        .containers
        .iter()
        .flat_map(|(role, it)| it.ulimits.iter().map(move |limit| (role, limit)));
    let warning = |(role, Ulimit { name, hard, .. }): (&String, &Ulimit)| {
        let most = getrlimit(resource(name)?).ok()?.1;
        (*hard > most && !may_raise).then(|| {
            format!("`ulimits.{name}` of `{role}` is only {most}, because you may not raise that limit: `--exact` can")
        })
    };
    all.filter_map(warning).collect()
}
