//! Owners of activities: the run of a workflow, or the execution of a standalone activity.
//!
//! The code of activities (attempts, retries, time-outs) is the same for both. The owner decides
//! what the end of an activity means: events and a workflow task, or the outcome that callers wait
//! for.

use crate::activity_execution::ActivityExecution;
use crate::execution::Execution;
use crate::id::{ExecutionKind, RunRef};
use crate::limits::NamespaceLimits;
use crate::reply::Fault;
use crate::tables::{Activity, DueKind, Run, WriteSet, keys};
use crate::time::Timestamp;
use std::sync::Arc;
use steadfast_proto::temporal::common::v1::{Payloads, Priority};
use steadfast_proto::temporal::enums::v1::RetryState;
use steadfast_proto::temporal::failure::v1::Failure;

/// How an activity ended.
#[derive(Debug)]
pub(crate) enum ActivityEnd {
    Completed {
        result: Option<Payloads>,
        identity: String,
    },
    Failed {
        failure: Option<Failure>,
        retry_state: RetryState,
        identity: String,
    },
    Canceled {
        details: Option<Payloads>,
        identity: String,
    },
    TimedOut {
        failure: Failure,
        retry_state: RetryState,
    },
}

/// An execution that has activities.
pub(crate) trait Owner<'tables> {
    fn set(&self) -> &WriteSet<'tables>;

    fn set_mut(&mut self) -> &mut WriteSet<'tables>;

    fn reference(&self) -> &RunRef;

    fn run_id(&self) -> &str;

    /// Returns the run of the workflow; `None` for a standalone activity.
    fn run(&self) -> Option<&Run>;

    /// Returns whether the execution is open and not quarantined.
    fn is_active(&self) -> bool;

    /// Returns whether the execution is a paused workflow, whose activities must wait.
    fn is_paused(&self) -> bool {
        false
    }

    /// Returns the priority of activities that have none of their own.
    fn priority(&self) -> Option<&Priority>;

    /// Counts a state transition besides that of the mutation itself.
    fn count_transition(&mut self);

    /// Records the end of an activity. Its due times and its queue entry are removed already.
    fn end_activity(&mut self, activity: &mut Activity, end: ActivityEnd) -> Result<(), Fault>;

    /// Returns the limits of the owner's namespace.
    fn limits(&self) -> Result<Arc<NamespaceLimits>, Fault> {
        self.set()
            .limits_by_number(self.reference().namespace)
            .cloned()
    }

    /// Adds an entry to the index of due times.
    fn add_due(&mut self, at: Timestamp, kind: DueKind) {
        let run = self.reference().clone();
        self.set_mut().add_due(at, run, kind);
    }

    /// Removes an entry from the index of due times; harmless when the entry does not exist.
    fn remove_due(&mut self, at: Timestamp, kind: &DueKind) {
        let key = keys::due_key(at, self.reference(), kind);
        self.set_mut().delete(key);
    }
}

/// An owner of any kind.
#[derive(Debug)]
pub(crate) enum AnyOwner<'set, 'tables> {
    Workflow(Execution<'set, 'tables>),
    Activity(ActivityExecution<'set, 'tables>),
}

impl<'set, 'tables> AnyOwner<'set, 'tables> {
    /// Loads an execution for a change; `None` when it does not exist, or has no activities.
    pub(crate) fn load(
        set: &'set mut WriteSet<'tables>,
        run: &RunRef,
    ) -> Result<Option<Self>, Fault> {
        Ok(match run.kind {
            ExecutionKind::Workflow => Execution::load(set, run)?.map(Self::Workflow),
            ExecutionKind::Activity => ActivityExecution::load(set, run)?.map(Self::Activity),
            ExecutionKind::Schedule | ExecutionKind::BatchJob | ExecutionKind::NexusOperation => {
                None
            }
        })
    }

    /// Writes the execution back.
    pub(crate) fn finish(self) -> Result<(), Fault> {
        match self {
            Self::Workflow(execution) => execution.finish(),
            Self::Activity(execution) => execution.finish(),
        }
    }

    fn inner(&self) -> &dyn Owner<'tables> {
        match self {
            Self::Workflow(execution) => execution,
            Self::Activity(execution) => execution,
        }
    }

    fn inner_mut(&mut self) -> &mut dyn Owner<'tables> {
        match self {
            Self::Workflow(execution) => execution,
            Self::Activity(execution) => execution,
        }
    }
}

impl<'tables> Owner<'tables> for AnyOwner<'_, 'tables> {
    fn set(&self) -> &WriteSet<'tables> {
        self.inner().set()
    }

    fn set_mut(&mut self) -> &mut WriteSet<'tables> {
        self.inner_mut().set_mut()
    }

    fn reference(&self) -> &RunRef {
        self.inner().reference()
    }

    fn run_id(&self) -> &str {
        self.inner().run_id()
    }

    fn run(&self) -> Option<&Run> {
        self.inner().run()
    }

    fn is_active(&self) -> bool {
        self.inner().is_active()
    }

    fn is_paused(&self) -> bool {
        self.inner().is_paused()
    }

    fn priority(&self) -> Option<&Priority> {
        self.inner().priority()
    }

    fn count_transition(&mut self) {
        self.inner_mut().count_transition();
    }

    fn end_activity(&mut self, activity: &mut Activity, end: ActivityEnd) -> Result<(), Fault> {
        self.inner_mut().end_activity(activity, end)
    }
}
