//! Gives a kernel its breakpoints, and reads its hits: see `backend/kernel/cover.c`.

use chaos_backend_coverage::{Collector, Hit, Reach};
use chaos_backend_process::Ids;
use chaos_backend_process::image::{Digest, Store};
use chaos_property::Execution;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const NO_UNIT: u64 = u64::MAX;
const UNTRACED_THREADS: &str = "the lines of Python in threads that `threading` did not start, such as those of a C library. That needs Python 3.12";

/// The coverage of one machine and its forks.
#[derive(Clone, Debug)]
pub(super) struct Covering {
    pub(super) collector: Arc<Collector>,
    /// The images and mounted files of its containers.
    pub(super) trees: Vec<Digest>,
    /// Whether its programs are only those of containers.
    pub(super) is_self_contained: bool,
}

impl Covering {
    /// The response to a kernel's question about a file.
    pub(super) fn breakpoints(
        &self,
        [unit, is_booted, size, is_in_image]: [u64; 4],
        path: &Path,
    ) -> Vec<u64> {
        let find = || self.collector.program(&self.root_of(path, size, is_in_image != 0)?, path);
        let Some(unit) = (if unit == NO_UNIT { find() } else { Some(unit as usize) }) else {
            return vec![NO_UNIT, 0];
        };
        let all = self.collector.breakpoints(unit, is_booted != 0);
        let words = all.iter().map(|point| {
            point.offset << 16 | u64::from(point.is_wanted) << 8 | u64::from(point.byte)
        });
        [unit as u64, all.len() as u64].into_iter().chain(words).collect()
    }

    /// The directory that has this file. None if images have different files of that path and size.
    fn root_of(&self, path: &Path, size: u64, is_in_image: bool) -> Option<PathBuf> {
        let inside = path.strip_prefix("/").ok()?;
        let mut roots = Vec::new();
        if is_in_image && !self.trees.is_empty() {
            let store = Store::open().ok()?;
            roots.extend(self.trees.iter().flat_map(|tree| store.directory(tree, Ids::current())));
        } else if !is_in_image && !self.is_self_contained {
            roots.push(PathBuf::from("/"));
        }
        roots.retain(|root| {
            root.join(inside).symlink_metadata().is_ok_and(|file| file.len() == size)
        });
        let files = Vec::from_iter(roots.iter().map(|root| root.join(inside)));
        if files.array_windows().any(|[one, next]| fs::read(one).ok() != fs::read(next).ok()) {
            self.collector.ambiguous(&files, path);
            return None;
        }
        roots.pop()
    }

    /// Adds the records of a finished run.
    pub(super) fn add(&self, mut records: &[u8], execution: &Execution) {
        let ready = execution.phases.ready.unwrap_or_default();
        let first_fault = execution.faults.iter().filter_map(|fault| fault.applied).min();
        let calm = first_fault
            .map_or(u64::MAX, |time| time.saturating_sub(ready).0 + u64::from(time >= ready));
        let (mut hits, mut scripts) = (Vec::new(), BTreeMap::new());
        while let Some((header, rest)) = records.split_first_chunk::<32>() {
            let [time, unit, place, is_serving] =
                std::array::from_fn(|index| u64::from_ne_bytes(header.as_chunks().0[index]));
            let length = if unit == NO_UNIT { place as usize } else { 0 };
            let Some((message, rest)) = rest.split_at_checked(length) else { break };
            records = rest;
            hits.extend(match unit {
                NO_UNIT => self.of_agent(message, &mut scripts, time < calm),
                _ => Some(Hit {
                    unit: unit as usize,
                    place,
                    reach: Reach::new(time < calm, is_serving != 0),
                }),
            });
        }
        self.collector.add(&hits);
    }

    /// A message is a letter, the key of a file, a space and the rest: see `python_coverage/agent.py`.
    fn of_agent<'a>(
        &self,
        message: &'a [u8],
        scripts: &mut BTreeMap<&'a [u8], usize>,
        is_calm: bool,
    ) -> Option<Hit> {
        let (kind, rest) = message.split_first()?;
        let (key, rest) = rest.split_at(rest.iter().position(|byte| *byte == b' ')? + 1);
        if *kind == b'T' {
            self.collector.omit(UNTRACED_THREADS.to_owned());
        }
        if matches!(kind, b'F' | b'T') {
            scripts.insert(key, self.collector.script(rest)?);
            return None;
        }
        let place = str::from_utf8(rest).ok()?.parse().ok()?;
        Some(Hit { unit: *scripts.get(key)?, place, reach: Reach::new(is_calm, *kind == b'2') })
    }
}
