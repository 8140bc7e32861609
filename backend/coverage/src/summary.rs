//! The coverage of a campaign by source line.

use crate::gaps::{self, Gap};
use crate::store;
use crate::unit::Reach;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};
use std::path::Path;

/// A line has the best state of its blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LineState {
    Never,
    /// It ran, but in no run before the first fault.
    AfterFault,
    Ran,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct CoveredFile {
    pub text: Option<String>,
    /// Those that have code.
    pub lines: BTreeMap<u32, LineState>,
}

impl CoveredFile {
    #[must_use]
    pub fn count(&self, state: LineState) -> u64 {
        self.lines.values().filter(|line| **line == state).count() as u64
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    pub files: BTreeMap<String, CoveredFile>,
    /// The most promising first.
    pub gaps: Vec<Gap>,
    /// The programs without line tables for the user's code.
    pub skipped: BTreeSet<String>,
}

impl Coverage {
    /// None if the campaign has recorded none.
    ///
    /// # Errors
    /// If a file is unreadable or damaged.
    pub fn read(campaign: &Path) -> io::Result<Option<Coverage>> {
        let Some(stored) = store::read(campaign)? else { return Ok(None) };
        let mut files = BTreeMap::<String, CoveredFile>::new();
        for (unit, reach) in stored.units.values() {
            let mut lines = vec![Vec::new(); unit.sources.len()];
            for (block, reach) in unit.blocks.iter().zip(reach) {
                let state = match (reach.has(Reach::RAN), reach.has(Reach::CALM)) {
                    (false, _) => LineState::Never,
                    (true, false) => LineState::AfterFault,
                    (true, true) => LineState::Ran,
                };
                if let Some((source, line)) = block.line {
                    lines[source].push((line, state));
                }
            }
            for (source, lines) in
                unit.sources.iter().zip(lines).filter(|(_, lines)| !lines.is_empty())
            {
                let file = files.entry(source.path.clone()).or_default();
                file.text = file.text.take().or(source.text.clone());
                for (line, state) in lines {
                    file.lines
                        .entry(line)
                        .and_modify(|known| *known = state.max(*known))
                        .or_insert(state);
                }
            }
        }
        Ok(Some(Coverage {
            gaps: gaps::ranked(&Vec::from_iter(stored.units.into_values()), &files),
            files,
            skipped: stored.skipped,
        }))
    }

    #[must_use]
    pub fn count(&self, state: LineState) -> u64 {
        self.files.values().map(|file| file.count(state)).sum()
    }

    /// Writes a tracefile of lcov. A line that ran has the count 1.
    ///
    /// # Errors
    /// Those of the output.
    pub fn write_lcov(&self, out: &mut dyn Write) -> io::Result<()> {
        for (path, file) in &self.files {
            writeln!(out, "TN:\nSF:{}", path.replace(['\n', '\r'], "?"))?;
            for (line, state) in &file.lines {
                writeln!(out, "DA:{line},{}", u8::from(*state != LineState::Never))?;
            }
            let all = file.lines.len() as u64;
            writeln!(out, "LF:{all}\nLH:{}\nend_of_record", all - file.count(LineState::Never))?;
        }
        Ok(())
    }
}
