//! The queries that wait, by run and by id.

use crate::shard::Unavailable;
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use steadfast_engine::id::{NamespaceNumber, RunRef};
use steadfast_engine::mutation::TaskToken;
use steadfast_proto::temporal::common::v1::Payloads;
use steadfast_proto::temporal::enums::v1::QueryResultType;
use steadfast_proto::temporal::failure::v1::Failure;
use steadfast_proto::temporal::query::v1::{WorkflowQuery, WorkflowQueryResult};
use tokio::sync::{Notify, oneshot};

/// Limits the waiting queries of all runs.
const QUERIES_MAX: usize = 10_000;

/// A query that a poll gets without a workflow task.
#[derive(Debug, Clone)]
pub struct QueryTask {
    /// The run to query.
    pub run: RunRef,
    /// The id that the answer must have.
    pub id: String,
    pub query: WorkflowQuery,
}

/// The answer of a worker.
#[derive(Debug, Clone, PartialEq)]
#[expect(
    clippy::large_enum_variant,
    reason = "one at a time, on its way to its caller"
)]
pub enum QueryAnswer {
    Answered(Option<Payloads>),
    /// The query failed in the worker.
    Failed {
        message: String,
        /// The failure, when the worker gave one.
        failure: Option<Failure>,
    },
}

/// How a query reaches a worker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    /// Not decided yet.
    Waiting,
    /// The query will be sent with the next workflow task of the run.
    Buffered,
    /// The query was sent with the workflow task of this claim.
    Attached(u64),
    /// The query goes to a poll without a workflow task.
    Direct,
}

#[derive(Debug)]
struct Entry {
    query: WorkflowQuery,
    /// Tasks that started before this event must not carry the query.
    event_id: i64,
    place: Delivery,
    answer: oneshot::Sender<QueryAnswer>,
    look: Arc<Notify>,
}

#[derive(Debug, Default)]
struct State {
    next: u64,
    bytes: usize,
    by_run: BTreeMap<RunRef, BTreeMap<String, Entry>>,
    runs: BTreeMap<String, RunRef>,
}

/// All queries that wait. Dropping this value ends them.
#[derive(Debug)]
pub(super) struct Registry {
    /// The only lasting reference, so dropping it also drops the senders of the answers.
    state: Arc<Mutex<State>>,
    /// A random number of the office, which is part of each query id. So a late answer to a query
    /// of another office matches no query here.
    office: u64,
    /// Limits the bytes of the waiting queries.
    bytes_max: usize,
}

/// A query and the receiver of its answer.
#[derive(Debug)]
pub(super) struct PendingQuery {
    pub(super) ticket: Ticket,
    pub(super) answer: oneshot::Receiver<QueryAnswer>,
}

/// A query's place in the registry. Dropping the ticket removes the query.
#[derive(Debug)]
pub(super) struct Ticket {
    registry: Weak<Mutex<State>>,
    task: QueryTask,
    look: Arc<Notify>,
}

impl Registry {
    pub(super) fn new(office: u64, bytes_max: usize) -> Self {
        let state = Arc::default();
        Self {
            state,
            office,
            bytes_max,
        }
    }

    /// Registers a query, unless too many wait. Only tasks that start at `event_id` or later carry it.
    pub(super) fn register(
        &self,
        run: RunRef,
        query: WorkflowQuery,
        event_id: i64,
    ) -> Result<PendingQuery, Unavailable> {
        let mut state = self.state.lock();
        if state.runs.len() >= QUERIES_MAX {
            return Err(Unavailable::Full(QUERIES_MAX, "waiting queries"));
        }
        let bytes = state.bytes + query.encoded_len();
        if bytes > self.bytes_max {
            return Err(Unavailable::Full(
                self.bytes_max >> 20,
                "MiB of waiting queries",
            ));
        }
        state.bytes = bytes;
        state.next += 1;
        let id = format!("query-{:016x}-{}", self.office, state.next);
        let (answer, answered) = oneshot::channel();
        let look = Arc::new(Notify::new());
        let entry = Entry {
            query: query.clone(),
            event_id,
            place: Delivery::Waiting,
            answer,
            look: look.clone(),
        };
        state.runs.insert(id.clone(), run.clone());
        state
            .by_run
            .entry(run.clone())
            .or_default()
            .insert(id.clone(), entry);
        let ticket = Ticket {
            registry: Arc::downgrade(&self.state),
            task: QueryTask { run, id, query },
            look,
        };
        Ok(PendingQuery {
            ticket,
            answer: answered,
        })
    }

