//! `chaos doctor`: checks whether this machine can run real clusters, and exact runs.

use crate::cli::exit::{ExitCode, Failure};
use crate::cli::say::say;
use crate::platform::exact::kernel::{self, KernelError};
use crate::platform::exact::{Exact, Host, Obstacle, host_cpu_limit};
use crate::platform::image::installed_engines;
use crate::platform::process::{Finding, container_ids, diagnose};

pub(super) fn doctor() -> Result<ExitCode, Failure> {
    let findings = diagnose();
    say(&findings.iter().map(line).collect::<String>())?;
    say(&containers())?;
    say(&exact())?;
    match findings.iter().all(|finding| finding.ok) {
        true => Ok(ExitCode::Valid),
        false => Ok(ExitCode::Unavailable),
    }
}

fn line(finding: &Finding) -> String {
    let mark = if finding.ok { "ok" } else { "missing" };
    told(mark, finding.name, &finding.detail, finding.remedy.as_deref())
}

/// Only workloads with images need these, so nothing is called missing.
fn containers() -> String {
    const NAME: &str = "images";
    let images = match installed_engines().join(", ").as_str() {
        "" => {
            let remedy = "to build and pull, install docker, podman or buildah";
            told("no", NAME, "only from `--images PATH` and the cache", Some(remedy))
        }
        engines => told("ok", NAME, &format!("{engines} installed"), None),
    };
    let Finding { name, ok, detail, remedy } = container_ids();
    images + &told(if ok { "ok" } else { "no" }, name, &detail, remedy.as_deref())
}

/// Everything else works without exact runs, so nothing is called missing.
fn exact() -> String {
    const NAME: &str = "exact runs";
    let failed = |why: &str, remedy| told("no", NAME, why, remedy);
    match kernel::find(None) {
        Ok(kernel) => {
            let version = format!("Linux {}", kernel.version);
            match boot(kernel) {
                Ok(obstacle) => told("ok", NAME, &version, None) + &path(obstacle) + &cpu_time(),
                Err(why) => failed(&why, None),
            }
        }
        Err(KernelError::Missing) => {
            failed("they need a Linux kernel of their own", Some("run `chaos kernel` once"))
        }
        Err(error) => failed(&error.to_string(), None),
    }
}

fn path(obstacle: Option<Obstacle>) -> String {
    const NAME: &str = "fast path";
    match obstacle {
        None => told("ok", NAME, "exact runs use memory protection keys", None),
        Some(why) => told("no", NAME, &format!("exact runs are the same, but slower: {why}"), None),
    }
}

/// Only long runs reach this limit, so a boot does not show it.
fn cpu_time() -> String {
    let Some(seconds) = host_cpu_limit() else { return String::new() };
    let detail = format!("the host kills a process after {seconds} s of CPU time");
    told("no", "long exact runs", &detail, Some("`ulimit -t unlimited`"))
}

fn told(mark: &str, name: &str, detail: &str, remedy: Option<&str>) -> String {
    let found = format!("{mark:<7}  {name:<24}{detail}\n");
    match remedy {
        Some(remedy) => format!("{found}{:<33}fix: {remedy}\n", ""),
        None => found,
    }
}

/// Boots a guest without a cluster. The error says why that failed.
pub(super) fn boot(kernel: kernel::Kernel) -> Result<Option<Obstacle>, String> {
    let host = Host::look(Some(1)).map_err(|error| error.to_string())?;
    Exact::new(kernel, host, &[], None).rehearse()
}
