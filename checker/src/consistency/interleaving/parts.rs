//! Parts of a history that have an order if the whole has one, and are much cheaper to refute.
//!
//! A part contains every write that one of its steps may have observed.

use rustc_hash::{FxHashMap, FxHashSet};

use super::Step;

/// The steps on values with few writes, which constrain the order most; then each key.
pub(super) fn suspects<'a>(steps: &[Step<'a>]) -> Vec<Vec<Step<'a>>> {
    let mut writes = FxHashMap::default();
    for step in steps {
        *writes.entry((step.key, step.code.made())).or_insert(0_usize) += 1;
    }
    let rare = |most| {
        with_sources(steps, |at| {
            let Step { key, code, .. } = steps[at];
            let value = code.needed().or(code.made());
            value.is_some() && writes.get(&(key, value)).is_none_or(|count| *count <= most)
        })
    };
    let mut parts = Vec::from([1, 2, 4, 8].map(rare));
    parts.dedup_by_key(|part| part.len());
    let mut by_key = steps.to_vec();
    by_key.sort_by_key(|step| step.key);
    parts.extend(by_key.chunk_by(|one, other| one.key == other.key).map(<[_]>::to_vec));
    parts.retain(|part| part.len() < steps.len());
    parts
}

/// The steps at the chosen positions, and the writes that they may have observed.
pub(super) fn with_sources<'a>(
    steps: &[Step<'a>],
    is_chosen: impl Fn(usize) -> bool,
) -> Vec<Step<'a>> {
    let (mut kept, others): (Vec<_>, Vec<_>) = (0..steps.len()).partition(|at| is_chosen(*at));
    let mut removed: FxHashMap<usize, Vec<usize>> = FxHashMap::default();
    for at in others.into_iter().filter(|at| !steps[*at].code.is_observer()) {
        removed.entry(steps[at].key).or_default().push(at);
    }
    let (mut next, mut seen) = (0, FxHashSet::default());
    while let Some(Step { key, code, .. }) = kept.get(next).map(|at| steps[*at]) {
        next += 1;
        if let Some(writes) = removed.get_mut(&key)
            && !code.is_reset()
            && seen.insert((key, code.needed()))
        {
            kept.extend(writes.extract_if(.., |at| {
                code.needed()
                    .zip(steps[*at].code.made())
                    .is_none_or(|(needed, made)| needed == made)
            }));
        }
    }
    kept.sort_unstable();
    kept.into_iter().map(|at| steps[at]).collect()
}