    pub(super) fn attach(&self, token: &TaskToken) -> BTreeMap<String, WorkflowQuery> {
        let mut state = self.state.lock();
        let Some(entries) = state.by_run.get_mut(&token.run) else {
            return BTreeMap::new();
        };
        let mut attached = BTreeMap::new();
        // An earlier task that carried a query may have failed or timed out.
        for (id, entry) in entries
            .iter_mut()
            .filter(|(_, entry)| matches!(entry.place, Delivery::Buffered | Delivery::Attached(_)))
            .filter(|(_, entry)| entry.event_id <= token.started_event_id)
        {
            entry.place = Delivery::Attached(token.claim);
            attached.insert(id.clone(), entry.query.clone());
        }
        attached
    }

    pub(super) fn deliver_answers(
        &self,
        token: &TaskToken,
        mut results: BTreeMap<String, WorkflowQueryResult>,
    ) {
        let mut answers = Vec::new();
        let mut state = self.state.lock();
        let Some(entries) = state.by_run.get_mut(&token.run) else {
            return;
        };
        for (id, entry) in entries {
            match results.remove(id) {
                Some(result) => answers.push((id.clone(), answer_of(result))),
                None if entry.place == Delivery::Attached(token.claim) => {
                    entry.place = Delivery::Buffered;
                    entry.look.notify_one();
                }
                None => {}
            }
        }
        drop(state);
        for (id, answer) in answers {
            self.respond(&id, answer);
        }
    }

    pub(super) fn namespace_of(&self, id: &str) -> Option<NamespaceNumber> {
        self.state.lock().runs.get(id).map(|run| run.namespace)
    }

    pub(super) fn respond(&self, id: &str, answer: QueryAnswer) -> bool {
        let entry = remove(&mut self.state.lock(), id);
        entry.is_some_and(|entry| entry.answer.send(answer).is_ok())
    }

    pub(super) fn wake(&self, run: &RunRef) {
        if let Some(entries) = self.state.lock().by_run.get(run) {
            for entry in entries.values() {
                entry.look.notify_one();
            }
        }
    }

    pub(super) fn count(&self) -> usize {
        self.state.lock().runs.len()
    }
}

impl Ticket {
    pub(super) fn id(&self) -> &str {
        &self.task.id
    }

    pub(super) fn run(&self) -> &RunRef {
        &self.task.run
    }

    pub(super) fn task(&self) -> QueryTask {
        self.task.clone()
    }

    /// Waits until the caller must check the run again.
    pub(super) async fn wait_for_recheck(&self) {
        self.look.notified().await;
    }

    pub(super) fn set_delivery(&self, place: Delivery) {
        self.change(|state| {
            if let Some(entry) = entry(state, &self.task) {
                entry.place = place;
            }
        });
    }

    /// Marks the query to be sent with the next workflow task. Returns false when `max` other
    /// queries of the run are already marked or sent.
    pub(super) fn buffer(&self, max: usize) -> bool {
        let buffered = self.change(|state| {
            let Some(entries) = state.by_run.get_mut(&self.task.run) else {
                return true;
            };
            let riding = entries.iter().filter(|(id, entry)| {
                **id != self.task.id
                    && matches!(entry.place, Delivery::Buffered | Delivery::Attached(_))
            });
            if riding.count() >= max {
                return false;
            }
            if let Some(entry) = entries.get_mut(&self.task.id)
                && !matches!(entry.place, Delivery::Attached(_))
            {
                entry.place = Delivery::Buffered;
            }
            true
        });
        buffered.unwrap_or(true)
    }

    pub(super) fn is_attached(&self) -> bool {
        let attached = self.change(|state| {
            entry(state, &self.task)
                .is_some_and(|entry| matches!(entry.place, Delivery::Attached(_)))
        });
        attached == Some(true)
    }

    /// Changes the registry. Returns `None` if the registry is gone: the query has ended then, and
    /// the wait for its answer fails.
    fn change<R>(&self, change: impl FnOnce(&mut State) -> R) -> Option<R> {
        let registry = self.registry.upgrade()?;
        let mut state = registry.lock();
        Some(change(&mut state))
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.change(|state| remove(state, &self.task.id));
    }
}

