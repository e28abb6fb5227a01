//! The functions that workflow code calls: activities, timers, child workflows, conditions.
//!
//! Workflow code is ordinary `async` Rust. A worker may run it again, from the recorded history, at any
//! time. So it must do the same each time, and must not read clocks, files, networks or random numbers
//! itself: use [`now`], [`random`], [`uuid4`] and activities. It has no tokio runtime: use [`sleep`] and
//! [`spawn`].
//!
//! A call does nothing until it is awaited. Dropping a future cancels its operations, such as those of
//! the loser of a [`select!`](crate::workflow::select).

pub mod activity;
pub mod child;
pub mod definition;
mod info;
pub mod interceptor;
pub mod nexus;
pub mod scope;
mod versioning;
mod waiting;

pub use crate::executor::{CancellationType, ChildCancellationType, NexusCancellationType};
pub use crate::select;
pub use activity::{ActivityOptions, LocalActivityOptions, activity, local_activity};
pub use child::{ChildHandle, ChildOptions, child, external};
pub use definition::{Handlers, Shared, WorkflowImpl};
pub use futures::future::{join_all, try_join_all};
pub use futures::{join, try_join};
pub use info::Info;
pub use interceptor::WorkflowInterceptor;
pub use nexus::{NexusOperationHandle, nexus_operation};
pub use scope::{
    CancelHandle, canceled, cancellable, is_canceled, shielded, spawn, timeout, within,
};
pub use versioning::{NextVersion, continue_as_new_onto, target_version_changed};

use crate::converter::{Arguments, Value, is_null, non_empty_payloads};
use crate::definition::Workflow;
use crate::duration::to_wire;
use crate::executor::context::Context;
use crate::executor::operation::Kind;
use crate::executor::patch;
use crate::failure::{Failure, FailureKind, Result};
use crate::search_attributes::SearchAttributes;
use rand::{Rng, RngCore};
use std::collections::BTreeMap;
use std::future::Future;
use std::panic::Location;
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::command::v1::{
    ContinueAsNewWorkflowExecutionCommandAttributes, ModifyWorkflowPropertiesCommandAttributes,
    StartTimerCommandAttributes, UpsertWorkflowSearchAttributesCommandAttributes,
};
use steadfast_proto::temporal::common::v1::{
    self as wire, Memo, Payload, RetryPolicy, WorkflowType,
};
use steadfast_proto::temporal::enums::v1::ContinueAsNewVersioningBehavior;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use waiting::{OperationFuture, WaitCondition};

/// Decodes a result. `()` needs no payload.
pub(crate) fn decode<O: Value>(payloads: Vec<Payload>) -> Result<O> {
    let context = Context::current();
    Ok(O::from_payloads(&context.converter, payloads)?)
}

fn start_timer(
    after: Duration,
    summary: Option<String>,
    place: &'static Location<'static>,
) -> OperationFuture {
    let context = Context::current();
    let timer_id = {
        let mut state = context.state.borrow_mut();
        state.counters.timer += 1;
        state.counters.timer.to_string()
    };
    let kind = Kind::Timer {
        timer_id: timer_id.clone(),
    };
    let begun = context.begin_at(kind, place);
    if let Ok(id) = begun {
        let attributes = StartTimerCommandAttributes {
            timer_id,
            start_to_fire_timeout: Some(to_wire(after)),
        };
        let summary = summary.and_then(|text| context.converter.to_payload(&text).ok());
        let attributes = Attributes::StartTimerCommandAttributes(attributes);
        context.issue_with(Some(id), attributes, summary);
    }
    OperationFuture::new(context, begun)
}

/// Waits for a time that may be years. The timer starts when the future is first polled, not when it is
/// made. Dropping the future cancels the timer.
///
/// # Errors
/// When the scope is cancelled first.
#[track_caller]
#[doc(alias = "timer")]
pub fn sleep(duration: Duration) -> impl Future<Output = Result<()>> {
    let place = Location::caller();
    async move { start_timer(duration, None, place).await.map(drop) }
}

/// Like [`sleep`], with a one-line summary of the timer for the history.
///
/// # Errors
/// As [`sleep`].
#[track_caller]
pub fn sleep_with_summary(
    duration: Duration,
    summary: impl Into<String>,
) -> impl Future<Output = Result<()>> {
    let (summary, place) = (summary.into(), Location::caller());
    async move { start_timer(duration, Some(summary), place).await.map(drop) }
}

/// Waits until a condition is met. The condition is checked after each event of the workflow. It must
/// change nothing.
///
/// # Errors
/// When the scope is cancelled first.
#[track_caller]
pub fn wait_condition(is_met: impl FnMut() -> bool + 'static) -> impl Future<Output = Result<()>> {
    WaitCondition::new(Box::new(is_met), Location::caller())
}

/// Returns the time of the current workflow task. A replay gets the same.
pub fn now() -> SystemTime {
    Context::current().state.borrow().now
}

/// Returns the workflow's ids, type, task queue, time-outs and more.
pub fn info() -> Info {
    Context::current().state.borrow().info.clone()
}

