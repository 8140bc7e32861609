//! Which operations must be left out together.
//!
//! A linearization stays one without some of its operations, if each remaining operation keeps the one that made the
//! state which it found. So an operation can be left out together with all that may have found a state that it made. If
//! the rest has no linearization, the whole has none.

use rustc_hash::FxHashMap;

use crate::linearizable::search::space::{Code, Make, StateId};

/// An operation on one of several objects, with the positions of its call and its return among all events.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Access {
    pub(crate) object: usize,
    pub(crate) code: Code,
    pub(crate) call: u64,
    /// `u64::MAX` if its outcome is unknown.
    pub(crate) ret: u64,
}

/// A class of the operations on an object that depend on the state before them.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Finders {
    Of(StateId),
    /// Those that are possible in several states.
    OfSeveral,
    All,
}

/// For each operation, whether it is one of these or may depend on one of them.
pub(crate) fn with_dependents(all: &[Access], some: &[usize]) -> Vec<bool> {
    let mut finders = FxHashMap::<(usize, Finders), Vec<usize>>::default();
    let mut by_return = Vec::from_iter((0..all.len()).filter(|at| !all[*at].code.is_reset()));
    by_return.sort_by_key(|at| all[*at].ret);
    for at in by_return {
        let Access { object, code, .. } = all[at];
        for class in [code.needed().map_or(Finders::OfSeveral, Finders::Of), Finders::All] {
            finders.entry((object, class)).or_default().push(at);
        }
    }
    let (mut is_dropped, mut todo) = (vec![false; all.len()], some.to_vec());
    while let Some(at) = todo.pop() {
        let Access { object, code, call, .. } = all[at];
        let classes = match code.make {
            _ if std::mem::replace(&mut is_dropped[at], true) => continue,
            Make::Same => continue,
            Make::To(state) => [Finders::Of(state), Finders::OfSeveral],
            Make::Opaque => [Finders::All; 2],
        };
        for class in classes {
            if let Some(finders) = finders.get_mut(&(object, class)) {
                let earlier = finders.partition_point(|finder| all[*finder].ret < call);
                todo.extend(finders.drain(earlier..));
            }
        }
    }
    is_dropped
}
