//! Copies one run of a workflow, reads it back, and compares it with its original.

pub(crate) mod compare;
pub(crate) mod history;
mod obstacles;

use crate::executions::{Findings, Named, Visited};
use crate::hidden::{Access, Hidden};
use crate::pass::{MOVED_ON, Mode, Pass};
use crate::queue;
use crate::server::{Error, Server, found};
use history::{Reader, Upload};
use prost::Message;
use steadfast_engine::event::Attributes;
use steadfast_engine::import::REQUEST_IDS_MAX;
use steadfast_engine::time::Span;
use steadfast_proto::internal::admin::v1::{ImportOutcome, ImportProof, ImportWorkflow};
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use steadfast_proto::temporal::enums::v1::{PendingWorkflowTaskState, TaskQueueType};
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1::{
    DescribeWorkflowExecutionRequest, DescribeWorkflowExecutionResponse,
};
use xxhash_rust::xxh3::xxh3_64;

/// A larger description is sent without its memo, which the events have too.
const DESCRIPTION_BYTES_MAX: usize = 1024 * 1024;

/// No client repeats a signal this long after the end of its run.
const REPEATS_END: Span = Span::seconds(3_600);

/// The description of a run, in an order that does not depend on the server.
#[derive(Debug, Clone)]
pub(crate) struct Described {
    pub(crate) info: WorkflowExecutionInfo,
    /// Everything but `info`.
    pub(crate) rest: DescribeWorkflowExecutionResponse,
    fingerprint: u64,
}

impl Described {
    pub(crate) async fn read(server: &Server, run: &Named) -> Result<Option<Self>, Error> {
        let request = DescribeWorkflowExecutionRequest {
            namespace: server.namespace(),
            execution: Some(run.execution()),
        };
        let Some(mut rest) = found(
            server
                .call::<_, DescribeWorkflowExecutionResponse>(request)
                .await,
        )?
        else {
            return Ok(None);
        };
        rest.pending_activities
            .sort_by(|a, b| a.activity_id.cmp(&b.activity_id));
        rest.pending_children
            .sort_by_key(|child| child.initiated_id);
        rest.pending_nexus_operations
            .sort_by_key(|operation| operation.scheduled_event_id);
        rest.callbacks.sort_by_cached_key(|it| {
            (
                it.callback.as_ref().map(Message::encode_to_vec),
                it.encode_to_vec(),
            )
        });
        let fingerprint = xxh3_64(&rest.encode_to_vec());
        let info = rest.workflow_execution_info.take().unwrap_or_default();
        Ok(Some(Self {
            info,
            rest,
            fingerprint,
        }))
    }

    pub(crate) fn is_open(&self) -> bool {
        !steadfast_engine::read::describe::is_closed(self.info.status)
    }

    fn has_started_task(&self) -> bool {
        let task = self.rest.pending_workflow_task.as_ref();
        self.is_open() && task.is_some_and(|task| task.state() == PendingWorkflowTaskState::Started)
    }

    fn encode(&self) -> bytes::Bytes {
        let mut whole = self.rest.clone();
        let info = whole.workflow_execution_info.insert(self.info.clone());
        if info.encoded_len() + self.rest.encoded_len() > DESCRIPTION_BYTES_MAX {
            info.memo = None;
        }
        whole.encode_to_vec().into()
    }
}

/// `proof` is that of the copy which the target has.
pub(crate) async fn visit(
    pass: &Pass<'_>,
    run: &Named,
    proof: Option<ImportProof>,
    findings: &mut Findings,
) -> Result<Visited, Error> {
    let Some(original) = Described::read(pass.source, run).await? else {
        return Ok(Visited::Gone);
    };
    if original.is_open() {
        pass.report().found.add_history(
            original.info.history_length,
            original.info.history_size_bytes,
        );
        findings.linked.extend(
            original
                .rest
                .pending_children
                .iter()
                .filter(|it| !it.run_id.is_empty())
                .map(|child| {
                    Named::workflow(WorkflowExecution {
                        workflow_id: child.workflow_id.clone(),
                        run_id: child.run_id.clone(),
                    })
                }),
        );
        let queues = original
            .rest
            .pending_activities
            .iter()
            .filter_map(|it| it.activity_options.as_ref()?.task_queue.as_ref());
        for queue in queues {
            queue::copy_one(pass, &queue.name, TaskQueueType::Activity).await?;
        }
    }
    queue::copy_both(pass, &original.info.task_queue).await?;
    obstacles::check(pass, &original).await?;
    let same = proof.filter(|proof| proof.fingerprint == original.fingerprint);
    let visited = match (pass.mode, same) {
        (Mode::Check, _) => Ok(Visited::Checked),
        (Mode::Copy, Some(_)) => Ok(Visited::Unchanged),
        (Mode::Copy, None) => copy(pass, run, &original, findings).await,
        (Mode::Compare, Some(proof)) => {
            match Reader::new(pass.source, run, &original.info).digest().await {
                Ok(digest) if digest != proof.history => Err(Error::Refused(
                    "its history differs from the copy; abort the import, and begin again"
                        .to_owned(),
                )),
                read => read.map(|_| Visited::Unchanged),
            }
        }
        (Mode::Compare, None) if proof.is_none() => Err(Error::Refused(
            "it has no copy: the source has moved on, or no import has copied it; import again"
                .to_owned(),
        )),
        (Mode::Compare, None) => copy_own_progress(pass, run, &original, findings).await,
    };
    // The source can delete a run between two calls. The next pass notices that.
    Ok(found(visited)?.unwrap_or(Visited::Busy))
}