/// Returns whether the recorded history is being replayed. Logs of `tracing` are left out then.
pub fn is_replaying() -> bool {
    Context::current().state.borrow().replaying
}

/// Returns a random number. A replay gets the same.
pub fn random<T>() -> T
where
    rand::distr::StandardUniform: rand::distr::Distribution<T>,
{
    Context::current().state.borrow_mut().random.random()
}

/// Returns a random number of a range. A replay gets the same.
pub fn random_range<T, R>(range: R) -> T
where
    T: rand::distr::uniform::SampleUniform,
    R: rand::distr::uniform::SampleRange<T>,
{
    let context = Context::current();
    context.state.borrow_mut().random.random_range(range)
}

/// Returns a random UUID. A replay gets the same.
pub fn uuid4() -> uuid::Uuid {
    let mut bytes = [0; 16];
    Context::current()
        .state
        .borrow_mut()
        .random
        .fill_bytes(&mut bytes);
    uuid::Builder::from_random_bytes(bytes).into_uuid()
}

/// Returns whether this run uses a change of the code: true for runs that reach this line for the first
/// time, false for runs that passed it before the change was deployed. The id names the change.
#[doc(alias = "get_version")]
pub fn patched(id: &str) -> bool {
    record_patch(id, false)
}

/// Marks a change as old: every open run uses it. Call this instead of [`patched`] until no run is left that
/// called [`patched`].
pub fn deprecate_patch(id: &str) {
    record_patch(id, true);
}

fn record_patch(id: &str, deprecated: bool) -> bool {
    let context = Context::current();
    let answer = {
        let mut state = context.state.borrow_mut();
        if let Some(answer) = state.patches.get(id) {
            return *answer;
        }
        let answer = deprecated || !state.replaying || state.patches_in_history.contains(id);
        state.patches.insert(id.to_string(), answer);
        answer
    };
    if answer {
        let marker = patch::marker(id, deprecated);
        context.issue(None, Attributes::RecordMarkerCommandAttributes(marker));
        let listed = {
            let state = context.state.borrow();
            let given = state.patches.iter().filter(|(_, answer)| **answer);
            patch::listed(given.map(|(id, _)| id))
        };
        if let Some(listed) = listed {
            let fields = [(patch::SEARCH_ATTRIBUTE.to_string(), listed)].into();
            upsert(&context, fields);
        }
    }
    answer
}

fn upsert(context: &Context, indexed_fields: BTreeMap<String, Payload>) {
    let search_attributes = Some(wire::SearchAttributes { indexed_fields });
    let attributes = UpsertWorkflowSearchAttributesCommandAttributes { search_attributes };
    let attributes = Attributes::UpsertWorkflowSearchAttributesCommandAttributes(attributes);
    context.issue(None, attributes);
}

/// Changes search attributes of the workflow; [`SearchAttributes::unset`] removes one.
pub fn upsert_search_attributes(changed: SearchAttributes) {
    let Some(wire::SearchAttributes { indexed_fields }) = changed.to_wire() else {
        return;
    };
    let context = Context::current();
    {
        let mut state = context.state.borrow_mut();
        let fields = &mut state.search_attributes.indexed_fields;
        for (name, payload) in &indexed_fields {
            match is_null(payload) {
                true => fields.remove(name),
                false => fields.insert(name.clone(), payload.clone()),
            };
        }
    }
    upsert(&context, indexed_fields);
}

/// Returns the workflow's search attributes, with all changes.
pub fn search_attributes() -> SearchAttributes {
    let found = Context::current().state.borrow().search_attributes.clone();
    SearchAttributes::from_wire(Some(found))
}

/// Sets a value of the workflow's memo, which lists show; `None` removes it.
///
/// # Errors
/// When the value cannot be converted.
pub fn upsert_memo<T: Value>(key: &str, value: &T) -> Result<()> {
    let context = Context::current();
    let payload = context.converter.to_payload(value)?;
    let mut state = context.state.borrow_mut();
    match is_null(&payload) {
        true => state.memo.remove(key),
        false => state.memo.insert(key.to_string(), payload.clone()),
    };
    drop(state);
    let fields = [(key.to_string(), payload)].into();
    let upserted_memo = Some(Memo { fields });
    let attributes = ModifyWorkflowPropertiesCommandAttributes { upserted_memo };
    let attributes = Attributes::ModifyWorkflowPropertiesCommandAttributes(attributes);
    context.issue(None, attributes);
    Ok(())
}

/// Returns a value of the workflow's memo; `None` when there is none of this key.
///
/// # Errors
/// When it is of another type.
pub fn memo<T: Value>(key: &str) -> Result<Option<T>> {
    let context = Context::current();
    let payload = context.state.borrow().memo.get(key).cloned();
    let value = payload.map(|payload| context.converter.from_payload(&payload));
    Ok(value.transpose()?)
}

/// Returns the result of the last completed run of a cron schedule; `None` before there is one.
///
/// # Errors
/// When it is of another type.
pub fn last_completion_result<T: Value>() -> Result<Option<T>> {
    let context = Context::current();
    let payload = {
        let state = context.state.borrow();
        state.info.last_completion_result.first().cloned()
    };
    let value = payload.map(|payload| context.converter.from_payload(&payload));
    Ok(value.transpose()?)
}

