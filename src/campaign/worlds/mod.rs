//! Opens the world (the backend that executes plans) that the options select.

pub mod cached;
pub mod needs;
mod overtime;
pub mod trials;

use super::failure::Failure;
use crate::platform;
use chaos::targets::Targets;
use chaos::world::World;
use needs::WorldNeeds;
use overtime::RealTime;
use std::path::PathBuf;

impl WorldNeeds<'_> {
    /// Opens the backend, and creates the folder for results once the backend's checks have passed. There must be no other thread, because
    /// this process may enter namespaces.
    pub fn open<'t>(
        &self,
        targets: &'t Targets,
        folder: impl FnOnce() -> Result<PathBuf, Failure>,
    ) -> Result<(Box<dyn World + 't>, PathBuf), Failure> {
        match self.deterministic(targets)? {
            Some(world) => Ok((world, folder()?)),
            None => {
                let (world, folder) = platform::open_processes(self, targets, folder)?;
                Ok((Box::new(RealTime::new(world, targets)), folder))
            }
        }
    }
}