/// Timers and time-outs fire in the source without any worker. Only such a change is copied at a release.
async fn copy_own_progress(
    pass: &Pass<'_>,
    run: &Named,
    original: &Described,
    findings: &mut Findings,
) -> Result<Visited, Error> {
    let moved_on = || Error::Refused(MOVED_ON.to_owned());
    let earlier = Described::read(pass.target, run)
        .await?
        .ok_or_else(moved_on)?;
    let outside = |hidden: Option<Hidden>| {
        hidden
            .iter()
            .flat_map(|it| &it.buffered)
            .filter(|it| compare::is_from_outside(it))
            .count()
    };
    let known = outside(
        Access::Steadfast
            .read(pass.target, &run.execution())
            .await?,
    );
    let mut events = Reader::new(pass.source, run, &original.info);
    let mut new = 0;
    while let Some(event) = events.next().await? {
        new += usize::from(
            event.event_id > earlier.info.history_length && compare::is_from_outside(&event),
        );
    }
    if original.has_started_task() {
        new += outside(pass.access.read(pass.source, &run.execution()).await?);
    }
    if new != known || compare::has_new_work(original, &earlier) {
        return Err(moved_on());
    }
    copy(pass, run, original, findings).await
}

/// Returns whether the source finds a closed run only by its run id. In Temporal, a newer run never
/// expires first, so the order of the copies says enough.
async fn is_replaced(pass: &Pass<'_>, run: &Named) -> Result<bool, Error> {
    if pass.access != Access::Steadfast {
        return Ok(false);
    }
    let current = Described::read(pass.source, &run.current()).await?;
    Ok(current.is_none_or(|current| current.info.execution != Some(run.execution())))
}

async fn copy(
    pass: &Pass<'_>,
    run: &Named,
    original: &Described,
    findings: &mut Findings,
) -> Result<Visited, Error> {
    if original.has_started_task() && pass.access == Access::Public {
        // Events can wait behind this task, and no public call shows them.
        return Ok(Visited::Busy);
    }
    let mut events = Reader::new(pass.source, run, &original.info);
    let mut upload = Upload::new(pass.target, run, original.fingerprint, false);
    upload.is_replaced = !original.is_open() && is_replaced(pass, run).await?;
    let closed_at = compare::time(original.info.close_time);
    let may_get_repeats = closed_at.is_none_or(|at| at.after(REPEATS_END) > (pass.options.now)());
    let mut needs_hidden = original.has_started_task();
    while let Some(event) = events.next().await? {
        needs_hidden |= may_get_repeats && lacks_request_id(&event);
        if let Some(Attributes::ActivityTaskScheduledEventAttributes(scheduled)) = &event.attributes
        {
            let name = scheduled
                .task_queue
                .as_ref()
                .map_or("", |queue| &queue.name);
            queue::copy_one(pass, name, TaskQueueType::Activity).await?;
        }
        findings
            .linked
            .extend(next_run_id(&event).map(|run_id| Named {
                run_id: run_id.to_owned(),
                closed_at: None,
                ..run.clone()
            }));
        upload.add(&event).await?;
    }
    let mut step = ImportWorkflow {
        described: original.encode(),
        task_identity: events.task_identity(),
        ..Default::default()
    };
    if needs_hidden
        && let Some(mut hidden) = pass.access.read(pass.source, &run.execution()).await?
    {
        // A history only grows, so any part of it fits the description. The buffer does not.
        let again = Described::read(pass.source, run).await?;
        if again.is_none_or(|again| again.fingerprint != original.fingerprint)
            || hidden.next_event_id != original.info.history_length + 1
        {
            return Ok(Visited::Busy);
        }
        hidden.request_ids.truncate(REQUEST_IDS_MAX);
        step.request_ids = hidden.request_ids;
        hidden.buffered.retain(|_| original.is_open());
        step.buffered = History {
            events: hidden.buffered,
        }
        .encode_to_vec()
        .into();
    }
    if upload.finish(step).await? == ImportOutcome::Outdated {
        return Ok(Visited::Busy);
    }
    read_back(pass, run, original, events.digest().await?).await
}

/// `history` is the hash of the original's events.
async fn read_back(
    pass: &Pass<'_>,
    run: &Named,
    original: &Described,
    history: u64,
) -> Result<Visited, Error> {
    let Some(copy) = Described::read(pass.target, run).await? else {
        // A later run of its id has replaced it, so it has closed.
        return Ok(Visited::Busy);
    };
    let differs = match Reader::new(pass.target, run, &copy.info).digest().await? == history {
        true => compare::difference(original, &copy),
        false => Some("history"),
    };
    match differs {
        Some(part) => Err(Error::Refused(format!("its copy has another {part}"))),
        None => Ok(Visited::Copied(ImportProof {
            fingerprint: original.fingerprint,
            history,
            is_final: compare::is_final(original),
        })),
    }
}

/// Before 1.32, Temporal keeps the request id of a signal only in the run's state.
fn lacks_request_id(event: &HistoryEvent) -> bool {
    matches!(&event.attributes, Some(Attributes::WorkflowExecutionSignaledEventAttributes(it)) if it.request_id.is_empty())
}

fn next_run_id(event: &HistoryEvent) -> Option<&str> {
    let id = match event.attributes.as_ref()? {
        Attributes::WorkflowExecutionContinuedAsNewEventAttributes(it) => &it.new_execution_run_id,
        Attributes::WorkflowExecutionCompletedEventAttributes(it) => &it.new_execution_run_id,
        Attributes::WorkflowExecutionFailedEventAttributes(it) => &it.new_execution_run_id,
        Attributes::WorkflowExecutionTimedOutEventAttributes(it) => &it.new_execution_run_id,
        _ => return None,
    };
    Some(id.as_str()).filter(|id| !id.is_empty())
}
