//! Locks: [`Mutex`], [`OwnedMutex`], [`Semaphore`], and [`FencedLock`].
//!
//! A client that did not get or did not hold the lock gets `false`. This says something about the lock, so
//! it has to fit.

use super::{CellAction, Hint, Makes, Needs, NotInModel, Rules, result_of};
use crate::history::{Brief, History, Operation, Value};
use rustc_hash::FxHashSet;

/// A mutex, initially free: `acquire` and `release`. Any client may release it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Mutex;

/// An operation on a mutex or a semaphore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LockAction {
    /// Took this many permits.
    Acquire(i64),
    /// Returned this many permits.
    Release(i64),
    /// Did not get so many permits, because fewer were free.
    Lacked(i64),
    /// Could not return so many permits, because fewer were taken.
    Unheld(i64),
}

impl LockAction {
    fn of(operation: &Operation, count: i64) -> Option<LockAction> {
        let refused = result_of(operation) == Some(&Value::Bool(false));
        Some(match (operation.f.as_str(), refused) {
            ("acquire" | "lock", false) => LockAction::Acquire(count),
            ("acquire" | "lock", true) => LockAction::Lacked(count),
            ("release" | "unlock", false) => LockAction::Release(count),
            ("release" | "unlock", true) => LockAction::Unheld(count),
            _ => return None,
        })
    }
}

impl Rules for Mutex {
    type State = bool;
    type Action = LockAction;

    fn initial(&self) -> bool {
        false
    }

    fn action(&self, operation: &Operation) -> Result<LockAction, NotInModel> {
        LockAction::of(operation, 1)
            .ok_or_else(|| NotInModel::new("mutex", operation, "expected acquire or release"))
    }

    fn step(&self, held: &bool, action: &LockAction) -> Vec<bool> {
        let (needed, next) = match action {
            LockAction::Acquire(_) => (false, true),
            LockAction::Release(_) => (true, false),
            LockAction::Lacked(_) => (true, true),
            LockAction::Unheld(_) => (false, false),
        };
        (needed == *held).then_some(next).into_iter().collect()
    }

    fn hint(&self, action: &LockAction) -> Hint<bool> {
        match action {
            LockAction::Acquire(_) => Hint { needs: Needs::Is(false), makes: Makes::Is(true) },
            LockAction::Release(_) => Hint { needs: Needs::Is(true), makes: Makes::Is(false) },
            LockAction::Lacked(_) => Hint { needs: Needs::Is(true), makes: Makes::Same },
            LockAction::Unheld(_) => Hint { needs: Needs::Is(false), makes: Makes::Same },
        }
    }

    fn describe(&self, held: &bool) -> String {
        (if *held { "a held lock" } else { "a free lock" }).to_owned()
    }
}

/// A mutex whose `acquire`, `release` and `renew` have the owner as their argument. Only the holder can release or
/// renew it, and it never expires. The result of `holder` is not checked, because servers name holders as they like.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct OwnedMutex;

impl OwnedMutex {
    /// Whether the arguments in a history are owners: each operation has one, and unless there are only acquisitions,
    /// some other operation repeats that of an acquisition. Request ids do not repeat.
    #[must_use]
    pub fn fits(history: &History) -> bool {
        let (mut acquirers, mut others) = (FxHashSet::default(), FxHashSet::default());
        for operation in history.operations() {
            match operation.f.as_str() {
                "holder" => {}
                _ if operation.input.is_nil() => return false,
                "acquire" | "lock" => _ = acquirers.insert(&operation.input),
                _ => _ = others.insert(&operation.input),
            }
        }
        others.is_empty() || !acquirers.is_disjoint(&others)
    }
}

impl Rules for OwnedMutex {
    /// The holder, or nil.
    type State = Value;
    type Action = CellAction;

    fn initial(&self) -> Value {
        Value::Nil
    }

    fn action(&self, operation: &Operation) -> Result<CellAction, NotInModel> {
        let refuse = |reason: &str| Err(NotInModel::new("mutex", operation, reason));
        let refused = result_of(operation) == Some(&Value::Bool(false));
        let owner = operation.input.clone();
        Ok(match (operation.f.as_str(), refused) {
            ("holder", _) => CellAction::Nothing,
            _ if owner.is_nil() => return refuse("the argument must be the owner"),
            ("acquire" | "lock", false) => CellAction::Swap(Value::Nil, owner),
            ("acquire" | "lock", true) => CellAction::Differs(Value::Nil),
            ("release" | "unlock", false) => CellAction::Swap(owner, Value::Nil),
            ("renew", false) => CellAction::Read(owner),
            ("release" | "unlock" | "renew", true) => CellAction::Differs(owner),
            _ => return refuse("expected acquire, release or renew"),
        })
    }

