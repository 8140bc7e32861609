//! All that decides how the containers of a target run.

use crate::image::Digest;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::path::PathBuf;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// By the name of the role, which is empty for a target without roles.
    pub containers: BTreeMap<String, Container>,
    /// The new versions of those that the fault `upgrade` replaces.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrades: BTreeMap<String, Container>,
    /// The tree with bind mounts, secrets and configs.
    pub files: Option<Digest>,
    /// The [blobs that chaos itself needs](super::support) in an exact run, by their paths.
    pub support: BTreeMap<String, Digest>,
    /// What chaos does differently from Docker.
    pub warnings: Vec<String>,
    /// The [secrets](super::secrets) that the project takes from the user's environment, by their variables.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub from_environment: BTreeMap<String, String>,
    /// Those that it takes from its own files, by their variables or paths.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub from_files: BTreeSet<(String, String)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Container {
    /// The name of the image, and the digest of its configuration.
    pub image: (String, Digest),
    pub tree: Digest,
    pub argv: Vec<String>,
    pub env: BTreeMap<String, String>,
    pub directory: String,
    pub user: User,
    /// Parents first.
    pub mounts: Vec<Mount>,
    pub read_only: bool,
    /// Whether process 1 is an init that reaps orphans.
    pub init: bool,
    /// In bytes.
    pub shm_size: u64,
    pub sysctls: Vec<(String, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ulimits: Vec<Ulimit>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub post_start: Vec<Hook>,
    pub network: Network,
    pub lifecycle: Lifecycle,
}

/// `u64::MAX` is unlimited.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ulimit {
    pub name: String,
    pub soft: u64,
    pub hard: u64,
}

/// A command that runs in the container after each start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    pub argv: Vec<String>,
    /// Besides those of the container.
    pub env: BTreeMap<String, String>,
    pub directory: String,
    pub user: User,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    /// In bytes.
    pub memory: Option<u64>,
    pub reserved: Option<u64>,
    pub millicpus: Option<u64>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct User {
    pub uid: u32,
    pub gid: u32,
    pub groups: Vec<u32>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    pub hostname: Option<String>,
    /// The names of all replicas, besides that of the role.
    pub aliases: Vec<String>,
    /// A replica is also called by this prefix and its number.
    pub prefix: Option<String>,
    /// It resolves the names of services that are in one of these.
    pub networks: Vec<String>,
    pub addresses: Vec<Ipv4Addr>,
    /// Its own names for other roles.
    pub links: Vec<(String, String)>,
    /// Names and their addresses.
    pub extra_hosts: Vec<(String, String)>,
    /// The port for clients, unless the workload states one.
    pub port: Option<u16>,
    /// Whether it declares port 53, which the name server would keep it from binding.
    #[serde(default, skip_serializing_if = "is_default")]
    pub serves_dns: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub container_name: Option<String>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub mac_address: Option<[u8; 6]>,
    /// Docker's names for its `networks`, which may follow each of its own names.
    #[serde(default, skip_serializing_if = "is_default")]
    pub domains: Vec<String>,
    /// Whether the container behaves like a Compose service: its default host name is its id, its names resolve only while
    /// it runs, and each start changes its MAC address. The containers of roles keep their identity instead.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_ephemeral: bool,
    /// The role whose first container lends it its network namespace, host name and name server.
    #[serde(default, skip_serializing_if = "is_default")]
    pub owner: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    pub source: Source,
    pub target: String,
    pub read_only: bool,
}

/// What several nodes share is on the cluster's drive. All else is on the node's disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// With `is_seeded` it starts as a copy of what the image has at the target.
    Volume {
        name: String,
        is_shared: bool,
        is_seeded: bool,
    },
    /// An entry of [`Manifest::files`], copied on write.
    Files {
        name: String,
        is_shared: bool,
    },
    /// A file with a secret from the user's environment. It is not in a tree, so that a pack can leave the secret out.
    Text {
        name: String,
        text: String,
        mode: u32,
    },
    Tmpfs {
        size: Option<u64>,
        mode: Option<u32>,
    },
    /// A device that every container has, such as `/dev/null`.
    Device(PathBuf),
    /// The whole drive.
    Drive,
}

/// When a node starts, how it shows that it is healthy, and what its exit means.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lifecycle {
    /// By the names of roles.
    pub needs: Vec<(String, Condition)>,
    pub restart: Restart,
    /// Whether the file says that it runs once.
    pub is_job: bool,
    /// Whether it says the opposite.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_permanent: bool,
    /// Whether an exit with 0 is an error even before any fault.
    pub is_server: bool,
    pub check: Option<Check>,
    /// The TCP ports on which it may listen.
    pub ports: Vec<u16>,
    /// Those of them on which others rely.
    pub published: Vec<u16>,
    /// Whether it has not started until it listens, on whatever port.
    pub must_listen: bool,
    /// The number of the signal that asks it to exit, and the time until SIGKILL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_signal: Option<i32>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub stop_grace: Option<Nanos>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub limits: Limits,
    /// Whether it logs a line when it is ready.
    #[serde(skip)]
    pub announces: bool,
    /// Whether its network has an [owner](Network::owner).
    #[serde(skip)]
    pub is_sidecar: bool,
    /// That of its new version, if the fault `upgrade` replaces it.
    #[serde(skip)]
    pub upgraded: Option<Box<Lifecycle>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    Started,
    Healthy,
    Completed,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restart {
    #[default]
    No,
    /// At most so often.
    OnFailure(Option<u32>),
    Always,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    pub argv: Vec<String>,
    pub timeout: Nanos,
    /// These three as the file or the image states them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start_period: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub interval: Option<Nanos>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retries: Option<u32>,
}

impl Check {
    /// The time between two checks, with Docker's default.
    pub fn interval(&self) -> Nanos {
        self.interval.unwrap_or(Nanos::from_secs(30))
    }

    /// How long after the start Docker runs it first.
    pub fn first_delay(&self) -> Nanos {
        const START_INTERVAL: Nanos = Nanos::from_secs(5);
        if self.start_period.is_some() { START_INTERVAL } else { self.interval() }
    }

    /// How many failures in a row make a container unhealthy, with Docker's default.
    pub fn retries(&self) -> u32 {
        self.retries.unwrap_or(3)
    }

    /// How long after its start a container may fail the check, as far as that is stated.
    pub fn startup(&self) -> Nanos {
        const LONGEST: Nanos = Nanos::from_secs(3600);
        let is_stated = self.interval.is_some() || self.retries.is_some();
        let failures =
            if is_stated { self.interval().0.saturating_mul(self.retries().into()) } else { 0 };
        Nanos(failures.saturating_add(self.start_period.unwrap_or_default().0)).min(LONGEST)
    }
}

impl Manifest {
    /// The longest [`Check::startup`].
    pub fn startup(&self) -> Nanos {
        let checks = self.all_versions().filter_map(|it| it.lifecycle.check.as_ref());
        checks.map(Check::startup).max().unwrap_or_default()
    }

    /// The containers before and after an upgrade.
    pub fn all_versions(&self) -> impl Iterator<Item = &Container> {
        self.containers.values().chain(self.upgrades.values())
    }

    pub fn trees(&self) -> BTreeSet<&Digest> {
        self.all_versions().map(|container| &container.tree).chain(&self.files).collect()
    }
}
