//! Passes queries from clients to workers. Queries are part of the leader's office, and never in
//! the log.
//!
//! While a run has a workflow task, a query is *buffered*: it is sent to the worker together with
//! this task or the next one. Otherwise the query goes *directly* to a poll, first of the sticky
//! queue, then of the normal queue.

mod registry;

pub use registry::{QueryAnswer, QueryTask};

use crate::leader::matching::{DirectTask, STICKY_GRACE};
use crate::shard::{Shard, Unavailable};
use registry::{Delivery, PendingQuery, Registry, Ticket};
use std::collections::BTreeMap;
use std::time::Duration;
use steadfast_engine::deployment::{queue_routing, version_status};
use steadfast_engine::id::{NamespaceNumber, QueueKey, RunRef, TaskKind};
use steadfast_engine::mutation::TaskToken;
use steadfast_engine::read::namespace::setting;
use steadfast_engine::read::{self, StoredRun};
use steadfast_engine::routing::Route;
use steadfast_engine::tables::keys::closed_queue_key;
use steadfast_engine::{Fault, Tables};
use steadfast_proto::temporal::enums::v1::WorkerDeploymentVersionStatus;
use steadfast_proto::temporal::query::v1::{WorkflowQuery, WorkflowQueryResult};
use tokio::sync::oneshot::{self, error::TryRecvError};
use tokio::time::{Instant, sleep_until, timeout_at};

/// The answer is sent this long before the client's deadline, so that it arrives in time.
const DEADLINE_MARGIN: Duration = Duration::from_millis(500);
/// Limits the wait for an answer after the end of the workflow task that carried the query. The
/// answer comes with the call that ends the task.
const LATE_ANSWER_LIMIT: Duration = Duration::from_secs(1);
/// A queue without a poll for this long has no worker.
const NO_POLLER_AFTER: Duration = Duration::from_secs(20);
/// The pause between two checks whether the worker of a sticky queue has left.
const WORKER_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// The configuration key for the limit of buffered queries per run. The default is [`BUFFERED_MAX`].
const BUFFERED_MAX_KEY: &str = "history.maxBufferedQueryCount";
const BUFFERED_MAX: usize = 1;
/// Why a run without a workflow task cannot answer.
pub(crate) const CLOSED_EARLY: &str = "Workflow execution closed before WorkflowTaskStarted event";

/// Why a query got no answer from a worker.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum QueryError {
    /// The workflow cannot be queried in its current state.
    #[error("{0}")]
    NotReady(String),
    /// The limit of buffered queries is reached.
    #[error("too many queries wait")]
    BufferFull,
    /// No worker polls the workflow's queue.
    #[error("no poller")]
    NoPoller,
    /// The client's deadline has passed.
    #[error("deadline exceeded")]
    DeadlineExceeded,
    /// This node cannot pass the query to a worker.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// Sends a query to a worker, and waits for the answer until `deadline`. The caller must have
/// read the run linearizably, and checked that it can be queried.
pub(crate) async fn query(
    shard: &Shard,
    run: &StoredRun,
    query: WorkflowQuery,
    deadline: Instant,
) -> Result<QueryAnswer, QueryError> {
    let left = deadline.saturating_duration_since(Instant::now());
    let until = deadline - DEADLINE_MARGIN.min(left / 2);
    let buffered_max = buffered_max(&shard.view());
    let event_id = first_informed_start(run);
    let mut pending = shard
        .as_leader(|leader| leader.queries.0.register(run.run.clone(), query, event_id))
        .ok_or(Unavailable::NotLeader)??;
    loop {
        let run = read_run(shard, pending.ticket.run())?;
        let has_state = run.last_completed_started_event_id > 0;
        if !has_state && run.workflow_task.is_none() {
            if run.close.is_some() {
                return Err(QueryError::NotReady(CLOSED_EARLY.to_owned()));
            }
            // A worker can answer only after the first workflow task exists.
            if let Some(answer) = wait_for_answer(&mut pending, until, None).await? {
                return Ok(answer);
            }
        } else if run.close.is_none() && run.workflow_task.is_some() {
            if !pending.ticket.buffer(buffered_max) {
                return Err(QueryError::BufferFull);
            }
            // The task may have ended between the look at the run and the buffering.
            let run = read_run(shard, pending.ticket.run())?;
            if run.workflow_task.is_none() || run.close.is_some() {
                continue;
            }
            if let Some(answer) = wait_for_task_answer(&mut pending, until).await? {
                return Ok(answer);
            }
        } else {
            pending.ticket.set_delivery(Delivery::Direct);
            return query_directly(shard, &mut pending, &run, until).await;
        }
        match pending.answer.try_recv() {
            Ok(answer) => return Ok(answer),
            Err(TryRecvError::Empty) => {}
            // The office has just ended. The receiver must not be polled again.
            Err(TryRecvError::Closed) => return Err(Unavailable::NotLeader.into()),
        }
    }
}

