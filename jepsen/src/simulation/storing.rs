//! The part of a seed that has an object store: its client, and the evidence at the end.

use super::Met;
use super::nemesis::Nemesis;
use super::store::{Condition, FailingStore};
use crate::archive::{Archive, ClosedRun, Objects, secrets_in};
use crate::evidence::{Evidence, Violation};
use crate::workload::{Caller, archived};
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;

/// With a healthy store, the leader records an upload within this time, or never.
const RECORDED: Duration = Duration::from_secs(5);
/// Limits the wait for an erasure, in rounds of [`RECORDED`].
const ROUNDS: usize = 30;
/// All calls at the end must have answers within this time.
const ENDS: Duration = Duration::from_secs(900);

#[derive(Debug)]
pub(super) struct Storing {
    seed: u64,
    store: FailingStore,
    client: JoinHandle<Vec<ClosedRun>>,
    end: CancellationToken,
}

impl Storing {
    pub(super) fn begin(seed: u64, store: FailingStore, caller: &Caller) -> Self {
        let end = CancellationToken::new();
        let client = tokio::spawn(archived::run(caller.fork(10_000), end.clone()));
        Self {
            seed,
            store,
            client,
            end,
        }
    }

    /// Stops the store when the other faults end, because all workflows must finish without it.
    pub(super) fn stop_store(&self, met: &mut Met) {
        met.extend(self.store.met());
        self.end.cancel();
        self.store.stay(Condition::Down);
    }

    /// Repairs the store. If all went well `so_far`, reads the archive and then removes it.
    pub(super) async fn finish(
        self,
        so_far: Result<(), Violation>,
        nemesis: &mut Nemesis,
        caller: &Caller,
        evidence: &mut Evidence,
    ) -> Result<(), Violation> {
        self.store.stay(Condition::Healthy);
        so_far?;
        let archive = tokio::select! {
            biased;
            archive = Box::pin(self.collect(caller)) => archive,
            watched = nemesis.watch(Instant::now() + ENDS) => {
                watched.and(Err(Violation::new("the_archive_answers", "a call has no answer")))
            }
        };
        evidence.archive = Some(archive?);
        Ok(())
    }

    async fn collect(self, caller: &Caller) -> Result<Archive, Violation> {
        let runs = self.client.await;
        let runs = runs.map_err(|_| Violation::new("clients_end", "a client panicked"))?;
        let mut archive = Archive {
            runs,
            unexpired: archived::wait_for_retention(caller).await,
            ..Archive::default()
        };
        sleep_until(self.store.landed_at()).await;
        let is_erased = |objects: &Objects| {
            archive.objects.clone_from(objects);
            archive.is_erased()
        };
        settle(&self.store, is_erased).await;
        archived::read_back(caller, &mut archive).await;
        match self.seed % 4 {
            0 | 1 => archived::expire(caller).await,
            _ => archived::delete_namespace(caller).await,
        }
        let is_empty = |objects: &Objects| secrets_in(objects).is_empty();
        archive.emptied = Some(settle(&self.store, is_empty).await);
        Ok(archive)
    }
}

/// Lets the objects age until they meet a condition or the time is over, and returns them.
async fn settle(store: &FailingStore, mut is_done: impl FnMut(&Objects) -> bool) -> Objects {
    let mut objects = store.objects();
    for _ in 0..ROUNDS {
        sleep(RECORDED).await;
        store.age(std::mem::replace(&mut objects, store.objects()));
        if is_done(&objects) {
            break;
        }
    }
    objects
}
