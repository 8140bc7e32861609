//! Models in Rust types: what an object does when one client at a time uses it.

use std::fmt::Debug;
use std::hash::Hash;

use crate::history::{History, Operation, Value};
use crate::linearizable::{Budget, Kind, Retold, Verdict, check, retell};
use crate::recorder::{Call, Entry, Recorder};
use crate::rules::{NotInModel, Rules};

/// A model of your object, as plain sequential code.
///
/// ```
/// use chaos_checker::{Model, Recorder, assert_linearizable};
/// use std::sync::atomic::{AtomicI64, Ordering::SeqCst};
///
/// #[derive(Clone, PartialEq, Eq, Hash, Debug)]
/// enum Op { Add(i64), Get }
///
/// struct Counter;
///
/// impl Model for Counter {
///     type State = i64;
///     type Op = Op;
///     type Ret = i64;
///
///     fn init(&self) -> i64 { 0 }
///
///     fn step(&self, count: &mut i64, op: &Op) -> i64 {
///         if let Op::Add(more) = op { *count += more }
///         *count
///     }
/// }
///
/// let (log, counter) = (Recorder::new(), AtomicI64::new(0));
/// std::thread::scope(|scope| for client in 0..4 {
///     let (log, counter) = (&log, &counter);
///     scope.spawn(move || {
///         log.call(client, Op::Add(1), || counter.fetch_add(1, SeqCst) + 1);
///         log.call(client, Op::Get, || counter.load(SeqCst));
///     });
/// });
/// assert_linearizable(&Counter, &log);
/// ```
pub trait Model: Sync {
    /// The state of the object.
    type State: Clone + Eq + Hash + Debug + Send;
    /// An operation with its arguments.
    type Op: Clone + Eq + Hash + Debug + Send + Sync;
    /// The result of an operation.
    type Ret: Clone + Eq + Hash + Debug + Send + Sync;

    /// The state before the first operation.
    fn init(&self) -> Self::State;

    /// Executes an operation, and returns its result.
    fn step(&self, state: &mut Self::State, op: &Self::Op) -> Self::Ret;

    /// The states that the operation may lead to if it returned `ret`; none if it cannot return that.
    /// `ret` is `None` if the result is unknown. Implement this if the object is free to choose.
    fn steps(
        &self,
        state: &Self::State,
        op: &Self::Op,
        ret: Option<&Self::Ret>,
    ) -> Vec<Self::State> {
        let mut next = state.clone();
        let right = self.step(&mut next, op);
        if ret.is_none_or(|ret| *ret == right) { vec![next] } else { Vec::new() }
    }

    /// The name of the object that the operation belongs to, such as the key in a map. Each object is
    /// checked on its own, which takes much less time. Its state has to hold that object alone.
    fn object(&self, _op: &Self::Op) -> Option<Value> {
        None
    }
}

/// What a recording can be checked against: your [`Model`], or a built-in one ([`Kind`]).
pub trait Specification<Op, Ret>: sealed::Sealed<Op, Ret> {
    /// Decides whether the recording is linearizable.
    ///
    /// # Errors
    /// [`NotInModel`] if a built-in model does not have one of the operations.
    fn check(&self, log: &Recorder<Op, Ret>, budget: &Budget<'_>) -> Result<Verdict, NotInModel>;

    /// Explains the violation of one object with all attempts to order its operations. `key` is that of
    /// the violation.
    ///
    /// # Errors
    /// [`NotInModel`] as for [`check`](Specification::check).
    fn retell(
        &self,
        log: &Recorder<Op, Ret>,
        key: Option<&Value>,
        budget: &Budget<'_>,
    ) -> Result<Option<Retold>, NotInModel>;
}

mod sealed {
    pub trait Sealed<Op, Ret> {}
    impl Sealed<super::Call, super::Value> for super::Kind {}
    impl<M: super::Model> Sealed<M::Op, M::Ret> for M {}
}

impl Specification<Call, Value> for Kind {
    fn check(
        &self,
        log: &Recorder<Call, Value>,
        budget: &Budget<'_>,
    ) -> Result<Verdict, NotInModel> {
        Kind::check(*self, &log.history(), budget)
    }

    fn retell(
        &self,
        log: &Recorder<Call, Value>,
        key: Option<&Value>,
        budget: &Budget<'_>,
    ) -> Result<Option<Retold>, NotInModel> {
        Kind::retell(*self, &log.history(), key, budget)
    }
}

impl<M: Model> Specification<M::Op, M::Ret> for M {
    fn check(
        &self,
        log: &Recorder<M::Op, M::Ret>,
        budget: &Budget<'_>,
    ) -> Result<Verdict, NotInModel> {
        let entries = log.entries();
        check(&Typed { model: self, entries: &entries }, &in_words(self, &entries), budget)
    }

