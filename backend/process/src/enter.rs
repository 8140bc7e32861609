//! Prepares the tester's own process, before anything else happens in it.

use crate::account::Account;
use crate::arena::Arenas;
use crate::cleanup::Watchdog;
use crate::doctor::remedy;
use crate::host::true_time;
use crate::ids::Mapping;
use crate::namespaces::{self, Netns, Refusal, is_privileged};
use crate::node::Base;
use chaos_backend_sys::process::thread_count;
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use rustix::fs::{XattrFlags, setxattr};
use serde::{Deserialize, Serialize};
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// How nodes are isolated.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Isolation {
    /// Network namespaces if they are allowed, otherwise loopback
    #[default]
    Auto,
    /// Network namespaces; fail if they are not allowed
    Namespaces,
    /// Loopback addresses, with relays between the nodes
    Loopback,
}

/// Why processes cannot be isolated here.
#[derive(Debug, thiserror::Error)]
pub enum EnterError {
    #[error("{what} is refused here ({source}): {remedy}")]
    Refused { what: &'static str, source: io::Error, remedy: String },
    /// A process with threads cannot change its namespaces.
    #[error("{0} threads run already: isolate first thing in main")]
    Threads(usize),
    #[error("cannot prepare chaos for its nodes: {0}")]
    Failed(#[from] io::Error),
}

/// Takes this process into namespaces of its own, where that is allowed, and starts the threads
/// that carry the nodes' network. Call it first thing in `main`, before any other thread exists.
/// With namespaces, the process then reaches no network but that of its nodes.
///
/// Nodes keep their files in memory, on loopback in a temporary folder, or in a folder of their own
/// below `data_dir`. It is never in the folder of the results: a user may delete that at any time,
/// and the nodes would fail because of it.
///
/// # Errors
/// If other threads exist already, or `isolation` is [`Isolation::Namespaces`] and they are
/// refused.
pub fn enter(isolation: Isolation, data_dir: Option<&Path>) -> Result<Arenas, EnterError> {
    enter_mapped(isolation, data_dir, None)
}

/// Like [`enter`], but an ordinary user's namespace also gets the subordinate ids, if there are any.
/// [`Ids::current`](crate::Ids::current) has the outcome.
///
/// # Errors
/// As for [`enter`].
pub fn enter_with_ids(isolation: Isolation, data_dir: Option<&Path>) -> Result<Arenas, EnterError> {
    let ids = if is_privileged() { None } else { Mapping::working().ok() };
    enter_mapped(isolation, data_dir, ids.as_ref())
}

fn enter_mapped(
    isolation: Isolation,
    data_dir: Option<&Path>,
    ids: Option<&Mapping>,
) -> Result<Arenas, EnterError> {
    let threads = thread_count();
    if threads > 1 {
        return Err(EnterError::Threads(threads));
    }
    raise_file_limit();
    let caller = Account::current();
    let memory = match isolation {
        Isolation::Loopback => Err("it was asked for".to_owned()),
        Isolation::Namespaces => Ok(enter_namespaces(ids)?),
        Isolation::Auto => enter_namespaces(ids).map_err(|error| error.to_string()),
    };
    let on_disk = data_dir.is_some() || memory.is_err();
    let files = match memory {
        Ok(memory) if !on_disk => memory.to_owned(),
        _ => new_folder(data_dir)?,
    };
    let (memory, loopback) = (memory.as_ref().ok().copied(), memory.err());
    // An overlay in a user namespace needs attributes that a tmpfs lacks before Linux 6.6.
    let has_attributes = |memory| setxattr(memory, "user.chaos", b"", XattrFlags::empty()).is_ok();
    let views = match memory {
        Some(memory) if caller.is_none() || has_attributes(memory) => memory.to_owned(),
        _ if on_disk => files.clone(),
        _ => new_folder(None)?,
    };
    let temporary = [&files, &views].into_iter().find(|folder| Some(folder.as_path()) != memory);
    let watchdog = Watchdog::start(loopback.is_none(), temporary.map(PathBuf::as_path))?;
    DirBuilder::new().recursive(true).mode(0o700).create(&files)?;
    let home = loopback.is_none().then(Netns::current).transpose()?.map(Arc::new);
    let base = Base { watchdog, files, memory, scratch: views.join("views"), home };
    Ok(Arenas::new(base, loopback)?.with_user(caller))
}

fn enter_namespaces(ids: Option<&Mapping>) -> Result<&'static Path, EnterError> {
    namespaces::rehearse()?.map_err(refused)?;
    namespaces::enter(ids).map_err(refused)
}

fn refused(refusal: Refusal) -> EnterError {
    EnterError::Refused {
        what: refusal.step.name(),
        source: refusal.error.into(),
        remedy: remedy(refusal),
    }
}

/// The name of a folder that no other tester uses. It does not exist yet.
fn new_folder(above: Option<&Path>) -> io::Result<PathBuf> {
    let above = above.map_or_else(std::env::temp_dir, Path::to_owned);
    let name = format!("chaos-{}-{}", std::process::id(), true_time().0);
    Ok(std::path::absolute(above)?.join(name))
}

/// A cluster needs a few descriptors for each node. If there are not enough, acquiring an arena
/// fails and says so.
fn raise_file_limit() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_NOFILE)
        && soft < hard
    {
        let _ = setrlimit(Resource::RLIMIT_NOFILE, hard, hard);
    }
}
