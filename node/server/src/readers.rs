//! Runs reads that can be costly away from the threads that serve calls and propose.
//!
//! A read runs in slices of [`SLICE_STEPS`]. Its caller's future starts each slice, so a read ends
//! when its caller leaves. Slices take turns in one of two lanes, each with a few threads. A read
//! moves to the long lane after its first slices, so short reads do not wait behind long ones.

use crate::shard::Unavailable;
use std::num::NonZero;
use std::sync::Arc;
use steadfast_engine::Fault;
use steadfast_engine::budget::{Budget, SLICE_STEPS};
use steadfast_net::blocking;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::yield_now;

/// The slices that a read gets in the short lane. They suffice for a full page of a list.
const SHORT_SLICES: usize = 4;
/// Limits the reads in the short lane.
const SHORT_READS_MAX: usize = 4_096;
/// Limits the reads in the long lane. Each holds a view, a filter and a part of its answer.
const LONG_READS_MAX: usize = 256;
/// With a longer query, in bytes, even one row can be costly.
const SHORT_QUERY_BYTES: usize = 4_096;

/// Why a read has no result.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    #[error("{0} lists, counts and searches are in progress, which is the limit; try again later")]
    Full(usize),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error(transparent)]
    Fault(#[from] Fault),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lane {
    Short,
    Long,
}

impl Lane {
    /// Returns the lane in which a read with this query begins.
    pub(crate) fn of(query: &str) -> Self {
        if query.len() <= SHORT_QUERY_BYTES {
            Self::Short
        } else {
            Self::Long
        }
    }
}

/// The reads of one lane, and the threads for which they wait in order.
#[derive(Debug)]
struct Queue {
    reads_max: usize,
    reads: Semaphore,
    threads: Arc<Semaphore>,
}

impl Queue {
    fn new(reads_max: usize, threads: usize) -> Self {
        Self {
            reads_max,
            reads: Semaphore::new(reads_max),
            threads: Arc::new(Semaphore::new(threads)),
        }
    }

    fn enter(&self) -> Result<SemaphorePermit<'_>, ReadError> {
        self.reads
            .try_acquire()
            .map_err(|_| ReadError::Full(self.reads_max))
    }
}

/// Runs the costly reads of a node.
#[derive(Debug)]
pub(crate) struct Readers {
    /// False if the whole node runs on one thread. Slices then run on the caller's task.
    has_threads: bool,
    short: Queue,
    long: Queue,
}

impl Readers {
    pub(crate) fn new(has_threads: bool) -> Self {
        let half = std::thread::available_parallelism().map_or(1, NonZero::get) / 2;
        Self {
            has_threads,
            short: Queue::new(SHORT_READS_MAX, half.max(2)),
            long: Queue::new(LONG_READS_MAX, half.max(1)),
        }
    }

