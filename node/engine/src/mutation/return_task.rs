//! Returns a claimed task whose poller left before it received the task.

use super::handler::{Handler, Source};
use super::target;
use super::workflow_task_of::{load, task_not_found};
use crate::execution::activity;
use crate::id::{QueueKey, RunRef, TaskKind};
use crate::mutation::{ActivityTarget, TaskToken};
use crate::read;
use crate::reply::{Fault, Reply, Stop};
use crate::tables::{Tables, WriteSet};

pub(super) struct ReturnTask<'a>(pub(super) &'a TaskToken);

impl Handler for ReturnTask<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(token) = *self;
        match token.kind {
            TaskKind::Nexus => Err(task_not_found().into()),
            TaskKind::Activity => {
                let found = activity::find(set, &ActivityTarget::Token(token.clone()))?;
                let mut owner = found.owner;
                activity::put_back(&mut owner, found.activity)?;
                owner.finish()?;
                Ok(Reply::Done)
            }
            TaskKind::Workflow => {
                let mut execution = load(set, token, "")?;
                execution.check_open()?;
                if !execution.return_workflow_task(token.claim) {
                    return Err(task_not_found().into());
                }
                execution.leave_closed_queue()?;
                execution.finish()?;
                Ok(Reply::Done)
            }
        }
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(Some(self.0.run.clone()))
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let Self(token) = *self;
        match token.kind {
            TaskKind::Nexus => Ok(Vec::new()),
            TaskKind::Activity => {
                target::activity_queue(tables, &token.run, token.scheduled_event_id)
            }
            TaskKind::Workflow => {
                let run = read::run(tables, &token.run)?;
                let task = run.as_ref().and_then(|run| run.workflow_task.as_ref());
                let queue = task.map(|task| {
                    QueueKey::new(token.run.namespace, TaskKind::Workflow, &task.queue)
                });
                Ok(queue.into_iter().collect())
            }
        }
    }
}
