//! A worker's poll that this node forwards to the current leader until the poll is answered.

use super::Shard;
use super::delivery::Delivery;
use futures::FutureExt;
use futures::future::select_all;
use steadfast_engine::effect::AssignedTask;
use steadfast_engine::id::PollId;

/// Limit of attempts that may still get a task. All but the last ended with a loss of the leader.
const TRIES_MAX: usize = 16;

/// A worker's poll that is forwarded to the leader. Its task is delivered when this node applies the
/// claim, even if the leader's answer is lost.
///
/// Each attempt has its own poll id, because the claim of an earlier attempt may still be committed
/// after the next leader has given out a task. The worker gets one task. When this value is dropped,
/// all other tasks go back to their queues.
#[derive(Debug)]
pub struct ForwardedPoll {
    shard: Shard,
    tries: Vec<Delivery>,
}

impl ForwardedPoll {
    pub(super) fn new(shard: Shard) -> Self {
        let tries = Vec::new();
        Self { shard, tries }
    }

    /// Begins the next attempt and returns its poll id.
    pub fn next_try(&mut self) -> PollId {
        if self.tries.len() >= TRIES_MAX {
            self.tries.remove(0);
        }
        let poll = self.shard.next_poll_id();
        let core = self.shard.core.clone();
        self.tries.push(Delivery::register(core, poll));
        poll
    }

    /// Removes the newest attempt, because no leader has received it.
    pub fn not_sent(&mut self) {
        if let Some(newest) = self.tries.pop() {
            newest.answered();
        }
    }

    /// Waits for the first task of any attempt. Never returns if there is none.
    pub async fn task(&mut self) -> AssignedTask {
        if self.tries.is_empty() {
            return std::future::pending().await;
        }
        let tasks = self.tries.iter_mut().map(|try_| try_.task().boxed());
        let (task, which, _) = select_all(tasks).await;
        // `answered` takes the last attempt.
        let newest = self.tries.len() - 1;
        self.tries.swap(which, newest);
        task
    }

    /// Records that the worker gets the task that [`ForwardedPoll::task`] returned, or the task in
    /// the leader's answer to the newest attempt.
    pub fn answered(mut self) {
        if let Some(newest) = self.tries.pop() {
            newest.answered();
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::super::delivery::tests::task;
    use super::super::{Seed, Shard, ShardParts};
    use crate::clock::RealClock;
    use crate::entropy::SeededEntropy;
    use crate::sizes::Sizes;
    use std::path::Path;
    use std::sync::Arc;
    use steadfast_engine::ENGINE_VERSION;
    use steadfast_storage::disk::SimulatedDisk;
    use steadfast_storage::state::{MemoryIndexFactory, StateStore};

    pub(in crate::shard) fn shard() -> Shard {
        let (disk, index) = (SimulatedDisk::new(), MemoryIndexFactory::new());
        let sizes = Sizes::default();
        let dir = Path::new("state");
        let store = StateStore::open(Arc::new(disk), Arc::new(index), dir, sizes.state());
        let (store, _) = store.expect("an empty disk");
        let parts = ShardParts {
            node_id: 1,
            store,
            clock: Arc::new(RealClock::default()),
            entropy: Arc::new(SeededEntropy::new(1)),
            seed: Seed::default(),
            may_block: false,
            sizes,
            engine_version: ENGINE_VERSION,
        };
        Shard::new(parts).0
    }

    #[tokio::test]
    async fn the_task_of_a_leader_that_is_gone_goes_back_when_the_next_has_given_one() {
        let shard = shard();
        let mut poll = shard.forwarded_poll();
        let (first, second) = (poll.next_try(), poll.next_try());
        assert_ne!(first, second);
        poll.answered();
        let deliveries = &shard.core.tasks.deliveries;
        assert!(!deliveries.deliver(first, &task()), "nobody has it");
        assert!(deliveries.deliver(second, &task()), "the worker has it");
    }

    #[tokio::test]
    async fn the_task_of_a_leader_that_is_gone_is_given_and_that_of_the_next_goes_back() {
        let shard = shard();
        let mut poll = shard.forwarded_poll();
        let (first, second) = (poll.next_try(), poll.next_try());
        let deliveries = &shard.core.tasks.deliveries;
        assert!(deliveries.deliver(first, &task()));
        assert_eq!(poll.task().await, task());
        poll.answered();
        assert!(!deliveries.deliver(second, &task()), "nobody has it");
        assert!(deliveries.returned().is_empty(), "the worker has the first");
    }
}
