//! The search for an order in which the transactions could have run one after the other.
//!
//! Each value is written once. So a transaction can come next if the registers hold what it read, and if no
//! other transaction still has to read a value that it replaces. This leaves few choices.

use rustc_hash::FxHashSet;

use super::log::{Log, NONE, Step};
use super::orders::Orders;
use super::reads::Reads;
use crate::Budget;
use crate::history::Outcome;

/// Whether there is such an order.
pub(super) enum Serial {
    Found,
    /// There is none; the last transaction that no order could include.
    Impossible(u32),
    /// The budget was too small.
    Unknown,
}

/// Without the order of time, any transaction could come next. Only so many are tried.
const CHOICES: usize = 64;

/// The search gives up after so many steps, and so many more for each transaction.
const PATIENCE: u64 = 1_000_000;
const STEPS: u64 = 20;

/// Searches for an order of all committed transactions that explains every read. With `strict`, it must agree
/// with real time.
pub(super) fn serial(
    log: &Log<'_>,
    reads: &Reads,
    orders: &Orders,
    strict: bool,
    budget: &Budget<'_>,
) -> Serial {
    let mut search = Search::new(log, reads, orders, strict);
    if search.due.first().is_none() {
        return Serial::Found;
    }
    let mut frames = vec![Frame { choices: search.choices(), ..Frame::default() }];
    let (mut deepest, mut stuck, mut steps) = (0, 0, 0_u64);
    let most = PATIENCE + STEPS * log.transactions.len() as u64;
    while let Some(frame) = frames.last_mut() {
        steps += 1;
        let too_many = search.dead.len() > budget.configurations;
        if too_many || steps > most || steps.is_multiple_of(1024) && (budget.expired)() {
            return Serial::Unknown;
        }
        let Some(next) = frame.choices.pop() else {
            let frame = frames.pop().unwrap_or_default();
            search.dead.insert(search.hash);
            if let Some(placed) = frame.placed {
                search.remove(placed, &frame.replaced);
            }
            continue;
        };
        let replaced = search.place(next);
        let Some(due) = search.due.first() else { return Serial::Found };
        if frames.len() > deepest {
            (deepest, stuck) = (frames.len(), due);
        }
        let choices = if search.dead.contains(&search.hash) { vec![] } else { search.choices() };
        frames.push(Frame { choices, placed: Some(next), replaced });
    }
    if search.left_out { Serial::Unknown } else { Serial::Impossible(stuck) }
}

/// A transaction that was placed, and those that can follow it.
#[derive(Default)]
struct Frame {
    choices: Vec<u32>,
    placed: Option<u32>,
    /// The registers that it wrote, with their versions before.
    replaced: Vec<(u32, u32)>,
}

