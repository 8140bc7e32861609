//! What the backend adds to workloads: servers, Compose projects, images and test templates.

use super::antithesis::templates;
use super::compose::{has_compose_keys, is_compose_file, read_text};
use super::container::project::{self, workload_of};
use super::containers;
use crate::campaign::options::WorldOptions;
use crate::campaign::{Blame, Failure};
use crate::server::Server;
use anyhow::anyhow;
use chaos::diagnostic::Diagnostic;
use chaos::plan::TargetPlan;
use chaos::targets::{Subject, Targets};
use chaos::workload::Workload;
use std::fs::{self, File};
use std::path::Path;
use std::sync::Arc;

/// The known targets, and those that workloads describe.
pub fn targets(known: Vec<Subject>) -> Targets {
    Targets::new(known, |plan| Ok(Arc::new(Server::new(plan)?))).with_compose(project::read)
}

/// Accepts every target.
pub fn check_target(_: &TargetPlan, _: &Targets) -> Result<(), Failure> {
    Ok(())
}

/// The workload that a Compose file stands for, or else what `read` returns.
pub fn workload_text(
    file: &Path,
    read: impl FnOnce() -> Result<String, Failure>,
) -> Result<String, Failure> {
    // It may be in UTF-16, which a workload may not.
    let whole =
        fs::metadata(file).ok().filter(fs::Metadata::is_file).and_then(|_| File::open(file).ok());
    let is_compose = whole.and_then(|it| read_text(it).ok()).is_some_and(|it| is_compose_file(&it));
    let own = (!is_compose).then(read).transpose()?;
    // Then reading the project says that it is too large.
    Ok(own.filter(|it| !has_compose_keys(it)).unwrap_or_else(|| workload_of(file)))
}

/// Gets the images of a workload, and finds its test templates.
pub fn complete(workload: &mut Workload, world: &WorldOptions, out: &Path) -> Result<(), Failure> {
    containers::pin(&mut workload.target, world, out)?;
    if let Some(startup) = &mut workload.startup {
        *startup = containers::startup(&workload.target)?;
    }
    let warnings = templates::find(workload).map_err(|message| anyhow!(message)).usage()?;
    workload
        .diagnostics
        .extend(warnings.into_iter().map(|detail| Diagnostic::TemplateIgnored { detail }));
    Ok(())
}
