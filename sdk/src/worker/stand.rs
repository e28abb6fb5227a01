//! Shows the current work of a worker and can drop its answers: for tests that control the clock and kill
//! workers.

use crate::worker::activity::{ActivityContext, ActivityInfo};
use crate::worker::meter::Kind;
use futures::future::BoxFuture;
use parking_lot::{Mutex, MutexGuard};
use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use steadfast_proto::temporal::common::v1::WorkflowExecution;

/// The task that a worker is about to answer.
#[derive(Debug, Clone, Copy)]
pub enum TaskAnswer<'a> {
    /// A workflow task of this run.
    Workflow(&'a WorkflowExecution),
    /// An activity task.
    Activity(&'a ActivityInfo),
}

impl<'a> TaskAnswer<'a> {
    /// Returns the run that the task belongs to.
    pub fn execution(&self) -> &'a WorkflowExecution {
        match self {
            TaskAnswer::Workflow(execution) => execution,
            TaskAnswer::Activity(info) => &info.workflow_execution,
        }
    }
}

/// Whether an answer reaches the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// The worker sends the answer.
    Sent,
    /// The worker drops the answer.
    Lost,
}

/// Decides for each answer to a task whether the worker sends it. Answers to queries are always sent.
pub trait AnswerGate: Send + Sync + Debug + 'static {
    /// Decides whether the worker sends this answer.
    fn judge<'a>(&'a self, answer: TaskAnswer<'a>) -> BoxFuture<'a, Verdict>;
}

/// The current polls and tasks of a worker. Clones show the same worker.
#[derive(Debug, Clone)]
pub struct WorkerStand {
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    identity: String,
    workflows: Lines,
    activities: Lines,
    nexus: Lines,
    workflow_tasks: Arc<AtomicUsize>,
    nexus_tasks: Arc<AtomicUsize>,
    /// The running activities.
    running: Mutex<Vec<ActivityContext>>,
}

/// The polls and slots for tasks of one kind.
#[derive(Debug, Default)]
pub(crate) struct Lines {
    /// The wanted number of polls.
    polls: Arc<AtomicUsize>,
    /// The number of slots. Each poll needs a free slot for its task.
    room: usize,
    /// The number of polls that wait until the machine has memory and CPU for another task.
    held_back: Arc<AtomicUsize>,
}

impl Lines {
    pub(crate) fn new(polls: usize, room: usize, held_back: Arc<AtomicUsize>) -> Self {
        Self {
            polls: Arc::new(AtomicUsize::new(polls)),
            room,
            held_back,
        }
    }

    fn waiting(&self, tasks: usize) -> usize {
        let polls = self.polls.load(Ordering::SeqCst);
        let with_room = polls.min(self.room.saturating_sub(tasks));
        with_room.saturating_sub(self.held_back.load(Ordering::SeqCst))
    }
}

/// Counts a task as running until this guard is dropped.
#[derive(Debug)]
pub(crate) struct InHand(Arc<AtomicUsize>);

impl InHand {
    fn new(count: &Arc<AtomicUsize>) -> Self {
        count.fetch_add(1, Ordering::SeqCst);
        Self(Arc::clone(count))
    }
}

impl Drop for InHand {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

impl WorkerStand {
    pub(crate) fn new(identity: &str, workflows: Lines, activities: Lines, nexus: Lines) -> Self {
        let shared = Shared {
            identity: identity.to_string(),
            workflows,
            activities,
            nexus,
            workflow_tasks: Arc::default(),
            nexus_tasks: Arc::default(),
            running: Mutex::default(),
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// Returns the identity under which the server knows the worker.
    pub fn identity(&self) -> &str {
        &self.shared.identity
    }

    /// Returns the number of polls that the server holds while the worker does nothing but its running tasks.
    /// A task counts as running before its line polls again.
    pub fn polls(&self) -> usize {
        let Shared {
            workflows,
            activities,
            nexus,
            ..
        } = &*self.shared;
        let running = self.lock_running().len();
        workflows.waiting(self.workflow_tasks())
            + activities.waiting(running)
            + nexus.waiting(self.nexus_tasks())
    }

    /// Returns the number of polls for workflow tasks, on both queues.
    pub(crate) fn workflow_polls(&self) -> usize {
        self.shared.workflows.polls.load(Ordering::SeqCst)
    }

    /// Returns the number of polls for activities.
    pub(crate) fn activity_polls(&self) -> usize {
        self.shared.activities.polls.load(Ordering::SeqCst)
    }

    /// Returns the number of polls for Nexus tasks.
    pub(crate) fn nexus_polls(&self) -> usize {
        self.shared.nexus.polls.load(Ordering::SeqCst)
    }

    /// Returns the counter of polls of a kind. Kinds that share their slots also share the counter.
    pub(crate) fn waiting(&self, kind: Kind) -> Arc<AtomicUsize> {
        let lines = match kind {
            Kind::Workflow | Kind::Sticky => &self.shared.workflows,
            Kind::Activity | Kind::LocalActivity => &self.shared.activities,
            Kind::Nexus => &self.shared.nexus,
        };
        Arc::clone(&lines.polls)
    }

    /// Returns the number of running workflow tasks.
    pub fn workflow_tasks(&self) -> usize {
        self.shared.workflow_tasks.load(Ordering::SeqCst)
    }

    /// Returns the number of running Nexus tasks.
    pub fn nexus_tasks(&self) -> usize {
        self.shared.nexus_tasks.load(Ordering::SeqCst)
    }

    /// Returns the running activities, without local activities, which are part of workflow tasks.
    pub fn activities(&self) -> Vec<ActivityInfo> {
        let running = self.lock_running();
        running
            .iter()
            .map(|context| context.info().clone())
            .collect()
    }

    /// Counts a workflow task as running until the returned guard is dropped.
    pub(crate) fn count_workflow_task(&self) -> InHand {
        InHand::new(&self.shared.workflow_tasks)
    }

    /// Counts a Nexus task as running until the returned guard is dropped.
    pub(crate) fn count_nexus_task(&self) -> InHand {
        InHand::new(&self.shared.nexus_tasks)
    }

    pub(crate) fn lock_running(&self) -> MutexGuard<'_, Vec<ActivityContext>> {
        self.shared.running.lock()
    }
}
