//! Records the calls of clients and workers and their answers, for the checkers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The reason of an unknown outcome: the network lost the answer to a completed call.
pub const ANSWER_LOST: &str = "it was done and the answer is lost";
/// The reason of an unknown outcome: the call has no answer yet, or its caller died during the call.
pub const UNDER_WAY: &str = "it is under way, or its caller died in it";

/// One call of a client or worker.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Operation {
    /// Virtual time of the call.
    pub invoked: Duration,
    /// Virtual time of the answer, or of the moment when the caller gave up. Equals `invoked` while the
    /// call is under way.
    pub returned: Duration,
    pub asked: CallRequest,
    pub outcome: Outcome,
}

/// The request of a call. An empty run id stands for the current run.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum CallRequest {
    /// StartWorkflowExecution, or SignalWithStartWorkflowExecution with its signal.
    Start {
        workflow_id: String,
        /// Stays the same when the client retries.
        request_id: String,
        /// The signal's name, unique in a simulation.
        signal: Option<String>,
    },
    /// SignalWorkflowExecution.
    Signal {
        workflow_id: String,
        /// The signal's name, unique in a simulation. Also its request id.
        signal: String,
    },
    /// RequestCancelWorkflowExecution.
    Cancel { workflow_id: String },
    /// TerminateWorkflowExecution.
    Terminate { workflow_id: String, run_id: String },
    /// ResetWorkflowExecution to its first workflow task.
    Reset {
        workflow_id: String,
        run_id: String,
        /// Stays the same when the client retries.
        request_id: String,
    },
    /// UpdateWorkflowExecution, waiting for its completion.
    Update {
        workflow_id: String,
        /// The update's id, unique in a simulation.
        update_id: String,
    },
    /// QueryWorkflow: asks which signals the workflow has received.
    Query { workflow_id: String },
    /// DescribeWorkflowExecution.
    Describe { workflow_id: String },
    /// Waits for the workflow's result with a client of the SDK.
    Result { workflow_id: String },
    /// GetWorkflowExecutionHistory, one page.
    History { workflow_id: String, run_id: String },
    /// ListWorkflowExecutions, all pages.
    List,
    /// CreateSchedule. The schedule also starts one workflow at once, for the time 0.
    CreateSchedule {
        schedule_id: String,
        /// The schedule acts each time that the seconds since 1970 are a multiple of this.
        interval_seconds: i64,
        /// Whether its workflows may overlap: ALLOW_ALL or SKIP.
        allows_overlap: bool,
        /// The number of its actions.
        actions: usize,
    },
    /// PatchSchedule. Each patch also starts one workflow at once. The start of this workflow shows the
    /// cluster time of the patch.
    PatchSchedule {
        schedule_id: String,
        /// The time for which the workflow starts, in seconds since 1970. Different for each patch.
        triggered_time: i64,
        /// Whether the patch pauses or unpauses the schedule.
        pauses: Option<bool>,
    },
    /// DescribeSchedule.
    DescribeSchedule { schedule_id: String },
    /// SetWorkerDeploymentCurrentVersion, or SetWorkerDeploymentRampingVersion with a percentage.
    SetVersion {
        build_id: String,
        ramp_percentage: Option<u8>,
    },
    /// StartBatchOperation: signals or terminates workflows. The job id is also the signal's name and
    /// the reason.
    StartBatch {
        job_id: String,
        /// The runs that the job must operate on.
        targets: Vec<String>,
    },
    /// DescribeBatchOperation.
    DescribeBatch { job_id: String },
    /// RespondActivityTaskCompleted.
    CompleteActivity {
        run_id: String,
        /// Unique in a run.
        activity_id: String,
        attempt: i32,
    },
    /// RespondActivityTaskFailed.
    FailActivity {
        run_id: String,
        activity_id: String,
        attempt: i32,
    },
    /// RecordActivityTaskHeartbeat.
    HeartbeatActivity {
        run_id: String,
        activity_id: String,
        attempt: i32,
    },
    /// RespondWorkflowTaskCompleted.
    CompleteWorkflowTask {
        run_id: String,
        started_event_id: i64,
        /// Hash of the task's token.
        token: u64,
        /// Whether the completion adds events that stay in the history.
        decides: bool,
    },
}

impl CallRequest {
    /// Returns whether a client sent the request, not a worker.
    #[must_use]
    pub fn is_of_client(&self) -> bool {
        match self {
            CallRequest::Start { .. }
            | CallRequest::Signal { .. }
            | CallRequest::Cancel { .. }
            | CallRequest::Terminate { .. }
            | CallRequest::Reset { .. }
            | CallRequest::Update { .. }
            | CallRequest::Query { .. }
            | CallRequest::Describe { .. }
            | CallRequest::Result { .. }
            | CallRequest::History { .. }
            | CallRequest::List
            | CallRequest::CreateSchedule { .. }
            | CallRequest::PatchSchedule { .. }
            | CallRequest::DescribeSchedule { .. }
            | CallRequest::SetVersion { .. }
            | CallRequest::StartBatch { .. }
            | CallRequest::DescribeBatch { .. } => true,
            CallRequest::CompleteActivity { .. }
            | CallRequest::FailActivity { .. }
            | CallRequest::HeartbeatActivity { .. }
            | CallRequest::CompleteWorkflowTask { .. } => false,
        }
    }

