//! Pins the containers of a target before its first run, and chooses a world that can run them.

use crate::campaign::options::{IsolationOption, WorldOptions};
use crate::campaign::{Blame, Failure};
use crate::output::print_error;
use crate::platform::container::{self, Manifest, PinError, Sources};
use crate::platform::exact::kernel;
use crate::platform::image::Store;
use crate::platform::process::Ids;
use anyhow::anyhow;
use chaos::plan::TargetPlan;
use chaos::world::WorldKind;
use chaos_node::Nanos;
use std::io;
use std::path::{Path, PathBuf};

/// Builds or pulls the images of a target, unless it is pinned to ones that the cache has. `out` is the directory for
/// results.
pub fn pin(target: &mut TargetPlan, world: &WorldOptions, out: &Path) -> Result<(), Failure> {
    let Some(server) = target.server_mut().filter(|it| it.has_containers() && !world.sim) else {
        return Ok(());
    };
    let store = Store::open().unavailable()?;
    if server.pinned.as_ref().is_some_and(|pinned| Manifest::load(&store, pinned).is_ok()) {
        return Ok(());
    }
    let sources = Sources { images: &world.images, out, progress: &print_error };
    let pinned = container::pin(server, &sources).map_err(|error| match &error {
        PinError::Project(_) => Failure::Usage(error.into()),
        PinError::Image { error: cause, .. } if cause.is_usage() => Failure::Usage(error.into()),
        PinError::Image { .. } | PinError::Cache(_) => Failure::Unavailable(error.into()),
    })?;
    let services = Manifest::load(&store, &pinned).unavailable()?.containers;
    let is_same = services.len() == server.roles.len()
        && server.roles.iter().all(|it| services.contains_key(&it.name));
    if server.compose.is_some() && !is_same {
        return Err(anyhow!(
            "the project has other services than the saved run: start a new campaign"
        ))
        .usage();
    }
    if server.pinned.replace(pinned.clone()).is_some_and(|saved| saved != pinned) {
        print_error(
            "warning: the saved images and files are not in the cache, so the project's present ones run",
        );
    }
    Ok(())
}

/// The cached files of a manifest, each by its path below `XDG_CACHE_HOME` and by its whole path.
pub fn image_files(pinned: &str) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let store = Store::open()?;
    let (manifest, own) = (Manifest::load(&store, pinned)?, Manifest::digest(pinned)?);
    let blobs = manifest.support.values().chain([&own]).map(|blob| Ok(store.blob_file(blob)));
    let cache = store.path().ancestors().nth(2).expect("the store is `chaos/images` in it");
    let mut files = Vec::new();
    for path in manifest.trees().into_iter().map(|tree| store.squashfs(tree)).chain(blobs) {
        let path = path?;
        files.push((path.strip_prefix(cache).expect("it is in the store").to_owned(), path));
    }
    Ok(files)
}

/// The longest start that a health check of a pinned target allows.
pub fn startup(target: &TargetPlan) -> Result<Nanos, Failure> {
    let Some(pinned) = target.server().and_then(|server| server.pinned.as_ref()) else {
        return Ok(Nanos::ZERO);
    };
    Ok(Manifest::load(&Store::open().unavailable()?, pinned).unavailable()?.startup())
}

/// Many images switch users. If this user has only one id, that works in exact runs alone.
pub(super) fn suit_ids(world: &mut WorldOptions) {
    let is_free = world.isolation == IsolationOption::Auto && world.data_dir.is_none();
    if world.kind() != WorldKind::Processes || Ids::available() != Ids::Single {
        return;
    }
    let remedy = "install `uidmap` and add yourself to /etc/subuid and /etc/subgid";
    world.exact = is_free && kernel::find(None).is_ok();
    print_error(&match world.exact {
        true => format!(
            "using exact runs, because you have no subordinate ids. For real time, {remedy}"
        ),
        false => format!(
            "warning: you have no subordinate ids, so an image that switches users will not start. Use exact runs \
             (`chaos kernel`), or {remedy}"
        ),
    });
}