pub(super) struct Search<'a> {
    log: &'a Log<'a>,
    strict: bool,
    /// For each transaction, those that precede it in real time, although their timestamps are tied.
    earlier: Vec<Vec<usize>>,
    is_placed: Vec<bool>,
    /// What each transaction needs, as register and version.
    needs: Vec<Vec<(u32, u32)>>,
    /// What each transaction leaves behind.
    leaves: Vec<Vec<(u32, u32)>>,
    /// The version that each register holds.
    holds: Vec<u32>,
    /// How many transactions have yet to read each version, and the initial state of each register.
    awaited: Vec<u32>,
    awaited_initially: Vec<u32>,
    /// The transactions that are left, in the order of their calls.
    left: List,
    /// The acknowledged ones of them, in the order of their returns.
    due: List,
    /// Stands for the set of placed transactions and the registers.
    hash: u128,
    dead: FxHashSet<u128>,
    /// Whether some transactions were never tried.
    left_out: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(
        log: &'a Log<'a>,
        reads: &Reads,
        orders: &Orders,
        strict: bool,
    ) -> Search<'a> {
        let count = log.transactions.len();
        let (mut needs, mut leaves) = (vec![vec![]; count], vec![vec![]; count]);
        let mut awaited = vec![0; log.versions.len()];
        let mut awaited_initially = vec![0; log.keys.len()];
        for read in &reads.all {
            let need = (read.key, read.version);
            if needs[read.reader as usize].contains(&need) {
                continue;
            }
            needs[read.reader as usize].push(need);
            match read.version {
                NONE => awaited_initially[read.key as usize] += 1,
                version => awaited[version as usize] += 1,
            }
        }
        let committed = |one: &u32| orders.committed[*one as usize];
        for one in (0..count as u32).filter(committed) {
            for step in log.steps(one) {
                if let Step::Write { version } = step
                    && !log.version(*version).intermediate
                {
                    leaves[one as usize].push((log.version(*version).key, *version));
                }
            }
        }
        let left = List::new(count, (0..count as u32).filter(committed));
        let mut due: Vec<u32> = log.acknowledged().collect();
        due.sort_by_key(|one| log.operation(*one).complete_index);
        let due = List::new(count, due.into_iter());
        let holds = vec![NONE; log.keys.len()];
        let (dead, hash, left_out) = (FxHashSet::default(), 0, false);
        Search {
            log,
            strict,
            earlier: log.history.predecessors(),
            is_placed: vec![false; count],
            needs,
            leaves,
            holds,
            awaited,
            awaited_initially,
            left,
            due,
            hash,
            dead,
            left_out,
        }
    }

    fn awaited(&mut self, key: u32, version: u32) -> &mut u32 {
        match version {
            NONE => &mut self.awaited_initially[key as usize],
            version => &mut self.awaited[version as usize],
        }
    }

    /// The transactions that can come next, the best one last.
    fn choices(&mut self) -> Vec<u32> {
        let deadline = self.due.first().and_then(|due| self.log.operation(due).complete_index);
        let (mut choices, mut next, mut tried) = (vec![], self.left.first(), 0);
        while let Some(one) = next {
            if self.strict && Some(self.log.operation(one).invoke_index) > deadline {
                break;
            }
            if !self.strict && tried == CHOICES {
                self.left_out = true;
                break;
            }
            tried += 1;
            let is_early = self.earlier[one as usize].iter().any(|other| !self.is_placed[*other]);
            if !(self.strict && is_early) && self.fits(one) {
                // A transaction that writes nothing can only be in the way of others.
                if self.leaves[one as usize].is_empty() {
                    return vec![one];
                }
                choices.push(one);
            }
            next = self.left.after(one);
        }
        let returned = |one: &u32| self.log.operation(*one).complete_index.unwrap_or(u64::MAX);
        choices.sort_by_key(|one| std::cmp::Reverse(returned(one)));
        choices
    }

    pub(super) fn fits(&self, one: u32) -> bool {
        let needs = &self.needs[one as usize];
        if needs.iter().any(|(key, version)| self.holds[*key as usize] != *version) {
            return false;
        }
        self.leaves[one as usize].iter().all(|(key, _)| {
            let held = self.holds[*key as usize];
            let awaited = match held {
                NONE => self.awaited_initially[*key as usize],
                version => self.awaited[version as usize],
            };
            awaited == u32::from(needs.contains(&(*key, held)))
        })
    }

    /// Whether all transactions are placed.
    pub(super) fn is_done(&self) -> bool {
        self.left.first().is_none()
    }

    /// Why a transaction does not fit: two versions of a register of which the first one is still needed.
    pub(super) fn in_the_way(&self, one: u32) -> Option<(u32, u32)> {
        let needs = self.needs[one as usize].iter();
        let mut replaced = needs.map(|(key, version)| (*version, self.holds[*key as usize]));
        if let Some(pair) = replaced.find(|(version, held)| version != held) {
            return Some(pair).filter(|(version, held)| *version != NONE && *held != NONE);
        }
        let needs = &self.needs[one as usize];
        self.leaves[one as usize].iter().find_map(|(key, version)| {
            let held = self.holds[*key as usize];
            let awaited = self.awaited.get(held as usize)?;
            let by_others = *awaited > u32::from(needs.contains(&(*key, held)));
            by_others.then_some((held, *version))
        })
    }

    pub(super) fn place(&mut self, one: u32) -> Vec<(u32, u32)> {
        self.is_placed[one as usize] = true;
        self.left.remove(one);
        self.due.remove(one);
        self.hash ^= mixed(NONE, one);
        for need in 0..self.needs[one as usize].len() {
            let (key, version) = self.needs[one as usize][need];
            *self.awaited(key, version) -= 1;
        }
        let mut replaced = Vec::with_capacity(self.leaves[one as usize].len());
        for (key, version) in &self.leaves[one as usize] {
            let held = std::mem::replace(&mut self.holds[*key as usize], *version);
            self.hash ^= mixed(*key, held) ^ mixed(*key, *version);
            replaced.push((*key, held));
        }
        replaced
    }

    fn remove(&mut self, one: u32, replaced: &[(u32, u32)]) {
        for (key, before) in replaced {
            let held = std::mem::replace(&mut self.holds[*key as usize], *before);
            self.hash ^= mixed(*key, held) ^ mixed(*key, *before);
        }
        for need in 0..self.needs[one as usize].len() {
            let (key, version) = self.needs[one as usize][need];
            *self.awaited(key, version) += 1;
        }
        self.hash ^= mixed(NONE, one);
        self.is_placed[one as usize] = false;
        self.left.restore(one);
        if self.log.transactions[one as usize].outcome == Outcome::Ok {
            self.due.restore(one);
        }
    }
}

/// A random number for a pair. The hash of a set combines the numbers of its pairs.
fn mixed(one: u32, other: u32) -> u128 {
    let mix = |seed: u64| {
        let mut z = (u64::from(one) << 32 | u64::from(other)).wrapping_add(seed);
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    };
    u128::from(mix(0x9e37_79b9_7f4a_7c15)) << 64 | u128::from(mix(0xd1b5_4a32_d192_ed03))
}

/// A linked list of numbers. What was removed last can be put back at once.
struct List {
    next: Vec<u32>,
    before: Vec<u32>,
    /// Stands before the first and after the last number.
    end: u32,
}

impl List {
    fn new(count: usize, numbers: impl Iterator<Item = u32>) -> List {
        let end = count as u32;
        let mut list = List { next: vec![NONE; count + 1], before: vec![NONE; count + 1], end };
        let mut last = end;
        for number in numbers.chain([end]) {
            (list.next[last as usize], list.before[number as usize]) = (number, last);
            last = number;
        }
        list
    }

    fn first(&self) -> Option<u32> {
        self.after(self.end)
    }

    fn after(&self, number: u32) -> Option<u32> {
        Some(self.next[number as usize]).filter(|next| *next != self.end)
    }

    fn remove(&mut self, number: u32) {
        let (next, before) = (self.next[number as usize], self.before[number as usize]);
        if next != NONE {
            (self.next[before as usize], self.before[next as usize]) = (next, before);
        }
    }

    fn restore(&mut self, number: u32) {
        let (next, before) = (self.next[number as usize], self.before[number as usize]);
        (self.next[before as usize], self.before[next as usize]) = (number, number);
    }
}
