//! The coverage of a campaign while it runs.

use crate::checkout::Checkout;
use crate::native::{self, Program, Site};
use crate::unit::{Reach, Unit};
use crate::{Selection, python, store};
use chaos_node::fnv1a;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{fs, io};

/// Smaller programs of the system are tools such as `sh`, which nobody wants covered.
const LARGEST_TOOL: u64 = 3 << 20;
/// Their line tables do not describe the user's code.
const RUNTIMES: [&str; 8] = ["node", "deno", "bun", "java", "beam", "ruby", "php", "perl"];

#[derive(Debug)]
pub struct Collector {
    pub selection: Selection,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    units: Vec<Known>,
    programs: BTreeMap<PathBuf, Option<usize>>,
    /// The units of Python, by the hash of their description.
    scripts: BTreeMap<u64, Option<usize>>,
    has_python: bool,
    /// The programs without lines, until they are saved.
    skipped: BTreeSet<String>,
    /// The other code that is not recorded, until it is saved.
    omitted: BTreeSet<String>,
    checkout: Checkout,
}

#[derive(Debug)]
struct Known {
    id: u64,
    /// The unit, until it is saved.
    json: Option<Vec<u8>>,
    sites: Vec<Site>,
    /// For Python, the block of each line.
    lines: BTreeMap<u64, usize>,
    reach: Vec<Reach>,
    has_changed: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Breakpoint {
    pub offset: u64,
    /// What the file has there.
    pub byte: u8,
    /// Whether a hit could add to what is known.
    pub is_wanted: bool,
}

#[derive(Clone, Copy, Debug)]
pub struct Hit {
    pub unit: usize,
    /// The index of a breakpoint, or a line of Python.
    pub place: u64,
    pub reach: Reach,
}

impl Collector {
    #[must_use]
    pub fn new(selection: Selection) -> Collector {
        Collector { selection, state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The unit of a program or library that a node executes, if it has the user's code. `root` is its image, or `/`.
    pub fn program(&self, root: &Path, path: &Path) -> Option<usize> {
        let (file, state) = (root.join(path.trim_prefix("/")), &mut *self.state());
        if let Some(known) = state.programs.get(&file) {
            return *known;
        }
        let name = path.file_name()?.to_string_lossy();
        state.has_python |= is_python(&name);
        let (is_foreign, here) = (self.is_foreign(path), &state.checkout.directory);
        let is_runtime = self.selection.is_default()
            && RUNTIMES.contains(
                &name.split(|letter: char| letter == '.' || letter.is_ascii_digit()).next()?,
            )
            && !(here.parent().is_some() && file.starts_with(here));
        let read =
            if is_foreign || is_runtime { None } else { native::read(&file, &self.selection) };
        let unit = read.and_then(|Program { mut unit, sites, omitted }| {
            state.omitted.extend(omitted);
            for source in &mut unit.sources {
                state.checkout.resolve(source, root, &file);
            }
            (!sites.is_empty()).then(|| state.add(&unit, sites))
        });
        let is_tool = ["/usr/bin", "/usr/sbin", "/bin", "/sbin"]
            .iter()
            .any(|directory| path.starts_with(directory))
            && fs::metadata(&file).is_ok_and(|file| file.len() < LARGEST_TOOL);
        if unit.is_none() && !(is_foreign || is_tool || name.contains(".so")) {
            state.skipped.insert(name.into_owned());
        }
        state.programs.insert(file, unit);
        unit
    }

    /// Interpreters and their modules often keep their line tables.
    fn is_foreign(&self, path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        is_python(&name)
            || (self.selection.is_default()
                && !self.selection.has(&path.to_string_lossy())
                && name.contains(".so"))
    }

    /// Notes that a node executes one of these files, which have this path in their images, and that it is unknown which.
    pub fn ambiguous(&self, files: &[PathBuf], path: &Path) {
        if !self.is_foreign(path) && files.iter().any(|file| native::has_line_tables(file)) {
            self.omit(format!(
                "`{}`, because images have different programs of that path and size",
                path.display()
            ));
        }
    }

    /// Notes code that is not recorded. The phrase completes "chaos did not record".
    pub fn omit(&self, phrase: String) {
        self.state().omitted.insert(phrase);
    }

    /// The unit of a [file of Python](python::unit).
    pub fn script(&self, description: &[u8]) -> Option<usize> {
        let (hash, state) = (fnv1a(description), &mut *self.state());
        if let Some(known) = state.scripts.get(&hash) {
            return *known;
        }
        let unit = python::unit(&String::from_utf8_lossy(description)).map(|mut unit| {
            state.checkout.resolve(&mut unit.sources[0], Path::new("/"), Path::new(""));
            state.add(&unit, Vec::new())
        });
        state.scripts.insert(hash, unit);
        unit
    }

    /// Whether a node has started an interpreter of Python.
    pub fn has_python(&self) -> bool {
        self.state().has_python
    }

    /// In the order of their offsets, for a boot or for the run that follows it.
    pub fn breakpoints(&self, unit: usize, is_booted: bool) -> Vec<Breakpoint> {
        let (state, most) = (self.state(), Reach::new(true, is_booted));
        let Some(known) = state.units.get(unit) else { return Vec::new() };
        let both = known.sites.iter().zip(&known.reach);
        both.map(|(&Site { offset, byte }, reach)| Breakpoint {
            offset,
            byte,
            is_wanted: !reach.has(most),
        })
        .collect()
    }

    pub fn add(&self, hits: &[Hit]) {
        let units = &mut self.state().units;
        for hit in hits {
            let Some(known) = units.get_mut(hit.unit) else { continue };
            let block = if known.sites.is_empty() {
                known.lines.get(&hit.place).copied()
            } else {
                usize::try_from(hit.place).ok()
            };
            if let Some(reach) = block.and_then(|block| known.reach.get_mut(block)) {
                known.has_changed |= !reach.has(hit.reach);
                *reach |= hit.reach;
            }
        }
    }

    /// Writes what is new into the folder of a campaign, which had `earlier` runs when this process began.
    ///
    /// # Errors
    /// If a file cannot be written.
    pub fn save(&self, campaign: &Path, earlier: u64) -> io::Result<()> {
        let (folder, state) = (&campaign.join(store::FOLDER), &mut *self.state());
        fs::create_dir_all(folder)?;
        for known in state.units.iter_mut().filter(|known| known.has_changed) {
            if let Some(json) = &known.json {
                store::write(folder, &format!("{:016x}.json", known.id), json)?;
            }
            let hits = Vec::from_iter(known.reach.iter().map(|reach| reach.0));
            store::write(folder, &format!("{:016x}.{earlier}.hits", known.id), &hits)?;
            (known.json, known.has_changed) = (None, false);
        }
        for (kind, texts) in [("skipped", &mut state.skipped), ("omitted", &mut state.omitted)] {
            while let Some(text) = texts.pop_first() {
                let name = format!("{:016x}.{kind}", fnv1a(text.as_bytes()));
                store::write(folder, &name, text.as_bytes())?;
            }
        }
        Ok(())
    }
}

impl State {
    fn add(&mut self, unit: &Unit, sites: Vec<Site>) -> usize {
        let json = serde_json::to_vec(unit).expect("a unit is plain data");
        let id = sites.iter().fold(fnv1a(&json), |id, site| {
            id.rotate_left(7) ^ (site.offset << 8 | u64::from(site.byte))
        });
        // Several images may have one program.
        if let Some(same) = self.units.iter().position(|known| known.id == id) {
            return same;
        }
        let blocks = if sites.is_empty() { &unit.blocks[..] } else { &[] };
        let lines = blocks
            .iter()
            .zip(0..)
            .filter_map(|(block, index)| Some((block.line?.1.into(), index)))
            .collect();
        let reach = vec![Reach::default(); unit.blocks.len()];
        // It is saved even if none of it ever runs.
        self.units.push(Known { id, json: Some(json), sites, lines, reach, has_changed: true });
        self.units.len() - 1
    }
}

fn is_python(program: &str) -> bool {
    program.trim_start_matches("lib").starts_with("python")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Coverage, LineState};

    #[test]
    fn a_unit_without_hits_and_what_is_omitted_are_saved() {
        let (folder, collector) =
            (tempfile::tempdir().unwrap(), Collector::new(Selection::default()));
        collector.script(b"/x.py\0<module>\t1\0a\n").unwrap();
        collector.omit("threads".to_owned());
        collector.save(folder.path(), 0).unwrap();
        let coverage = Coverage::read(folder.path()).unwrap().unwrap();
        assert_eq!(coverage.count(LineState::Never), 1);
        assert_eq!(Vec::from_iter(coverage.omitted), ["threads"]);
    }

    #[test]
    fn shards_and_resumed_campaigns_add_up() {
        let [shard, whole] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        for (folder, earlier, place, is_calm) in
            [(&shard, 0, 1, true), (&shard, 5, 2, false), (&whole, 0, 1, false)]
        {
            let collector = Collector::new(Selection::default());
            let unit = collector.script(b"/x.py\0<module>\t1 2 3\0a\nif b:\n  c\n").unwrap();
            collector.add(&[Hit { unit, place, reach: Reach::new(is_calm, true) }]);
            collector.save(folder.path(), earlier).unwrap();
        }
        crate::copy(shard.path(), 0, whole.path()).unwrap();
        let coverage = Coverage::read(whole.path()).unwrap().unwrap();
        assert!(coverage.files["/x.py"].lines.values().eq(&[
            LineState::Ran,
            LineState::AfterFault,
            LineState::Never
        ]));
        assert_eq!(
            (coverage.gaps[0].line, coverage.gaps[0].condition.as_deref()),
            (3, Some("line 2: if b:"))
        );
    }
}
