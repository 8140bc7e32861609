//! Ranks the code that never ran.
//!
//! A *gap* begins at a branch that was never taken, or at a function that nothing calls directly. It has the lines that
//! it leads to. Its size counts for more if faults or load could open it, and for less if it looks like an unused feature.
//!
//! The heaviest gap is listed, and the others are weighed again without its lines. Weighing each in full would take quadratic
//! time where many lead to the same code, so in each round a block counts for only [`MAX_SHARERS`] of them. The size that is
//! reported is exact.

use crate::summary::{CoveredFile, LineState};
use crate::unit::{Reach, Unit};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

const MAX_GAPS: usize = 10;
const MAX_SHARERS: u8 = 8;
/// How much each sign changes the weight of a gap.
const FACTOR: usize = 4;
/// Parts of the names that programs give to their handling of faults and of growth.
const RECOVERY_WORDS: [&str; 16] = [
    "snap",
    "compact",
    "checkpoint",
    "truncat",
    "rotat",
    "recover",
    "repair",
    "restor",
    "replay",
    "rollback",
    "reconnect",
    "retry",
    "resync",
    "failover",
    "conflict",
    "corrupt",
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Gap {
    pub lines: u64,
    pub function: String,
    pub file: String,
    pub line: u32,
    /// The line at which runs went another way, with its text if the source is known. None if nothing calls the function.
    pub condition: Option<String>,
    /// The other functions that have most of its lines.
    pub calls: Vec<String>,
}

type Line<'a> = (&'a str, u32);

struct Graph<'a> {
    unit: &'a Unit,
    reach: &'a [Reach],
    /// For each block, its line if no block of that line ran.
    missed: Vec<Option<Line<'a>>>,
    handles_faults: Vec<bool>,
}

/// The first block of a gap, and the block that ran before it.
type Start = (usize, Option<usize>);

pub(crate) fn ranked(
    units: &[(Unit, Vec<Reach>)],
    files: &BTreeMap<String, CoveredFile>,
) -> Vec<Gap> {
    let graphs: Vec<_> = units.iter().map(|(unit, reach)| Graph::new(unit, reach, files)).collect();
    // Each start has its weight, and the round in which it was weighed. Live ones are the first to get shared code.
    let mut queue = BinaryHeap::new();
    for (index, graph) in graphs.iter().enumerate() {
        for start in graph.starts() {
            let weight = usize::MAX - usize::from(!graph.is_live(start));
            queue.push((weight, Reverse((index, start)), None));
        }
    }
    let unvisited = |index: usize| vec![0; graphs[index].unit.blocks.len()];
    let (mut listed, mut branches, mut visits) =
        (BTreeSet::new(), BTreeSet::new(), BTreeMap::new());
    let mut gaps = Vec::new();
    // Listing a gap can only make others lighter, so an old weight is an upper bound.
    while gaps.len() < MAX_GAPS
        && let Some((1.., Reverse((index, start)), round)) = queue.pop()
    {
        let graph = &graphs[index];
        if round == Some(gaps.len()) {
            let blocks = graph.behind(start.0, &listed, &mut unvisited(index));
            gaps.extend(graph.describe(start, &blocks));
            listed.extend(blocks.iter().filter_map(|block| graph.missed[*block]));
            branches.insert((index, start.1));
            visits.clear();
        } else {
            let visits = visits.entry(index).or_insert_with(|| unvisited(index));
            let blocks = graph.behind(start.0, &listed, visits);
            // The cases of one switch are mostly unused commands, so further ones count for less.
            let is_repeated = start.1.is_some() && branches.contains(&(index, start.1));
            let weight = graph.weight(start, &blocks) / if is_repeated { FACTOR } else { 1 };
            queue.push((weight, Reverse((index, start)), Some(gaps.len())));
        }
    }
    gaps
}