    /// Returns the signal's name if the request is a plain signal (not signal-with-start).
    #[must_use]
    pub fn signal(&self) -> Option<&str> {
        let CallRequest::Signal { signal, .. } = self else {
            return None;
        };
        Some(signal)
    }
}

/// The result of a call.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Outcome {
    /// The cluster carried out the request.
    Acknowledged(Answer),
    /// The cluster did not carry out the request. Holds the status code and the message.
    Refused(String),
    /// The cluster may have carried out the request, or may still do so. Holds the reason.
    Unknown(String),
}

/// The content of a successful answer.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum Answer {
    /// An empty answer.
    Done,
    /// The id of the run that was started, reset, or found.
    Run(String),
    /// The progress of an update.
    Updated {
        /// The run that received the update.
        run_id: String,
        accepted: bool,
        /// Whether the update has an outcome.
        completed: bool,
    },
    /// The signals that a workflow has received.
    Signals {
        /// The run that answered the query.
        run_id: String,
        signals: BTreeSet<String>,
    },
    /// The status of a run (`WorkflowExecutionStatus`).
    Status { run_id: String, status: i32 },
    /// Status by run id.
    Rows(BTreeMap<String, i32>),
    /// The beginning of a run's history.
    Events {
        run_id: String,
        /// How many events were read.
        events: usize,
        /// Hash of their bytes.
        history: u64,
    },
    /// How many actions a schedule has left.
    ActionsLeft(i64),
    /// The progress of a batch job.
    Batch {
        /// `BatchOperationState`
        state: i32,
        total: i64,
        completed: i64,
        failed: i64,
    },
}

impl Answer {
    /// Parses the answer of a query: the run id and its signals, separated by `|`.
    #[must_use]
    pub fn seen(answer: &str) -> Answer {
        let mut words = answer.split('|').map(str::to_owned);
        Answer::Signals {
            run_id: words.next().unwrap_or_default(),
            signals: words.filter(|word| !word.is_empty()).collect(),
        }
    }
}

/// A task that a worker received.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct Delivery {
    /// Virtual time at which the worker asked for a task.
    pub polled: Duration,
    /// Virtual time at which the worker received the task.
    pub at: Duration,
    pub run_id: String,
    pub task: DeliveredTask,
    /// Counts from 1.
    pub attempt: i32,
}

/// A task as its worker sees it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub enum DeliveredTask {
    Activity {
        activity_id: String,
    },
    /// A workflow task with the history before its own two events.
    Workflow {
        /// Hash of the task's token, which differs each time the task is handed out. (Event ids do not
        /// identify a task: the ids of a speculative task that left no events are used again.)
        token: u64,
        /// How many events the history had.
        events: usize,
        /// Hash of these events' bytes.
        history: u64,
    },
}

/// A task that a worker of a deployment version received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VersionedDelivery {
    pub run_id: String,
    pub build_id: String,
    /// The event that started a workflow task; `None` for an activity.
    pub started_event_id: Option<i64>,
}

/// An attempt of an activity that a worker of the limited queue received.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LimitedAttempt {
    pub run_id: String,
    pub activity_id: String,
    pub attempt: i32,
    /// The fairness key of its workflow.
    pub key: String,
    /// Virtual time at which the worker received the attempt.
    pub arrived: Duration,
    /// Cluster time of its start, since 1970.
    pub started: Duration,
    /// The shortest of its time-outs.
    pub timeout: Duration,
}

/// A timer as its worker sees it.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
pub struct SeenTimer {
    /// Virtual time at which a worker first requested the timer.
    pub asked: Duration,
    /// The requested duration.
    pub takes: Duration,
    /// Virtual time at which a worker first saw that the timer had fired.
    pub fired: Option<Duration>,
}

/// An answer with which a handler ends a Nexus operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NexusAnswer {
    pub operation_id: String,
    pub succeeds: bool,
    /// The result, or the message of the failure. No other answer has the same.
    pub text: String,
    pub is_acknowledged: bool,
}

/// Everything that clients and workers recorded.
#[derive(Debug, Clone, Default)]
pub struct Journal {
    /// In the order of the calls.
    pub operations: Vec<Operation>,
    /// In the order of their arrival.
    pub deliveries: Vec<Delivery>,
    /// In the order in which the handlers decided them.
    pub nexus_answers: Vec<NexusAnswer>,
    /// The deliveries to versioned workers once more, with their versions.
    pub versioned: Vec<VersionedDelivery>,
    /// The attempts under a limit once more, with their times.
    pub limited: Vec<LimitedAttempt>,
    /// Ordered by run id and timer id.
    pub timers: BTreeMap<(String, String), SeenTimer>,
}

impl Journal {
    /// Records a call before it is sent and returns its position. The outcome starts as unknown, so that
    /// it is right even if the caller dies during the call.
    pub fn begin_call(&mut self, invoked: Duration, asked: CallRequest) -> usize {
        self.operations.push(Operation {
            invoked,
            returned: invoked,
            asked,
            outcome: Outcome::Unknown(UNDER_WAY.into()),
        });
        self.operations.len() - 1
    }
}

/// Returns the FNV-1a hash, to compare long values.
#[must_use]
pub fn hash(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

impl<E: Into<Outcome>> From<Result<Answer, E>> for Outcome {
    fn from(answer: Result<Answer, E>) -> Outcome {
        match answer {
            Ok(answer) => Outcome::Acknowledged(answer),
            Err(failed) => failed.into(),
        }
    }
}