    fn step(&self, holder: &Value, action: &CellAction) -> Vec<Value> {
        action.apply(holder).into_iter().collect()
    }

    fn hint(&self, action: &CellAction) -> Hint<Value> {
        action.hint()
    }

    fn describe(&self, holder: &Value) -> String {
        match holder {
            Value::Nil => "a free lock".to_owned(),
            owner => format!("a lock held by {}", Brief(owner)),
        }
    }
}

/// A semaphore: `acquire` and `release` of as many permits as the argument says, or of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Semaphore {
    permits: i64,
}

impl Semaphore {
    /// A semaphore with this many permits, initially all free.
    #[must_use]
    pub fn new(permits: u32) -> Semaphore {
        Semaphore { permits: i64::from(permits) }
    }
}

impl Rules for Semaphore {
    /// The number of free permits.
    type State = i64;
    type Action = LockAction;

    fn initial(&self) -> i64 {
        self.permits
    }

    fn action(&self, operation: &Operation) -> Result<LockAction, NotInModel> {
        let refuse = |reason: String| Err(NotInModel::new("semaphore", operation, reason));
        let count = match operation.input {
            Value::Nil => 1,
            Value::Int(count) if (1..=self.permits).contains(&count) => count,
            _ => {
                return refuse(format!(
                    "the argument must be a number of permits from 1 to {}",
                    self.permits
                ));
            }
        };
        let action = LockAction::of(operation, count);
        action.map_or_else(|| refuse("expected acquire or release".into()), Ok)
    }

    fn step(&self, free: &i64, action: &LockAction) -> Vec<i64> {
        let fits = |next: i64| (0..=self.permits).contains(&next).then_some(next);
        let unless = |possible: Option<i64>| possible.is_none().then_some(*free);
        let next = match action {
            LockAction::Acquire(count) => fits(free - count),
            LockAction::Release(count) => fits(free + count),
            LockAction::Lacked(count) => unless(fits(free - count)),
            LockAction::Unheld(count) => unless(fits(free + count)),
        };
        next.into_iter().collect()
    }

    fn describe(&self, free: &i64) -> String {
        format!("{free} free permits")
    }
}

/// A lock with fencing tokens (Kleppmann, *How to do distributed locking*, 2016), initially free.
///
/// * `acquire` returns a token greater than all before it.
/// * `release` may name the token that the client holds.
/// * `holder` returns the token of the current holder, or nil if the lock is free.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FencedLock;

/// The state of a fenced lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Fence {
    /// The greatest token so far. Where tokens are unknown, the least possible value.
    pub greatest: i64,
    /// Whether the lock is held.
    pub held: bool,
    /// The holder's token, if known.
    pub token: Option<i64>,
}

/// An operation on a fenced lock, with its result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum FenceAction {
    /// Acquired the lock with this token, if known.
    Acquire(Option<i64>),
    /// Released the lock, naming this token, if any.
    Release(Option<i64>),
    /// Found the lock held with this token, or free.
    Saw(Option<i64>),
    /// Did not get the lock, because it was held.
    Lacked,
    /// Did not release the lock: it was free, or held with another token than this.
    Unheld(Option<i64>),
    /// A `holder` with an unknown result.
    Nothing,
}

impl Rules for FencedLock {
    type State = Fence;
    type Action = FenceAction;

    fn initial(&self) -> Fence {
        Fence::default()
    }

