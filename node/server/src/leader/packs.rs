//! The leader's loops for the object store (decision 0030).
//!
//! One loop looks for work, and does what needs no store. Another does one job with the store after
//! the other, so that at most one pack is in memory. No workflow waits for either.

mod check;
mod delete;
mod survey;
mod write;

use super::Leader;
use crate::packs::{Attached, PackError, recall};
use crate::readers::Lane;
use crate::shard::{Class, Core, Office, Unavailable, run_all};
use crate::telemetry::Page;
use parking_lot::Mutex;
use std::collections::{BTreeSet, VecDeque};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::packs::{self, PackStep, Work};
use steadfast_engine::read::namespace::{StoredNamespace, by_number};
use steadfast_engine::{Fault, Mutation, Reply};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

/// The pause after the first failure of a kind of job. Each further failure doubles it.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// A kind of job that keeps failing is logged this often.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Limits the runs that wait for a recall. A message that still needs its run asks again.
const WANTED_MAX: usize = 1_024;

/// What the loops share with each other, and with the rest of the office.
#[derive(Debug, Default)]
pub(crate) struct PackWork {
    /// The namespaces for which a new pack is due.
    writes: Turns,
    /// The namespaces that have a pack to write again.
    rewrites: Turns,
    surveyed: Notify,
    backlog_seconds: AtomicU64,
    wanted: Mutex<BTreeSet<RunRef>>,
    wants_recall: Notify,
}

impl PackWork {
    /// Recalls runs for a loop that must not wait for the store.
    pub(super) fn recall_soon(&self, runs: Vec<RunRef>) {
        let mut wanted = self.wanted.lock();
        let room = WANTED_MAX.saturating_sub(wanted.len());
        wanted.extend(runs.into_iter().take(room));
        self.wants_recall.notify_one();
    }
}

/// Namespaces that take turns, so that the backlog of one does not delay the others.
#[derive(Debug, Default)]
struct Turns(Mutex<(VecDeque<NamespaceNumber>, BTreeSet<NamespaceNumber>)>);

impl Turns {
    fn add(&self, namespace: NamespaceNumber) {
        let (order, members) = &mut *self.0.lock();
        if members.insert(namespace) {
            order.push_back(namespace);
        }
    }

    fn take(&self) -> Option<NamespaceNumber> {
        let (order, members) = &mut *self.0.lock();
        let next = order.pop_front()?;
        members.remove(&next);
        Some(next)
    }
}

/// Whether a job has done something, so that more may be waiting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Did {
    Something,
    Nothing,
}

/// The failures of one kind of job.
#[derive(Debug, Default)]
struct Backoff {
    pause: Duration,
    retry_at: Option<Instant>,
    warned_at: Option<Instant>,
}

impl Backoff {
    /// Runs a job, unless its kind has failed recently.
    async fn run(&mut self, what: &str, job: impl Future<Output = Result<Did, PackError>>) -> Did {
        if self.retry_at.is_some_and(|at| Instant::now() < at) {
            return Did::Nothing;
        }
        match job.await {
            Ok(Did::Nothing) => Did::Nothing,
            Ok(Did::Something) => {
                if std::mem::take(self).warned_at.is_some() {
                    tracing::info!("the leader can {what} again");
                }
                Did::Something
            }
            Err(error) => {
                let now = Instant::now();
                self.pause = (2 * self.pause).clamp(PAUSE_MIN, PAUSE_MAX);
                self.retry_at = Some(now + self.pause);
                if self.warned_at.is_none_or(|at| now - at >= WARNING_INTERVAL) {
                    self.warned_at = Some(now);
                    tracing::warn!("the leader cannot {what}, and tries again: {error}");
                }
                Did::Nothing
            }
        }
    }
}

/// Runs the loops until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    run_all([
        Box::pin(survey::run(core, office)),
        Box::pin(use_store(core, office)),
        Box::pin(recall_wanted(core, office)),
    ])
    .await;
}

/// The jobs that need the store.
struct Jobs<'a> {
    core: &'a Core,
    office: &'a Office,
    attached: &'a Attached,
    /// Objects that this office may have written, and that no mutation may have named.
    doubtful: Vec<String>,
    sweep: delete::Sweep,
    /// This office has found one of the cluster's packs in the store, or written one.
    has_found_pack: bool,
}

async fn use_store(core: &Core, office: &Office) {
    let surveyed = &Leader::of(office).packs.surveyed;
    let attached = loop {
        surveyed.notified().await;
        if let Ok(attached) = core.packs().attached() {
            break attached;
        }
    };
    let mut jobs = Jobs {
        core,
        office,
        attached,
        doubtful: Vec::new(),
        sweep: delete::Sweep::new(attached.sizes.sweep_every),
        has_found_pack: false,
    };
    // A store that refuses one kind of request must not stop the other kinds.
    let [mut writes, mut rewrites, mut deletes, mut sweeps] = <[Backoff; 4]>::default();
    loop {
        let did = [
            writes.run("write packs", jobs.write()).await,
            rewrites.run("rewrite packs", jobs.rewrite()).await,
            deletes.run("delete packs", jobs.delete_retired()).await,
            sweeps.run("delete stray packs", jobs.sweep()).await,
        ];
        if !did.contains(&Did::Something) {
            surveyed.notified().await;
        }
    }
}

async fn recall_wanted(core: &Core, office: &Office) {
    let (shared, mut backoff) = (&Leader::of(office).packs, Backoff::default());
    loop {
        shared.wants_recall.notified().await;
        let wanted = std::mem::take(&mut *shared.wanted.lock());
        // Each run has its own attempt, so that a lost one does not block the others.
        let job = async {
            let mut result = Ok(Did::Something);
            for run in wanted {
                let recalled = recall(core, vec![run]).await;
                result = result.and_then(|did| recalled.map(|()| did));
            }
            result
        };
        backoff.run("recall histories", job).await;
    }
}

/// Returns a namespace with its work, as they are now.
async fn find_work(
    core: &Core,
    number: NamespaceNumber,
) -> Result<Option<(StoredNamespace, Work)>, PackError> {
    let (view, now) = (core.view(), core.time.now());
    let read = move || {
        let Some(namespace) = by_number(&view, number)? else {
            return Ok(None);
        };
        let work = packs::work(&view, &namespace, now)?;
        Ok::<_, Fault>(Some((namespace, work)))
    };
    Ok(core.readers.slice(Lane::Long, read).await??)
}

/// Proposes a step and returns its reply. Waits for room, because a lost step wastes a request.
async fn propose(core: &Core, office: &Office, step: PackStep) -> Result<Reply, PackError> {
    loop {
        let outcome = match core.propose(office, Class::Drains, Mutation::Packs(step.clone())) {
            Ok(answer) => answer.await.unwrap_or(Err(Unavailable::Unknown)),
            Err(unavailable) => Err(unavailable),
        };
        match outcome {
            Err(Unavailable::Overloaded) => sleep(PAUSE_MIN).await,
            other => return other?.map_err(|refusal| PackError::Unavailable(refusal.to_string())),
        }
    }
}

pub(super) fn render(core: &Core, page: &mut Page) {
    core.packs().render(page);
    let backlog = |office: &Office| {
        let seconds = &Leader::of(office).packs.backlog_seconds;
        seconds.load(Ordering::Relaxed)
    };
    let backlog = core.with_office(backlog).unwrap_or_default();
    page.gauge("pack_backlog_age_seconds", backlog);
}