/// Queries that wait for an answer. Dropping this value ends them.
#[derive(Debug)]
pub(crate) struct Queries(Registry);

impl Queries {
    /// `office` is a random number of the office. The ids of its queries contain this number.
    pub(crate) fn new(office: u64, bytes_max: usize) -> Self {
        Self(Registry::new(office, bytes_max))
    }

    /// Returns the queries to send with a workflow task that a worker gets now.
    pub(crate) fn attach(&self, token: &TaskToken) -> BTreeMap<String, WorkflowQuery> {
        self.0.attach(token)
    }

    /// Passes on the answers from a completed workflow task. Queries without an answer are sent again.
    pub(crate) fn deliver_answers(
        &self,
        token: &TaskToken,
        results: BTreeMap<String, WorkflowQueryResult>,
    ) {
        self.0.deliver_answers(token, results);
    }

    /// Passes on the answer to a direct query. Returns false when no client waits for the answer.
    pub(crate) fn respond(
        &self,
        namespace: NamespaceNumber,
        id: &str,
        answer: QueryAnswer,
    ) -> bool {
        // A worker can guess the ids of queries in other namespaces.
        self.0.namespace_of(id) == Some(namespace) && self.0.respond(id, answer)
    }

    /// Makes the queries of a run check the run again after the end of a workflow task or of the run.
    pub(crate) fn recheck(&self, run: &RunRef) {
        self.0.wake(run);
    }

    /// Returns the number of waiting queries.
    pub(crate) fn count(&self) -> usize {
        self.0.count()
    }
}

/// Returns the lowest id of a started event whose task knows all events of the run. A started task
/// lacks the buffered events, and may still reach a worker: after its poll left, or after a lost reply.
fn first_informed_start(run: &StoredRun) -> i64 {
    match &run.workflow_task {
        Some(task) if run.buffered_count > 0 => task.started_event_id + 1,
        Some(_) | None => run.next_event_id - 1,
    }
}

fn read_run(shard: &Shard, run: &RunRef) -> Result<StoredRun, QueryError> {
    let found = read::run(&shard.view(), run).map_err(|broken| broken_state(&broken))?;
    found.ok_or_else(|| QueryError::NotReady("the workflow execution is gone".to_owned()))
}

fn broken_state(fault: &Fault) -> QueryError {
    tracing::error!(%fault, "a read for a query failed");
    QueryError::Unavailable(Unavailable::Stopping)
}

fn buffered_max(tables: &dyn Tables) -> usize {
    let set = setting(tables, BUFFERED_MAX_KEY).ok().flatten();
    let set = set.and_then(|value| usize::try_from(value.as_u64()?).ok());
    set.unwrap_or(BUFFERED_MAX)
}

/// Waits for an answer. Returns `None` when the caller must check the run again.
async fn wait_for_answer(
    pending: &mut PendingQuery,
    until: Instant,
    recheck_at: Option<Instant>,
) -> Result<Option<QueryAnswer>, QueryError> {
    let recheck_at = recheck_at.unwrap_or(until).min(until);
    tokio::select! {
        biased;
        answer = &mut pending.answer => match answer {
            Ok(answer) => Ok(Some(answer)),
            Err(_) => Err(QueryError::Unavailable(Unavailable::NotLeader)),
        },
        () = pending.ticket.wait_for_recheck() => Ok(None),
        () = sleep_until(recheck_at) => {
            if recheck_at == until { Err(QueryError::DeadlineExceeded) } else { Ok(None) }
        }
    }
}

/// Waits for an answer from a workflow task. Returns `None` when the task ended without an answer.
async fn wait_for_task_answer(
    pending: &mut PendingQuery,
    until: Instant,
) -> Result<Option<QueryAnswer>, QueryError> {
    if let Some(answer) = wait_for_answer(pending, until, None).await? {
        return Ok(Some(answer));
    }
    if !pending.ticket.is_attached() {
        return Ok(None);
    }
    let on_its_way = Instant::now() + LATE_ANSWER_LIMIT;
    wait_for_answer(pending, until, Some(on_its_way)).await
}

