//! Executes a batch on threads, for the worlds in which a run keeps one CPU busy.

use super::Batch;
use chaos_plan::plan::Plan;
use std::ops::ControlFlow;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, Scope};

type Execute<'a> = dyn Fn(usize, Plan) -> ControlFlow<()> + Sync + 'a;

/// Calls `execute` for each plan, on at most so many threads, until it breaks. A thread without a plan waits while others
/// work, because their results may lead to more plans.
pub fn on_threads(batch: &dyn Batch, threads: usize, execute: &Execute<'_>) {
    let state = Mutex::new(State { threads: 1, ..State::default() });
    let pool = Pool { batch, max_threads: threads, execute, state, changed: Condvar::new() };
    thread::scope(|scope| pool.work(scope));
}

struct Pool<'a> {
    batch: &'a dyn Batch,
    max_threads: usize,
    execute: &'a Execute<'a>,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    threads: usize,
    /// The threads that have found no plan since the last execution.
    idle: usize,
    executions: u64,
    is_over: bool,
}

/// Releases the waiting threads when one exits, also by a panic.
struct Exit<'a>(&'a Pool<'a>);

impl Drop for Exit<'_> {
    fn drop(&mut self) {
        self.0.state().is_over = true;
        self.0.changed.notify_all();
    }
}

impl Pool<'_> {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn work<'scope>(&'scope self, scope: &'scope Scope<'scope, '_>) {
        let _exit = Exit(self);
        while let Some((number, plan)) = self.next() {
            // Many batches have fewer plans than there are CPUs, so threads start one by one.
            if self.reserve_thread() {
                scope.spawn(move || self.work(scope));
            }
            if (self.execute)(number, plan).is_break() {
                return;
            }
            let mut state = self.state();
            state.executions += 1;
            if std::mem::take(&mut state.idle) > 0 {
                self.changed.notify_all();
            }
        }
    }

    fn reserve_thread(&self) -> bool {
        let mut state = self.state();
        let has_room = state.threads < self.max_threads;
        state.threads += usize::from(has_room);
        has_room
    }

    fn next(&self) -> Option<(usize, Plan)> {
        loop {
            let State { executions, is_over: false, .. } = *self.state() else { return None };
            if let Some(job) = self.batch.next() {
                return Some(job);
            }
            let mut state = self.state();
            state.idle += usize::from(state.executions == executions);
            if state.idle == state.threads {
                return None;
            }
            let is_unchanged = |state: &mut State| state.executions == executions && !state.is_over;
            drop(self.changed.wait_while(state, is_unchanged));
        }
    }
}