impl<'a> Graph<'a> {
    fn new(unit: &'a Unit, reach: &'a [Reach], files: &BTreeMap<String, CoveredFile>) -> Graph<'a> {
        let missed = unit.blocks.iter().map(|block| {
            let (source, line) = block.line?;
            let path = unit.sources[source].path.as_str();
            (files[path].lines[&line] == LineState::Never).then_some((path, line))
        });
        let names = unit.functions.iter().map(|name| name.to_lowercase());
        let handles_faults =
            names.map(|name| RECOVERY_WORDS.iter().any(|word| name.contains(word))).collect();
        Graph { unit, reach, missed: missed.collect(), handles_faults }
    }

    fn has_run(&self, block: usize) -> bool {
        self.reach[block].has(Reach::RAN)
    }

    fn starts(&self) -> Vec<Start> {
        let (blocks, mut all) = (&self.unit.blocks, Vec::new());
        let called: BTreeSet<_> =
            blocks.iter().flat_map(|block| block.calls.iter().chain(&block.next)).collect();
        for (index, block) in blocks.iter().enumerate() {
            if self.has_run(index) {
                all.extend(
                    block
                        .next
                        .iter()
                        .filter(|next| !self.has_run(**next))
                        .map(|next| (*next, Some(index))),
                );
            } else if !called.contains(&index)
                && (index == 0 || blocks[index - 1].function != block.function)
            {
                all.push((index, None));
            }
        }
        all
    }

    /// One block for each line behind this one that never ran and is in no listed gap, the nearest first. It stops at
    /// blocks that have had enough visits.
    fn behind(&self, first: usize, listed: &BTreeSet<Line<'_>>, visits: &mut [u8]) -> Vec<usize> {
        let (mut queue, mut seen, mut lines, mut found) =
            (vec![first], BTreeSet::from([first]), BTreeSet::new(), Vec::new());
        let mut next = 0;
        while let Some(&index) = queue.get(next) {
            next += 1;
            if visits[index] == MAX_SHARERS {
                continue;
            }
            visits[index] += 1;
            let block = &self.unit.blocks[index];
            if self.missed[index].is_some_and(|line| !listed.contains(&line))
                && lines.insert(block.line)
            {
                found.push(index);
            }
            queue.extend(
                block
                    .next
                    .iter()
                    .chain(&block.calls)
                    .filter(|other| !self.has_run(**other) && seen.insert(**other)),
            );
        }
        found
    }

    /// A condition that only a first start has passed is mostly a flag.
    fn is_live(&self, (_, before): Start) -> bool {
        before
            .map(|block| self.reach[block])
            .is_some_and(|reach| reach.has(Reach::SERVING) || !reach.has(Reach::CALM))
    }

    fn weight(&self, start: Start, blocks: &[usize]) -> usize {
        let weight = |block: &usize| {
            if self.handles_faults[self.unit.blocks[*block].function] { FACTOR } else { 1 }
        };
        blocks.iter().map(weight).sum::<usize>() * if self.is_live(start) { FACTOR } else { 1 }
    }

    fn describe(&self, (_, before): Start, blocks: &[usize]) -> Option<Gap> {
        let Unit { sources, functions, blocks: all } = self.unit;
        let first = &all[*blocks.first()?];
        let (source, line) = first.line?;
        // The branch itself may be in inlined code of a library.
        let condition = before
            .and_then(|before| all[..=before].iter().rev().find_map(|block| block.line))
            .map(|(other, line)| {
                let place = if other == source {
                    format!("line {line}")
                } else {
                    format!("{}:{line}", sources[other].path)
                };
                let text = sources[other]
                    .text
                    .as_ref()
                    .and_then(|text| text.lines().nth((line as usize).checked_sub(1)?));
                text.map_or(place.clone(), |text| format!("{place}: {}", text.trim()))
            });
        let mut sizes = BTreeMap::<_, usize>::new();
        for function in blocks
            .iter()
            .map(|block| all[*block].function)
            .filter(|function| *function != first.function)
        {
            *sizes.entry(function).or_default() += 1;
        }
        let mut sizes = Vec::from_iter(sizes);
        sizes.sort_by_key(|(_, size)| Reverse(*size));
        let calls =
            sizes.iter().take(2).map(|(function, _)| functions[*function].clone()).collect();
        Some(Gap {
            lines: blocks.len() as u64,
            function: functions[first.function].clone(),
            file: sources[source].path.clone(),
            line,
            condition,
            calls,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::unit::{Block, Source};

    type Files = BTreeMap<String, CoveredFile>;

    const SIZE: usize = 100;

    /// A function of `SIZE` lines, and `SIZE` functions of one line that call it. Only the last has a name of recovery.
    fn handlers() -> ([(Unit, Vec<Reach>); 1], Files) {
        let mut unit = Unit::default();
        unit.sources.push(Source { path: "x".into(), text: None });
        unit.functions.push("decode".into());
        for (index, line) in (0..2 * SIZE).zip(1..) {
            let mut block = Block { line: Some((0, line)), ..Block::default() };
            if index >= SIZE {
                (block.function, block.calls) = (unit.functions.len(), vec![0]);
                unit.functions.push(if index + 1 < 2 * SIZE { "handle" } else { "repair" }.into());
            } else if index + 1 < SIZE {
                block.next.push(index + 1);
            }
            unit.blocks.push(block);
        }
        let lines = (1..).take(2 * SIZE).map(|line| (line, LineState::Never)).collect();
        let files = BTreeMap::from([("x".into(), CoveredFile { text: None, lines })]);
        ([(unit, vec![Reach::default(); 2 * SIZE])], files)
    }

    #[test]
    fn shared_code_is_listed_once_and_in_full() {
        let (units, files) = handlers();
        let gaps = ranked(&units, &files);
        let sizes = Vec::from_iter(gaps.iter().map(|gap| gap.lines));
        assert_eq!(sizes, [101, 1, 1, 1, 1, 1, 1, 1, 1, 1]);
        assert_eq!(gaps[1].function, "repair");
    }

    #[test]
    fn a_round_visits_shared_code_a_bounded_number_of_times() {
        let ([(unit, reach)], files) = handlers();
        let (graph, mut visits) = (Graph::new(&unit, &reach, &files), vec![0; 2 * SIZE]);
        let visit = |(first, _): Start| graph.behind(first, &BTreeSet::new(), &mut visits).len();
        let steps: usize = graph.starts().into_iter().map(visit).sum();
        assert_eq!(steps, SIZE + usize::from(MAX_SHARERS) * SIZE);
    }
}
