//! The coverage of a campaign by source line.
//!
//! A path does not identify a file: two images may each have their `/app/main.py`, and a file may change before a campaign is
//! resumed. Sources of one path add up only if they have the same text or, where that is unknown, code on the same lines.

use crate::gaps::{self, Gap};
use crate::store::{self, Stored};
use crate::unit::{Reach, Unit};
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

    fn is_same(&self, other: &CoveredFile) -> bool {
        match (&self.text, &other.text) {
            (Some(text), Some(other)) => text == other,
            _ => self.lines.keys().eq(other.lines.keys()),
        }
    }

    fn add(&mut self, line: u32, state: LineState) {
        self.lines.entry(line).and_modify(|known| *known = state.max(*known)).or_insert(state);
    }
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Coverage {
    /// By path. Further files of one path are `PATH (2)` and so on.
    pub files: BTreeMap<String, CoveredFile>,
    /// The most promising first.
    pub gaps: Vec<Gap>,
    /// The programs without line tables for the user's code.
    pub skipped: BTreeSet<String>,
    /// The other code that is not recorded. Each phrase completes "chaos did not record".
    pub omitted: BTreeSet<String>,
}

impl Coverage {
    /// None if the campaign has recorded none.
    ///
    /// # Errors
    /// If a file is unreadable or damaged.
    pub fn read(campaign: &Path) -> io::Result<Option<Coverage>> {
        Ok(store::read(campaign)?.map(Coverage::of))
    }

    fn of(Stored { units, skipped, omitted }: Stored) -> Coverage {
        let mut coverage = Coverage { skipped, omitted, ..Coverage::default() };
        let mut units = Vec::from_iter(units.into_values());
        for (unit, reach) in &mut units {
            coverage.add(unit, reach);
        }
        coverage.gaps = gaps::ranked(&units, &coverage.files);
        coverage
    }

    /// Also gives the sources of the unit the names that they have in `files`.
    fn add(&mut self, unit: &mut Unit, reach: &[Reach]) {
        let mut files: Vec<_> = unit
            .sources
            .iter()
            .map(|source| CoveredFile { text: source.text.clone(), lines: BTreeMap::new() })
            .collect();
        for (block, reach) in unit.blocks.iter().zip(reach) {
            let state = match (reach.has(Reach::RAN), reach.has(Reach::CALM)) {
                (false, _) => LineState::Never,
                (true, false) => LineState::AfterFault,
                (true, true) => LineState::Ran,
            };
            if let Some((source, line)) = block.line {
                files[source].add(line, state);
            }
        }
        for (source, file) in unit.sources.iter_mut().zip(files) {
            if file.lines.is_empty() {
                continue;
            }
            let (path, mut number) = (source.path.clone(), 1);
            while self.files.get(&source.path).is_some_and(|known| !known.is_same(&file)) {
                number += 1;
                source.path = format!("{path} ({number})");
            }
            let known = self.files.entry(source.path.clone()).or_default();
            known.text = known.text.take().or(file.text);
            for (line, state) in file.lines {
                known.add(line, state);
            }
        }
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::unit::{Block, Source};

    /// Each program has one source `/app/main`, with its text, its lines and the one that ran. Returns those that never ran.
    fn missed(programs: &[(Option<&str>, &[u32], u32)]) -> Vec<String> {
        let mut stored = Stored::default();
        for (id, &(text, lines, ran)) in programs.iter().enumerate() {
            let source = Source { path: "/app/main".into(), text: text.map(str::to_owned) };
            let blocks =
                lines.iter().map(|line| Block { line: Some((0, *line)), ..Block::default() });
            let unit = Unit {
                sources: vec![source],
                functions: vec!["f".into()],
                blocks: blocks.collect(),
            };
            let reach = lines.iter().map(|line| Reach(u8::from(*line == ran))).collect();
            stored.units.insert(id.to_string(), (unit, reach));
        }
        let mut all = Vec::new();
        for (name, file) in Coverage::of(stored).files {
            let never = file.lines.iter().filter(|(_, state)| **state == LineState::Never);
            all.extend(never.map(|(line, _)| format!("{name}:{line}")));
        }
        all
    }

    #[test]
    fn sources_of_one_path_add_up_only_with_the_same_text() {
        let programs: [(_, &[_], _); 3] =
            [(Some("a"), &[1, 2], 1), (Some("b"), &[1, 2], 2), (Some("a"), &[1, 2, 3], 3)];
        assert_eq!(missed(&programs), ["/app/main:2", "/app/main (2):1"]);
    }

    #[test]
    fn sources_without_a_text_add_up_only_with_the_same_lines() {
        let programs: [(_, &[_], _); 3] =
            [(None, &[1, 2], 1), (None, &[1, 3], 3), (None, &[1, 2], 2)];
        assert_eq!(missed(&programs), ["/app/main (2):1"]);
    }
}