fn entry<'a>(state: &'a mut State, task: &QueryTask) -> Option<&'a mut Entry> {
    state.by_run.get_mut(&task.run)?.get_mut(&task.id)
}

fn remove(state: &mut State, id: &str) -> Option<Entry> {
    let run = state.runs.remove(id)?;
    let entries = state.by_run.get_mut(&run)?;
    let entry = entries.remove(id);
    state.bytes -= entry.as_ref().map_or(0, |entry| entry.query.encoded_len());
    if entries.is_empty() {
        state.by_run.remove(&run);
    }
    entry
}

fn answer_of(result: WorkflowQueryResult) -> QueryAnswer {
    if result.result_type == i32::from(QueryResultType::Failed) {
        QueryAnswer::Failed {
            message: result.error_message,
            failure: result.failure,
        }
    } else {
        QueryAnswer::Answered(result.answer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_engine::id::{NamespaceNumber, TaskKind};

    const BYTES_MAX: usize = 256 << 20;

    fn run() -> RunRef {
        RunRef::workflow(NamespaceNumber(1), "w".into(), 1)
    }

    #[test]
    fn each_task_carries_a_query_until_one_answers() {
        let token = |claim| TaskToken {
            run: run(),
            kind: TaskKind::Workflow,
            scheduled_event_id: 2,
            run_id: String::new(),
            started_event_id: 3,
            attempt: 1,
            claim,
        };
        let registry = Registry::new(1, BYTES_MAX);
        let mut query = registry
            .register(run(), WorkflowQuery::default(), 3)
            .unwrap();
        assert!(query.ticket.buffer(1));
        assert_eq!(registry.attach(&token(1)).len(), 1);
        assert_eq!(registry.attach(&token(2)).len(), 1);
        let result = (query.ticket.id().to_owned(), WorkflowQueryResult::default());
        registry.deliver_answers(&token(1), BTreeMap::from([result]));
        assert_eq!(query.answer.try_recv(), Ok(QueryAnswer::Answered(None)));
        assert!(registry.attach(&token(3)).is_empty());
    }

    /// After a restart or a new election, a late answer to a query of one workflow must not go to a
    /// query of another.
    #[test]
    fn an_answer_for_the_office_before_is_nobodys() {
        let (before, now) = (Registry::new(1, BYTES_MAX), Registry::new(2, BYTES_MAX));
        let old = before.register(run(), WorkflowQuery::default(), 3).unwrap();
        let mut new = now.register(run(), WorkflowQuery::default(), 3).unwrap();
        assert!(!now.respond(old.ticket.id(), QueryAnswer::Answered(None)));
        assert!(new.answer.try_recv().is_err());
        assert!(now.respond(new.ticket.id(), QueryAnswer::Answered(None)));
        assert_eq!(new.answer.try_recv(), Ok(QueryAnswer::Answered(None)));
    }

    #[test]
    fn the_end_of_the_office_ends_its_queries() {
        let registry = Registry::new(1, BYTES_MAX);
        let mut query = registry
            .register(run(), WorkflowQuery::default(), 3)
            .unwrap();
        drop(registry);
        assert_eq!(
            query.answer.try_recv(),
            Err(oneshot::error::TryRecvError::Closed)
        );
        assert!(!query.ticket.is_attached());
    }

    #[test]
    fn one_query_too_many_is_refused_until_another_leaves() {
        let mut large = Payloads {
            payloads: vec![Default::default()],
        };
        large.payloads[0].data = vec![0; BYTES_MAX / 128 - 100].into();
        for (query_args, fit, limit) in
            [(None, QUERIES_MAX, "10000"), (Some(large), 128, "256 MiB")]
        {
            let registry = Registry::new(1, BYTES_MAX);
            let query = WorkflowQuery {
                query_args,
                ..Default::default()
            };
            let register = || registry.register(run(), query.clone(), 3);
            let mut queries: Vec<_> = (0..fit).map(|_| register().unwrap()).collect();
            assert!(register().unwrap_err().to_string().contains(limit));
            queries.pop();
            assert!(register().is_ok());
        }
    }
}
