//! Tasks on one thread. Their types are erased, so that Tokio's generic scheduler is compiled only here.

use chaos_system::Promise;
use std::any::Any;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use tokio::runtime::Runtime;
use tokio::task::{AbortHandle, JoinError, JoinSet, LocalSet};
use tokio::time::{Instant, timeout_at};

/// Runs a future that may spawn local tasks.
pub fn block_on<T>(runtime: &Runtime, future: impl Future<Output = T>) -> T {
    let mut result = None;
    run(runtime, Box::pin(async { result = Some(future.await) }));
    result.expect("the future has completed")
}

/// A `LocalSet` polls its main future whenever any task is woken. This skips the polls that the future has not asked for.
fn run(runtime: &Runtime, mut future: Promise<'_, ()>) {
    LocalSet::new().block_on(runtime, async {
        let runtime = poll_fn(|context| Poll::Ready(context.waker().clone())).await;
        let main = Arc::new(MainWaker { is_woken: AtomicBool::new(true), runtime });
        let waker = Waker::from(main.clone());
        poll_fn(|_| match main.is_woken.swap(false, Ordering::AcqRel) {
            true => future.as_mut().poll(&mut Context::from_waker(&waker)),
            false => Poll::Pending,
        })
        .await;
    });
}

struct MainWaker {
    is_woken: AtomicBool,
    runtime: Waker,
}

impl Wake for MainWaker {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.runtime.wake_by_ref();
    }
}

/// Like a [`JoinSet`] of local tasks.
pub struct Tasks<T> {
    set: JoinSet<Box<dyn Any>>,
    output: PhantomData<T>,
}

impl<T> Default for Tasks<T> {
    fn default() -> Tasks<T> {
        Tasks { set: JoinSet::new(), output: PhantomData }
    }
}

impl<T: 'static> Tasks<T> {
    pub fn count(&self) -> usize {
        self.set.len()
    }

    pub fn spawn(&mut self, task: Promise<'static, T>) -> AbortHandle {
        spawn(&mut self.set, Box::pin(async { Box::new(task.await) as Box<dyn Any> }))
    }

    /// None if there is no task. It can be cancelled.
    pub async fn join_next(&mut self) -> Option<Result<T, JoinError>> {
        let ended = poll_fn(|context| poll_next(&mut self.set, context)).await?;
        Some(ended.map(|output| *output.downcast().expect("all tasks have this type")))
    }
}

fn spawn(set: &mut JoinSet<Box<dyn Any>>, task: Promise<'static, Box<dyn Any>>) -> AbortHandle {
    set.spawn_local(task)
}

fn poll_next(
    set: &mut JoinSet<Box<dyn Any>>,
    context: &mut Context<'_>,
) -> Poll<Option<Result<Box<dyn Any>, JoinError>>> {
    set.poll_join_next(context)
}

/// Like [`tokio::time::timeout_at`]. None if the time is over.
pub async fn before<T>(deadline: Instant, work: Promise<'_, T>) -> Option<T> {
    let mut result = None;
    limited(deadline, pin!(async { result = Some(work.await) })).await;
    result
}

fn limited(deadline: Instant, work: Pin<&mut dyn Future<Output = ()>>) -> Promise<'_, ()> {
    Box::pin(async move { _ = timeout_at(deadline, work).await })
}
