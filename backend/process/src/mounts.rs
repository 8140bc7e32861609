//! The mounts that both containers and views need.

use nix::mount::{MsFlags, mount};
use std::fs::{self, File};
use std::io;
use std::path::Path;

const NONE: Option<&str> = None;

/// Creates the target if it is missing.
pub(crate) fn bind(source: &Path, target: &Path) -> io::Result<()> {
    if source.is_dir() {
        fs::create_dir_all(target)?;
    } else if !target.exists() {
        target.parent().map_or(Ok(()), fs::create_dir_all)?;
        // It may be a dangling link.
        let _ = fs::remove_file(target);
        File::create(target)?;
    }
    Ok(mount(Some(source), target, NONE, MsFlags::MS_BIND | MsFlags::MS_REC, NONE)?)
}

/// Creates a directory with pseudoterminals that are separate from the host's.
pub(crate) fn mount_terminals(place: &Path) -> io::Result<()> {
    fs::create_dir(place)?;
    let options = Some("newinstance,ptmxmode=0666,mode=0620");
    Ok(mount(Some("devpts"), place, Some("devpts"), MsFlags::MS_NOSUID, options)?)
}