    /// Calls `advance` until it returns true, and returns the state. `advance` does a small piece of
    /// the read, and spends its steps from the budget.
    pub(crate) async fn run<S: Send + 'static>(
        &self,
        mut lane: Lane,
        state: S,
        advance: impl FnMut(&mut S, &Budget) -> Result<bool, ReadError> + Send + 'static,
    ) -> Result<S, ReadError> {
        let mut _place = self.queue(lane).enter()?;
        let (mut read, mut slices) = (Box::new((state, advance)), 0);
        loop {
            let slice = move || {
                let (budget, mut is_done) = (Budget::new(SLICE_STEPS), false);
                let (state, advance) = &mut *read;
                while !is_done && !budget.is_spent() {
                    budget.spend(1);
                    is_done = advance(state, &budget)?;
                }
                Ok::<_, ReadError>((read, is_done))
            };
            let is_done;
            (read, is_done) = self.slice(lane, slice).await??;
            if is_done {
                return Ok(read.0);
            }
            slices += 1;
            if lane == Lane::Short && slices == SHORT_SLICES {
                (lane, _place) = (Lane::Long, self.long.enter()?);
            }
        }
    }

    /// Runs a read whose work has a small limit.
    pub(crate) async fn once<T: Send + 'static>(
        &self,
        lane: Lane,
        read: impl FnOnce() -> Result<T, Fault> + Send + 'static,
    ) -> Result<T, ReadError> {
        let _place = self.queue(lane).enter()?;
        Ok(self.slice(lane, read).await??)
    }

    /// Parses a query. A short one is not worth a change of threads.
    pub(crate) async fn parse<T: Send + 'static>(
        &self,
        query: &str,
        parse: impl FnOnce(&str) -> T + Send + 'static,
    ) -> Result<T, ReadError> {
        if Lane::of(query) == Lane::Short {
            return Ok(parse(query));
        }
        let query = query.to_owned();
        self.once(Lane::Long, move || Ok(parse(&query))).await
    }

    /// Runs one slice when its turn comes, however many reads the lane has.
    pub(crate) async fn slice<T: Send + 'static>(
        &self,
        lane: Lane,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReadError> {
        if !self.has_threads {
            if lane == Lane::Long {
                yield_now().await;
            }
            return Ok(work());
        }
        let thread = self.queue(lane).threads.clone().acquire_owned().await;
        let done = blocking(move || {
            // The thread is taken until the slice ends, even if the caller has left.
            let _thread = thread;
            work()
        });
        done.await.map_err(|_| Unavailable::Stopping.into())
    }

    pub(crate) fn has_threads(&self) -> bool {
        self.has_threads
    }

    fn queue(&self, lane: Lane) -> &Queue {
        match lane {
            Lane::Short => &self.short,
            Lane::Long => &self.long,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::{FutureExt, poll};
    use std::panic::AssertUnwindSafe;
    use std::thread;
    use tokio::sync::mpsc;

    fn endless(_: &mut (), budget: &Budget) -> Result<bool, ReadError> {
        budget.spend(SLICE_STEPS);
        Ok(false)
    }

    #[tokio::test]
    async fn a_read_leaves_the_thread_of_its_caller_unless_the_node_has_only_one() {
        for has_threads in [true, false] {
            let readers = Readers::new(has_threads);
            let id = readers
                .once(Lane::Short, || Ok(thread::current().id()))
                .await;
            assert_eq!(id.unwrap() != thread::current().id(), has_threads);
        }
    }

    #[tokio::test]
    async fn a_read_ends_when_its_caller_leaves() {
        let (readers, (tx, mut rx)) = (Readers::new(true), mpsc::channel(1));
        let read = readers.run(Lane::Short, (), move |state, budget| {
            tx.blocking_send(()).unwrap();
            endless(state, budget)
        });
        let mut read = Box::pin(read);
        assert!(poll!(&mut read).is_pending());
        drop(read);
        let mut slices = 0;
        while rx.recv().await.is_some() {
            slices += 1;
        }
        assert!(slices <= 2);
        assert_eq!(readers.short.reads.available_permits(), SHORT_READS_MAX);
    }

    #[tokio::test]
    async fn a_full_long_lane_refuses_long_reads_and_delays_no_short_one() {
        let readers = Readers::new(true);
        readers.long.threads.forget_permits(usize::MAX);
        let mut waiting = Vec::new();
        for _ in 0..LONG_READS_MAX {
            let mut read = Box::pin(readers.run(Lane::Long, (), endless));
            assert!(poll!(&mut read).is_pending());
            waiting.push(read);
        }
        let refused = readers.run(Lane::Short, (), endless).await;
        assert!(matches!(refused, Err(ReadError::Full(LONG_READS_MAX))));
        assert_eq!(readers.once(Lane::Short, || Ok(7)).await.unwrap(), 7);
    }

    #[tokio::test]
    async fn a_panic_goes_to_the_caller_and_frees_the_thread() {
        let readers = Readers::new(true);
        let failed = readers.once::<()>(Lane::Long, || panic!("on purpose"));
        assert!(AssertUnwindSafe(failed).catch_unwind().await.is_err());
        assert_eq!(readers.once(Lane::Long, || Ok(7)).await.unwrap(), 7);
    }
}
