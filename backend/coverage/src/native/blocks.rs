//! Cuts functions into blocks: at each jump, at its target, and where the line changes.

use super::{Function, Site};
use crate::unit::Block;
use iced_x86::{Decoder, DecoderOptions, FlowControl, Instruction, Mnemonic};
use object::{Object, ObjectSegment};
use std::collections::BTreeSet;

#[derive(Default)]
struct Graph {
    blocks: Vec<Block>,
    sites: Vec<Site>,
    addresses: Vec<u64>,
    /// From a block to an address.
    jumps: Vec<(usize, u64)>,
    calls: Vec<(usize, u64)>,
    undecodable: Vec<String>,
}

pub(super) struct Cut {
    pub blocks: Vec<Block>,
    pub sites: Vec<Site>,
    /// The names of the functions that got no blocks.
    pub undecodable: Vec<String>,
}

/// The functions are in the order of their addresses.
pub(super) fn of(elf: &object::File<'_>, functions: &[Function]) -> Cut {
    let mut graph = Graph::default();
    for (index, function) in functions.iter().enumerate() {
        let (start, end) = (function.addresses.start, function.addresses.end);
        let code = elf.segments().find_map(|segment| {
            let bytes = segment.data_range(start, end - start).ok()??;
            Some((bytes, segment.file_range().0 + (start - segment.address())))
        });
        if let Some((bytes, offset)) = code {
            graph.add(index, function, bytes, offset);
        }
    }
    let Graph { mut blocks, sites, addresses, jumps, calls, undecodable } = graph;
    for (from, to) in jumps {
        blocks[from].next.extend(addresses.binary_search(&to));
    }
    for (from, to) in calls {
        blocks[from].calls.extend(addresses.binary_search(&to));
    }
    Cut { blocks, sites, undecodable }
}

impl Graph {
    fn add(&mut self, index: usize, function: &Function, bytes: &[u8], offset: u64) {
        let start = function.addresses.start;
        let code: Vec<_> =
            Decoder::with_ip(64, bytes, start, DecoderOptions::NONE).into_iter().collect();
        // A breakpoint inside an instruction would change the program.
        if code.iter().any(Instruction::is_invalid) {
            self.undecodable.push(function.name.clone());
            return;
        }
        let targets: BTreeSet<_> = code.iter().map(Instruction::near_branch_target).collect();
        let mut rows = function.rows.iter().peekable();
        let (mut falls_through, mut has_branched, mut switch) = (false, true, None);
        for instruction in code {
            let (address, is_target) = (instruction.ip(), targets.contains(&instruction.ip()));
            let is_padding =
                instruction.mnemonic() == Mnemonic::Nop && !falls_through && !is_target;
            if is_padding || instruction.mnemonic() == Mnemonic::Int3 {
                continue;
            }
            while rows.next_if(|(addresses, _)| addresses.end <= address).is_some() {}
            let line =
                rows.peek().filter(|(addresses, _)| addresses.contains(&address)).map(|row| row.1);
            if has_branched
                || is_target
                || (line.is_some() && self.blocks.last().is_none_or(|last| last.line != line))
            {
                // What nothing else leads to is a case of the last jump table.
                let from = if falls_through {
                    self.blocks.len().checked_sub(1)
                } else if is_target {
                    None
                } else {
                    switch
                };
                self.jumps.extend(from.map(|from| (from, address)));
                self.blocks.push(Block { function: index, line, ..Block::default() });
                self.sites.push(Site {
                    offset: offset + (address - start),
                    byte: bytes[(address - start) as usize],
                });
                self.addresses.push(address);
            }
            let edge = (self.blocks.len() - 1, instruction.near_branch_target());
            let flow = instruction.flow_control();
            match flow {
                FlowControl::Call => self.calls.push(edge),
                FlowControl::ConditionalBranch | FlowControl::UnconditionalBranch => {
                    self.jumps.push(edge);
                }
                FlowControl::IndirectBranch => switch = Some(edge.0),
                _ => {}
            }
            falls_through = !matches!(
                flow,
                FlowControl::UnconditionalBranch
                    | FlowControl::IndirectBranch
                    | FlowControl::Return
                    | FlowControl::Exception
            );
            has_branched = !falls_through || flow == FlowControl::ConditionalBranch;
        }
    }
}