    fn retell(
        &self,
        log: &Recorder<M::Op, M::Ret>,
        key: Option<&Value>,
        budget: &Budget<'_>,
    ) -> Result<Option<Retold>, NotInModel> {
        let entries = log.entries();
        retell(&Typed { model: self, entries: &entries }, &in_words(self, &entries), key, budget)
    }
}

/// The recording as text, for explanations.
fn in_words<M: Model>(model: &M, entries: &[Entry<M::Op, M::Ret>]) -> History {
    let call = |op: &M::Op| Call { f: format!("{op:?}"), key: model.object(op), value: Value::Nil };
    crate::recorder::history(entries, call, |ret| format!("{ret:?}").into()).with_bare_results()
}

/// The rules of a typed model. Operations refer to the entries of a recording.
struct Typed<'a, M: Model> {
    model: &'a M,
    entries: &'a [Entry<M::Op, M::Ret>],
}

impl<M: Model> Rules for Typed<'_, M> {
    type State = M::State;
    type Action = (M::Op, Option<M::Ret>);

    fn initial(&self) -> M::State {
        self.model.init()
    }

    fn action(&self, operation: &Operation) -> Result<Self::Action, NotInModel> {
        let entry = |index: u64| &self.entries[index as usize];
        let Entry::Call(_, op) = entry(operation.invoke_index) else {
            return Err(NotInModel::new("model", operation, "this is not its call"));
        };
        let ret = match operation.complete_index.map(entry) {
            Some(Entry::Return(_, ret)) => Some(ret.clone()),
            _ => None,
        };
        Ok((op.clone(), ret))
    }

    fn step(&self, state: &M::State, (op, ret): &Self::Action) -> Vec<M::State> {
        self.model.steps(state, op, ret.as_ref())
    }

    fn answer(&self, state: &M::State, (op, _): &Self::Action) -> Option<String> {
        Some(format!("{:?}", self.model.step(&mut state.clone(), op)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recorder::assert_linearizable;

    /// A queue. If it is lossy, a value that is pushed may get lost.
    struct Queue {
        lossy: bool,
    }

    #[derive(Clone, PartialEq, Eq, Hash, Debug)]
    enum Op {
        Push(u8),
        Pop,
    }

    impl Model for Queue {
        type State = Vec<u8>;
        type Op = Op;
        type Ret = Option<u8>;

        fn init(&self) -> Vec<u8> {
            Vec::new()
        }

        fn step(&self, queue: &mut Vec<u8>, op: &Op) -> Option<u8> {
            match op {
                Op::Push(value) => queue.push(*value),
                Op::Pop if queue.is_empty() => {}
                Op::Pop => return Some(queue.remove(0)),
            }
            None
        }

        fn steps(&self, queue: &Vec<u8>, op: &Op, ret: Option<&Option<u8>>) -> Vec<Vec<u8>> {
            let mut next = queue.clone();
            let right = self.step(&mut next, op);
            let lost = self.lossy && matches!(op, Op::Push(_));
            let possible = ret.is_none_or(|ret| *ret == right);
            possible.then_some(next).into_iter().chain(lost.then(|| queue.clone())).collect()
        }
    }

    const QUEUE: Queue = Queue { lossy: false };

    fn told(log: &Recorder<Op, Option<u8>>) -> String {
        match Specification::check(&QUEUE, log, &Budget::default()) {
            Ok(Verdict::Invalid(violation)) => violation.sentence,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_wrong_result_is_compared_with_the_right_one() {
        let log = Recorder::new();
        log.call(1, Op::Push(1), || None);
        log.call(2, Op::Push(2), || None);
        log.call(1, Op::Pop, || Some(2));
        assert_linearizable(&Queue { lossy: true }, &log);
        assert_eq!(
            told(&log),
            "Pop by client 1 returned Some(2) although only Some(1) was possible"
        );
    }

    #[test]
    fn an_operation_without_a_result_may_have_happened() {
        let push = |log: &Recorder<Op, Option<u8>>| {
            let lost = log.attempt(1, Op::Push(1), || Err::<Option<u8>, _>("timed out"));
            assert_eq!(lost, Err("timed out"));
        };
        for found in [None, Some(1)] {
            let log = Recorder::new();
            push(&log);
            log.call(2, Op::Pop, || found);
            assert_linearizable(&QUEUE, &log);
        }
        let log = Recorder::new();
        push(&log);
        log.call(2, Op::Pop, || Some(1));
        log.call(2, Op::Pop, || Some(1));
        assert_eq!(told(&log), "Pop by client 2 returned Some(1) although only None was possible");
    }

    #[test]
    fn operations_at_the_same_time_have_no_order() {
        let log = Recorder::new();
        log.invoke(1, Op::Push(1));
        log.invoke(2, Op::Push(2));
        log.complete(1, None);
        log.complete(2, None);
        log.call(1, Op::Pop, || Some(2));
        assert_linearizable(&QUEUE, &log);
    }
}
