//! The state of the master, as the story of a failure shows it.

use super::lease::Work;
use super::{Master, Namespace};
use crate::message::Row;
use chaos_node::Nanos;

impl Master {
    pub(crate) fn variables(&self, now: Nanos) -> Vec<(String, String)> {
        let mut all = self.log.variables();
        if now < self.quiet {
            all.push(("grants".to_owned(), "none until earlier leases have ended".to_owned()));
        }
        for (chunk, versions) in &self.log.namespace.chunks {
            all.push((format!("{chunk} version"), versions.committed.to_string()));
            if let Some(lease) = self.lease(now, *chunk) {
                all.push((
                    format!("{chunk} lease"),
                    format!("{} at {}", lease.holder, lease.version),
                ));
            }
        }
        for (chunk, work) in &self.work {
            let awaited = match work {
                Work::Raising { version, asked, raised, .. } => {
                    let missing = asked.iter().filter(|node| !raised.contains_key(node)).copied();
                    format!("{version} from {}", Row(&Vec::from_iter(missing)))
                }
                Work::Cloning { version, to, .. } => format!("a copy of {version} at {to}"),
            };
            all.push((format!("{chunk} awaits"), awaited));
        }
        for revoking in &self.revoking {
            let chunks = Vec::from_iter(revoking.leased.iter().map(ToString::to_string));
            all.push(("snapshot awaits the leases of".to_owned(), chunks.join(" ")));
        }
        all
    }
}

impl Namespace {
    pub(super) fn file_variables(&self) -> impl Iterator<Item = (String, String)> {
        self.files.iter().map(|(path, file)| {
            let chunks = Vec::from_iter(file.chunks.iter().map(ToString::to_string));
            (path.clone(), format!("file {} [{}]", file.number, chunks.join(" ")))
        })
    }
}
