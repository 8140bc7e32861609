//! The configuration of an image: how its containers start, and the digests of its layers.

use super::digest::Digest;
use super::invalid;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

/// The defaults for an image's containers. Empty values are unset.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
    pub entrypoint: Vec<String>,
    pub command: Vec<String>,
    pub env: Vec<(String, String)>,
    pub user: String,
    pub working_dir: String,
    /// The exposed TCP ports, sorted.
    pub ports: Vec<u16>,
    pub volumes: Vec<String>,
    pub health: Option<Health>,
    pub stop_signal: Option<String>,
}

/// `HEALTHCHECK`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Health {
    /// The program and its arguments. Empty for `HEALTHCHECK NONE`.
    pub test: Vec<String>,
    pub timeout: Option<Duration>,
    pub start_period: Option<Duration>,
    pub interval: Option<Duration>,
    pub retries: Option<u32>,
}

/// The JSON document whose digest is the image's id. Go writes `null` for what is empty.
#[derive(Deserialize)]
pub(super) struct Document {
    #[serde(flatten)]
    pub(super) platform: Platform,
    config: Option<Container>,
    rootfs: RootFs,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Platform {
    os: String,
    architecture: String,
}

#[derive(Deserialize)]
struct RootFs {
    diff_ids: Option<Vec<Digest>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Container {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    user: Option<String>,
    working_dir: Option<String>,
    exposed_ports: Option<BTreeMap<String, IgnoredAny>>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
    healthcheck: Option<Healthcheck>,
    stop_signal: Option<String>,
    shell: Option<Vec<String>>,
}

/// Times are in nanoseconds, and 0 is unset.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Healthcheck {
    test: Option<Vec<String>>,
    timeout: Option<u64>,
    start_period: Option<u64>,
    interval: Option<u64>,
    retries: Option<u32>,
}

impl Platform {
    /// This CPU, by Go's name.
    pub(super) fn native_architecture() -> &'static str {
        match std::env::consts::ARCH {
            "x86_64" => "amd64",
            "aarch64" => "arm64",
            other => other,
        }
    }

    pub(super) fn is_native(&self) -> bool {
        ["", "linux"].contains(&&*self.os)
            && ["", Platform::native_architecture()].contains(&&*self.architecture)
    }

    pub(super) fn name(&self) -> String {
        super::shown(format!("{}/{}", self.os, self.architecture).as_bytes())
    }
}

impl Document {
    pub(super) fn parse(json: &[u8]) -> io::Result<Document> {
        serde_json::from_slice(json)
            .map_err(|error| invalid(format!("its configuration is invalid: {error}")))
    }

    /// The digests of the uncompressed layers, lowest first.
    pub(super) fn layers(&self) -> &[Digest] {
        self.rootfs.diff_ids.as_deref().unwrap_or_default()
    }

    pub(super) fn config(self) -> Config {
        let it = self.config.unwrap_or_default();
        let variable = |text: &String| text.split_once('=').map(|(k, v)| (k.into(), v.into()));
        let ports = it.exposed_ports.unwrap_or_default().into_keys();
        let ports: BTreeSet<u16> = ports.filter_map(|port| tcp_ports(&port)).flatten().collect();
        let shell = it.shell.filter(|shell| !shell.is_empty());
        Config {
            entrypoint: it.entrypoint.unwrap_or_default(),
            command: it.cmd.unwrap_or_default(),
            env: it.env.iter().flatten().filter_map(variable).collect(),
            user: it.user.unwrap_or_default(),
            working_dir: it.working_dir.unwrap_or_default(),
            ports: ports.into_iter().collect(),
            volumes: it.volumes.unwrap_or_default().into_keys().collect(),
            health: it.healthcheck.and_then(|check| check.expand(shell)),
            stop_signal: it.stop_signal.filter(|signal| !signal.is_empty()),
        }
    }
}

/// Reads `80`, `80/tcp` and `8000-8010/tcp`.
fn tcp_ports(text: &str) -> Option<std::ops::RangeInclusive<u16>> {
    let range = text.trim_suffix("/tcp");
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    Some(first.parse().ok()?..=last.parse().ok()?)
}

impl Healthcheck {
    fn expand(self, shell: Option<Vec<String>>) -> Option<Health> {
        let (form, words) = self.test.as_ref()?.split_first()?;
        let shell = shell.unwrap_or_else(|| vec!["/bin/sh".into(), "-c".into()]);
        let test = match form.as_str() {
            "CMD" => words.to_vec(),
            "CMD-SHELL" => [shell, vec![words.join(" ")]].concat(),
            _ => Vec::new(),
        };
        let time = |nanos: Option<u64>| nanos.filter(|&it| it > 0).map(Duration::from_nanos);
        Some(Health {
            test,
            timeout: time(self.timeout),
            start_period: time(self.start_period),
            interval: time(self.interval),
            retries: self.retries.filter(|it| *it > 0),
        })
    }
}
