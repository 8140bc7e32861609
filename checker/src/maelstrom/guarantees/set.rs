//! No read of a set invents or repeats an element, and a final read has each element that is known to be in the set.
//! An add with an unknown outcome counts once any read has returned its element.

use rustc_hash::{FxHashMap, FxHashSet};

use super::Recorded;
use crate::{Outcome, Value};

/// What clients have added to a set and read from it.
#[derive(Debug)]
pub struct Set<'a, O> {
    adds: Vec<(&'a Value, O)>,
    by_element: FxHashMap<&'a Value, Vec<O>>,
    first_reads: FxHashMap<&'a Value, O>,
}

/// Why a read cannot have returned an element, with the first add of that element.
#[derive(Clone, Copy, Debug)]
pub enum Unexplained<O> {
    /// No client added it.
    Invented,
    /// The read has more copies than were added.
    Repeated(O),
    /// Its add certainly failed.
    Failed(O),
    /// Its add began after the read.
    Early(O),
}

/// An element that is known to be in the set.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Known<'a, O> {
    /// The element.
    pub element: &'a Value,
    /// Its add.
    pub add: O,
    /// The read that returned it first. There is one unless the add was acknowledged.
    pub read: Option<O>,
}

impl<'a, O: Recorded> Set<'a, O> {
    /// Takes all adds with their elements, whatever their outcome.
    pub fn new(adds: impl Iterator<Item = (&'a Value, O)>) -> Self {
        let adds: Vec<_> = adds.collect();
        let mut by_element: FxHashMap<_, Vec<O>> = FxHashMap::default();
        for &(element, add) in &adds {
            by_element.entry(element).or_default().push(add);
        }
        Set { adds, by_element, first_reads: FxHashMap::default() }
    }

    /// Records a successful read. Each copy of an element needs an add of its own.
    ///
    /// # Errors
    /// The first element without one.
    pub fn read(
        &mut self,
        read: O,
        elements: impl IntoIterator<Item = &'a Value>,
    ) -> Result<(), (&'a Value, Unexplained<O>)> {
        let mut copies = FxHashMap::default();
        for element in elements {
            let earlier = *copies.entry(element).and_modify(|count| *count += 1).or_insert(0);
            let adds = self.by_element.get(element).map_or(&[][..], Vec::as_slice);
            let mut possible =
                adds.iter().filter(|add| add.outcome() != Outcome::Fail && !read.precedes(**add));
            if possible.nth(earlier).is_none() {
                let why = match *adds {
                    [] => Unexplained::Invented,
                    [add, ..] if earlier > 0 => Unexplained::Repeated(add),
                    [add, ..] if add.outcome() == Outcome::Fail => Unexplained::Failed(add),
                    [add, ..] => Unexplained::Early(add),
                };
                return Err((element, why));
            }
            let first = self.first_reads.entry(element).or_insert(read);
            if read.completed() < first.completed() {
                *first = read;
            }
        }
        Ok(())
    }

    /// The known elements that are due and that a final read lacks, in the order of their adds.
    pub fn missing_from(
        &self,
        elements: &'a [Value],
        is_due: impl Fn(&Known<'a, O>) -> bool,
    ) -> Vec<Known<'a, O>> {
        let mut covered: FxHashSet<&Value> = elements.iter().collect();
        let mut missing = Vec::new();
        for &(element, add) in &self.adds {
            let known = Known { element, add, read: self.first_reads.get(element).copied() };
            let took_effect = match add.outcome() {
                Outcome::Ok => true,
                Outcome::Info => known.read.is_some(),
                Outcome::Fail => false,
            };
            if took_effect && !covered.contains(element) && is_due(&known) {
                covered.insert(element);
                missing.push(known);
            }
        }
        missing
    }
}
