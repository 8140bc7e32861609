//! Ranks the code that never ran.
//!
//! A *gap* begins at a branch that was never taken, or at a function that nothing calls directly. It has the lines that
//! it leads to. Its size counts for more if faults or load could open it, and for less if it looks like an unused feature.

use crate::summary::{CoveredFile, LineState};
use crate::unit::{Reach, Unit};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};

const MAX_GAPS: usize = 10;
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

pub(crate) fn ranked<'a>(
    units: impl Iterator<Item = &'a (Unit, Vec<Reach>)>,
    files: &BTreeMap<String, CoveredFile>,
) -> Vec<Gap> {
    let graphs: Vec<_> = units.map(|(unit, reach)| Graph::new(unit, reach, files)).collect();
    let (mut queue, mut listed, mut gaps) = (BinaryHeap::new(), BTreeSet::new(), Vec::new());
    for (index, graph) in graphs.iter().enumerate() {
        queue.extend(graph.starts().into_iter().map(|start| (usize::MAX, Reverse((index, start)))));
    }
    let mut branches = BTreeSet::new();
    // Listing a gap can only make others lighter, so an old weight is an upper bound.
    while gaps.len() < MAX_GAPS
        && let Some((bound @ 1.., Reverse((index, start)))) = queue.pop()
    {
        let blocks = graphs[index].behind(start.0, &listed);
        // The cases of one switch are mostly unused commands, so further ones count for less.
        let is_repeated = start.1.is_some() && branches.contains(&(index, start.1));
        let weight = graphs[index].weight(start, &blocks) / if is_repeated { FACTOR } else { 1 };
        if weight < bound {
            queue.push((weight, Reverse((index, start))));
        } else {
            branches.insert((index, start.1));
            gaps.extend(graphs[index].describe(start, &blocks));
            listed.extend(blocks.iter().filter_map(|block| graphs[index].missed[*block]));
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

    /// One block for each line behind this one that never ran and is in no listed gap, the nearest first.
    fn behind(&self, first: usize, listed: &BTreeSet<Line<'_>>) -> Vec<usize> {
        let (mut queue, mut seen, mut lines, mut found) =
            (vec![first], BTreeSet::from([first]), BTreeSet::new(), Vec::new());
        let mut next = 0;
        while let Some(&index) = queue.get(next) {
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
            next += 1;
        }
        found
    }

    fn weight(&self, (_, before): Start, blocks: &[usize]) -> usize {
        let weight = |block: &usize| {
            if self.handles_faults[self.unit.blocks[*block].function] { FACTOR } else { 1 }
        };
        // A condition that only a first start has passed is mostly a flag.
        let is_live = before
            .map(|block| self.reach[block])
            .is_some_and(|reach| reach.has(Reach::SERVING) || !reach.has(Reach::CALM));
        blocks.iter().map(weight).sum::<usize>() * if is_live { FACTOR } else { 1 }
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