/// Returns the reason of the request to cancel the workflow; `None` when there was no such request.
pub fn cancel_reason() -> Option<String> {
    Context::current().state.borrow().cancel_reason.clone()
}

/// Returns whether all handlers of signals and updates have ended. A workflow should end only then:
/// `wait_condition(all_handlers_finished).await?`.
pub fn all_handlers_finished() -> bool {
    Context::current().state.borrow().handlers == 0
}

/// The start of the next run, inside of the failure that [`continue_as_new`] returns.
#[derive(Debug, Clone, PartialEq)]
pub struct ContinueAsNew {
    pub(crate) attributes: ContinueAsNewWorkflowExecutionCommandAttributes,
}

/// Options of the next run. By default they are those of this run.
#[derive(Debug, Clone, Default)]
pub struct ContinueAsNewOptions {
    /// The next run's workflow type.
    pub workflow_type: Option<String>,
    /// The task queue of its workers.
    pub task_queue: Option<String>,
    /// Limits the run.
    pub run_timeout: Option<Duration>,
    /// Limits how long a worker may take for one workflow task.
    pub task_timeout: Option<Duration>,
    /// The retries of the run, such as `RetryPolicy::attempts(3).into()`.
    pub retry_policy: Option<RetryPolicy>,
}

/// Ends this run and starts a new one of the same workflow with this input and an empty history:
/// `return continue_as_new(next)`. It works in `#[run]` only; an update that returns it has failed.
///
/// The compiler does not know which input the next run takes. [`continue_as_new_of`] does.
///
/// # Errors
/// Always: the failure is the way out of the workflow's code.
pub fn continue_as_new<O, I: Arguments>(input: I) -> Result<O> {
    continue_as_new_with(input, ContinueAsNewOptions::default())
}

/// Ends this run and starts a new one of this workflow, whose types are checked:
/// `return continue_as_new_of(Order::RUN, next)`.
///
/// # Errors
/// Always, as [`continue_as_new`].
pub fn continue_as_new_of<W, I: Arguments, O>(workflow: Workflow<W, I, O>, input: I) -> Result<O> {
    let options = ContinueAsNewOptions {
        workflow_type: Some(workflow.name().to_string()),
        ..ContinueAsNewOptions::default()
    };
    continue_as_new_with(input, options)
}

/// As [`continue_as_new`], with other options than this run has.
///
/// # Errors
/// Always, as [`continue_as_new`].
pub fn continue_as_new_with<O, I: Arguments>(input: I, options: ContinueAsNewOptions) -> Result<O> {
    next_run(input, options, ContinueAsNewVersioningBehavior::Unspecified)
}

#[allow(deprecated, reason = "the field is what the server reads")]
fn next_run<O, I: Arguments>(
    input: I,
    options: ContinueAsNewOptions,
    behavior: ContinueAsNewVersioningBehavior,
) -> Result<O> {
    let context = Context::current();
    let payloads = input.to_payloads(&context.converter)?;
    let state = context.state.borrow();
    let info = &state.info;
    let limit = |limit: Duration| (!limit.is_zero()).then(|| to_wire(limit));
    let memo = (!info.memo.is_empty()).then(|| Memo {
        fields: info.memo.clone(),
    });
    let found = &state.search_attributes;
    let search_attributes = (!found.indexed_fields.is_empty()).then(|| found.clone());
    let run_timeout = options.run_timeout.unwrap_or(info.run_timeout);
    let task_timeout = options.task_timeout.unwrap_or(info.task_timeout);
    let attributes = ContinueAsNewWorkflowExecutionCommandAttributes {
        workflow_type: Some(WorkflowType {
            name: options
                .workflow_type
                .unwrap_or_else(|| info.workflow_type.clone()),
        }),
        inherit_build_id: options.task_queue.is_none(),
        task_queue: Some(TaskQueue {
            name: options
                .task_queue
                .unwrap_or_else(|| info.task_queue.clone()),
            ..Default::default()
        }),
        input: non_empty_payloads(payloads),
        workflow_run_timeout: limit(run_timeout),
        workflow_task_timeout: limit(task_timeout),
        retry_policy: options.retry_policy.or_else(|| info.retry_policy.clone()),
        memo,
        search_attributes,
        initial_versioning_behavior: behavior as i32,
        ..Default::default()
    };
    let next = Box::new(ContinueAsNew { attributes });
    let kind = FailureKind::ContinueAsNew(next);
    let message = "`continue_as_new` works where it ends the workflow's own code, not in handlers";
    Err(Failure::new(message, kind))
}

/// Waits for the first of several futures, as `tokio::select!` does. They are polled in the order in which
/// they are written, so that a replay takes the same one. The others are dropped, which cancels what they
/// began.
#[macro_export]
macro_rules! select {
    ($($branches:tt)*) => {
        $crate::hidden::tokio::select! { biased; $($branches)* }
    };
}