    fn action(&self, operation: &Operation) -> Result<FenceAction, NotInModel> {
        let refuse = |reason: &str| Err(NotInModel::new("fenced-lock", operation, reason));
        match (operation.f.as_str(), result_of(operation), &operation.input) {
            ("acquire", None, _) => Ok(FenceAction::Acquire(None)),
            ("acquire", Some(Value::Int(token)), _) => Ok(FenceAction::Acquire(Some(*token))),
            ("acquire", Some(Value::Bool(false)), _) => Ok(FenceAction::Lacked),
            ("acquire", Some(_), _) => refuse("acquire returns a token, or false"),
            ("release", Some(Value::Bool(false)), Value::Nil | Value::Int(_)) => {
                Ok(FenceAction::Unheld(operation.input.as_int()))
            }
            ("release", _, Value::Int(token)) => Ok(FenceAction::Release(Some(*token))),
            ("release", _, Value::Nil) => Ok(FenceAction::Release(None)),
            ("release", _, _) => refuse("release takes a token or nil"),
            ("holder", None, _) => Ok(FenceAction::Nothing),
            ("holder", Some(Value::Int(token)), _) => Ok(FenceAction::Saw(Some(*token))),
            ("holder", Some(Value::Nil), _) => Ok(FenceAction::Saw(None)),
            ("holder", Some(_), _) => refuse("holder returns a token or nil"),
            _ => refuse("expected acquire, release or holder"),
        }
    }

    fn step(&self, fence: &Fence, action: &FenceAction) -> Vec<Fence> {
        let Fence { greatest, held, token } = *fence;
        let next = match action {
            FenceAction::Acquire(Some(new)) if !held && *new > greatest => {
                Some(Fence { greatest: *new, held: true, token: Some(*new) })
            }
            // The token is unknown. The least possible one excludes no later token.
            FenceAction::Acquire(None) if !held && greatest < i64::MAX => {
                Some(Fence { greatest: greatest + 1, held: true, token: None })
            }
            FenceAction::Release(named) if held && may_be(token, *named) => Some(Fence {
                greatest: greatest.max(named.unwrap_or(greatest)),
                held: false,
                token: None,
            }),
            FenceAction::Saw(Some(seen))
                if held && may_be(token, Some(*seen)) && *seen >= greatest =>
            {
                Some(Fence { greatest: *seen, held: true, token: Some(*seen) })
            }
            FenceAction::Saw(None) if !held => Some(*fence),
            FenceAction::Lacked if held => Some(*fence),
            FenceAction::Unheld(named) if !held || named.is_some() && token != *named => {
                Some(*fence)
            }
            FenceAction::Nothing => Some(*fence),
            FenceAction::Acquire(_)
            | FenceAction::Release(_)
            | FenceAction::Saw(_)
            | FenceAction::Lacked
            | FenceAction::Unheld(_) => None,
        };
        next.into_iter().collect()
    }

    fn describe(&self, fence: &Fence) -> String {
        let held = if fence.held { "a held lock" } else { "a free lock" };
        format!("{held} (greatest token {})", fence.greatest)
    }
}

/// Whether the tokens can be equal; `None` is unknown.
fn may_be(held: Option<i64>, named: Option<i64>) -> bool {
    held.is_none() || named.is_none() || held == named
}

#[cfg(test)]
mod tests {
    use super::{Fence, FenceAction, FencedLock};
    use crate::rules::Rules;

    #[test]
    fn holder_returns_the_current_token_or_nil() {
        let step = |fence: &Fence, action| FencedLock.step(fence, &action).pop();
        let free = FencedLock.initial();
        assert_eq!(step(&free, FenceAction::Saw(None)), Some(free));
        assert_eq!(step(&free, FenceAction::Saw(Some(1))), None);
        let held = step(&free, FenceAction::Acquire(Some(3))).expect("the lock was free");
        assert_eq!(step(&held, FenceAction::Saw(Some(3))), Some(held));
        assert_eq!(step(&held, FenceAction::Saw(Some(4))), None);
        assert_eq!(step(&held, FenceAction::Saw(None)), None);
        assert_eq!(step(&held, FenceAction::Lacked), Some(held));
        assert_eq!(step(&free, FenceAction::Lacked), None);
        assert_eq!(step(&free, FenceAction::Unheld(None)), Some(free));
        assert_eq!(step(&held, FenceAction::Unheld(None)), None);
        assert_eq!(step(&held, FenceAction::Unheld(Some(3))), None);
        assert_eq!(step(&held, FenceAction::Unheld(Some(2))), Some(held));
        let unknown = step(&held, FenceAction::Release(None))
            .and_then(|fence| step(&fence, FenceAction::Acquire(None)))
            .expect("the lock was free again");
        assert_eq!(step(&unknown, FenceAction::Saw(Some(3))), None);
        assert!(step(&unknown, FenceAction::Saw(Some(9))).is_some());
    }
}
