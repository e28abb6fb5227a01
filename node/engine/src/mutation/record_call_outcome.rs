//! Records the outcome of one attempt of an outgoing call. The first outcome of an attempt counts.

use super::handler::{Handler, Source};
use super::target;
use crate::id::{ExecutionKind, QueueKey, RunRef};
use crate::outgoing::{self, CallKind, CallOutcome, ReadyCall};
use crate::read;
use crate::reply::{Fault, Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};

pub(super) struct RecordCallOutcome<'a> {
    pub(super) ready: &'a ReadyCall,
    pub(super) attempt: &'a i32,
    pub(super) outcome: &'a CallOutcome,
}

impl Handler for RecordCallOutcome<'_> {
    const SOURCE: Source = Source::Duty;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Nexus, "An outgoing call")?;
        let (call, attempt) = (&self.ready.call, *self.attempt);
        let current = outgoing::load(&*set, call, set.now)?;
        if current.is_none_or(|current| current.attempt != attempt) {
            return Err(Refusal::NotFound("the attempt of the call has ended".to_owned()).into());
        }
        set.delete(self.ready.key());
        outgoing::record(set, call, attempt, self.outcome)?;
        Ok(Reply::Done)
    }

    fn run(&self, _: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        Ok(Some(self.ready.call.run.clone()))
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let call = &self.ready.call;
        let is_retried = matches!(
            self.outcome,
            CallOutcome::Error {
                retryable: true,
                ..
            }
        );
        if is_retried || call.kind == CallKind::Callback || call.run.kind != ExecutionKind::Workflow
        {
            return Ok(Vec::new());
        }
        Ok(target::next_queue(read::run(tables, &call.run)?))
    }
}