/// Offers the query to polls: of the sticky queue for its time-out, then of the normal queue.
async fn query_directly(
    shard: &Shard,
    pending: &mut PendingQuery,
    run: &StoredRun,
    until: Instant,
) -> Result<QueryAnswer, QueryError> {
    let offer = |queue: &QueueKey, ticket: &Ticket, route| {
        let task = DirectTask::Query(ticket.task(), route);
        let offered = shard.as_leader(|leader| leader.offer_direct(&|| shard.view(), queue, task));
        offered.unwrap_or(Err(Unavailable::NotLeader))
    };
    let route = Route::of_run(run);
    let routing = queue_routing(&shard.view(), &run.normal_queue());
    let routing = routing.map_err(|broken| broken_state(&broken))?;
    let version = route.version(&routing);
    let queue = |name: &str| QueueKey {
        namespace: run.run.namespace,
        kind: TaskKind::Workflow,
        name: name.to_owned(),
    };
    if let Some(sticky) = run
        .sticky
        .as_ref()
        .filter(|_| version == run.last_version())
    {
        // A sticky queue has no routing of its own.
        let route = version.map_or(Route::Target(0), |it| Route::Pinned(it.clone()));
        let queue = queue(&sticky.name);
        let patience = Duration::from_nanos(sticky.schedule_to_start.0.max(0).cast_unsigned());
        if has_worker(shard, &queue)? && offer(&queue, &pending.ticket, route).is_ok() {
            let offer = Offer {
                shard,
                queue: &queue,
                ticket: &pending.ticket,
            };
            let until = (Instant::now() + patience).min(until);
            if let Some(answer) = offer.wait_for_worker(&mut pending.answer, until).await? {
                return Ok(answer);
            }
        }
    }
    let queue = queue(&run.task_queue);
    check_drained(shard, &queue, &route)?;
    offer(&queue, &pending.ticket, route)?;
    let _offer = Offer {
        shard,
        queue: &queue,
        ticket: &pending.ticket,
    };
    match timeout_at(until, &mut pending.answer).await {
        Ok(answer) => answer.map_err(|_| QueryError::Unavailable(Unavailable::NotLeader)),
        Err(_) if polled_within(shard, &queue, NO_POLLER_AFTER) => {
            Err(QueryError::DeadlineExceeded)
        }
        Err(_) => Err(QueryError::NoPoller),
    }
}

/// Refuses a query for a drained version whose workers are gone.
fn check_drained(shard: &Shard, queue: &QueueKey, route: &Route) -> Result<(), QueryError> {
    let Route::Pinned(version) = route else {
        return Ok(());
    };
    let status = version_status(&shard.view(), queue.namespace, version);
    let status = status.map_err(|broken| broken_state(&broken))?;
    if status == Some(WorkerDeploymentVersionStatus::Drained)
        && shard.as_leader(|leader| leader.matching.lacks_pollers(queue, version)) == Some(true)
    {
        return Err(QueryError::NotReady(format!(
            "the workflow is pinned to the drained version '{version}', which has no pollers: start \
             a worker of that version to query it"
        )));
    }
    Ok(())
}

/// Returns whether a sticky queue has a worker that has not shut down and has polled recently.
fn has_worker(shard: &Shard, queue: &QueueKey) -> Result<bool, QueryError> {
    let closed = shard.view().get(&closed_queue_key(queue));
    let closed = closed.map_err(|broken| broken_state(&broken))?;
    Ok(closed.is_none() && polled_within(shard, queue, STICKY_GRACE))
}

/// Returns whether a worker has polled a queue within this time.
fn polled_within(shard: &Shard, queue: &QueueKey, within: Duration) -> bool {
    shard.as_leader(|leader| leader.matching.polled_within(queue, within)) == Some(true)
}

/// A query in the line of a queue. Dropping this value removes the query from the line.
struct Offer<'a> {
    shard: &'a Shard,
    queue: &'a QueueKey,
    ticket: &'a Ticket,
}

impl Offer<'_> {
    /// Waits for an answer from the worker of a sticky queue. Returns `None` when the time is over,
    /// or when the worker has left without taking the query.
    async fn wait_for_worker(
        &self,
        answer: &mut oneshot::Receiver<QueryAnswer>,
        until: Instant,
    ) -> Result<Option<QueryAnswer>, QueryError> {
        loop {
            let check_at = (Instant::now() + WORKER_CHECK_INTERVAL).min(until);
            if let Ok(answer) = timeout_at(check_at, &mut *answer).await {
                let answer = answer.map_err(|_| QueryError::Unavailable(Unavailable::NotLeader));
                return answer.map(Some);
            }
            let has_left = !has_worker(self.shard, self.queue)? && self.withdraw();
            if has_left || Instant::now() >= until {
                return Ok(None);
            }
        }
    }

    /// Removes the query from the line. Returns false when a poll has already taken it.
    fn withdraw(&self) -> bool {
        let id = self.ticket.id();
        self.shard
            .as_leader(|leader| leader.matching.withdraw_direct(self.queue, id))
            .unwrap_or_default()
    }
}

impl Drop for Offer<'_> {
    fn drop(&mut self) {
        // The result does not matter: a poll may already have taken the query.
        self.withdraw();
    }
}
