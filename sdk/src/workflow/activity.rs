//! Calls of activities from workflow code.

use crate::converter::{Arguments, Value, non_empty_payloads};
use crate::definition::Activity;
use crate::duration::to_wire;
use crate::executor::context::Context;
use crate::executor::local::LocalActivityRequest;
use crate::executor::operation::{CancellationType, Kind};
use crate::failure::Result;
use crate::workflow::{decode, waiting::OperationFuture};
use std::future::Future;
use std::marker::PhantomData;
use std::panic::Location;
use std::pin::Pin;
use std::task::{self, Poll};
use std::time::Duration;
use steadfast_proto::temporal::command::v1::ScheduleActivityTaskCommandAttributes;
use steadfast_proto::temporal::command::v1::command::Attributes;
use steadfast_proto::temporal::common::v1::{ActivityType, Priority, RetryPolicy};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// Options of an activity. `start_to_close_timeout` or `schedule_to_close_timeout` is required.
#[derive(Debug, Clone, Default)]
pub struct ActivityOptions {
    /// The activity's id within its workflow; by default a number.
    pub activity_id: Option<String>,
    /// The task queue of its workers; by default the workflow's own.
    pub task_queue: Option<String>,
    /// Limits the whole activity, retries included; unlimited by default.
    pub schedule_to_close_timeout: Option<Duration>,
    /// Limits how long a task may wait in the queue; unlimited by default.
    pub schedule_to_start_timeout: Option<Duration>,
    /// Limits one attempt; by default `schedule_to_close_timeout`.
    pub start_to_close_timeout: Option<Duration>,
    /// An attempt fails when it sends no heartbeat for this long; by default it needs none.
    pub heartbeat_timeout: Option<Duration>,
    /// Retries, as `RetryPolicy::attempts(3).into()`. By default an activity is retried until it
    /// succeeds, after 1 s, 2 s, 4 s, and so on up to 100 s.
    pub retry_policy: Option<RetryPolicy>,
    /// What the workflow waits for when it cancels the activity.
    pub cancellation_type: CancellationType,
    /// The order of its tasks in the queue, as `Priority { priority_key: 1, ..Priority::default() }.into()`.
    pub priority: Option<Priority>,
    /// One line about the activity, for people.
    pub summary: Option<String>,
    /// Prevents this worker from starting the activity at once, without the task queue.
    pub disable_eager_execution: bool,
}

/// A call of an activity. Awaiting it schedules the activity and returns its result. Dropping it before
/// the end cancels the activity.
///
/// # Errors
/// A [`crate::Failure`] of kind `Activity`. Its cause says why: `Application`, `Timeout` or `Canceled`.
#[must_use = "the activity is scheduled when this is awaited"]
pub struct ActivityCall<I, O> {
    name: String,
    input: Option<I>,
    options: ActivityOptions,
    waiting: Option<OperationFuture>,
    /// The line of workflow code that made the call.
    place: &'static Location<'static>,
    output: PhantomData<fn() -> O>,
}

impl<I, O> std::fmt::Debug for ActivityCall<I, O> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("ActivityCall")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

/// Calls an activity by its constant: `activity(CHARGE, 100)` calls `async fn charge`, and
/// `activity(Payments::CHARGE, 100)` the method `charge` of `Payments`. The call needs a time-out:
/// [`ActivityCall::start_to_close`] or [`ActivityCall::schedule_to_close`].
#[track_caller]
#[doc(alias = "execute_activity")]
#[doc(alias = "start_activity")]
pub fn activity<I: Arguments, O: Value>(activity: Activity<I, O>, input: I) -> ActivityCall<I, O> {
    ActivityCall {
        name: activity.name().to_string(),
        input: Some(input),
        options: ActivityOptions::default(),
        waiting: None,
        place: Location::caller(),
        output: PhantomData,
    }
}

impl<I: Arguments, O: Value> ActivityCall<I, O> {
    /// Sets all options at once.
    pub fn options(mut self, options: ActivityOptions) -> Self {
        self.options = options;
        self
    }

    /// Limits one attempt.
    pub fn start_to_close(mut self, timeout: Duration) -> Self {
        self.options.start_to_close_timeout = Some(timeout);
        self
    }

    /// Limits the whole activity, retries included.
    pub fn schedule_to_close(mut self, timeout: Duration) -> Self {
        self.options.schedule_to_close_timeout = Some(timeout);
        self
    }

    /// Limits how long a task may wait in the queue.
    pub fn schedule_to_start(mut self, timeout: Duration) -> Self {
        self.options.schedule_to_start_timeout = Some(timeout);
        self
    }

    /// Fails an attempt that sends no heartbeat for this long.
    pub fn heartbeat(mut self, timeout: Duration) -> Self {
        self.options.heartbeat_timeout = Some(timeout);
        self
    }

    /// Sets the retries, as `RetryPolicy::attempts(3)`. By default an activity is retried until it
    /// succeeds.
    pub fn retry(mut self, policy: impl Into<RetryPolicy>) -> Self {
        self.options.retry_policy = Some(policy.into());
        self
    }

    /// Sets the order of its tasks in the queue.
    pub fn priority(mut self, priority: impl Into<Priority>) -> Self {
        self.options.priority = Some(priority.into());
        self
    }

    /// Sends the activity to the workers of another task queue.
    pub fn task_queue(mut self, task_queue: impl Into<String>) -> Self {
        self.options.task_queue = Some(task_queue.into());
        self
    }

    /// Sets the activity's id, by which a client can complete it.
    pub fn id(mut self, activity_id: impl Into<String>) -> Self {
        self.options.activity_id = Some(activity_id.into());
        self
    }

    /// Sets what the workflow waits for when it cancels the activity.
    pub fn cancellation(mut self, cancellation_type: CancellationType) -> Self {
        self.options.cancellation_type = cancellation_type;
        self
    }

    /// Adds one line about the activity, for people.
    pub fn summary(mut self, summary: impl Into<String>) -> Self {
        self.options.summary = Some(summary.into());
        self
    }

    /// Schedules the activity now. The result can be awaited later.
    pub fn start(mut self) -> Self {
        self.begin();
        self
    }

    /// Asks the activity to end. The call can still be awaited.
    pub fn cancel(&self) {
        if let Some(waiting) = &self.waiting {
            waiting.cancel();
        }
    }

    fn begin(&mut self) {
        let Some(input) = self.input.take() else {
            return;
        };
        let context = Context::current();
        let options = &self.options;
        if !is_limited(
            options.start_to_close_timeout,
            options.schedule_to_close_timeout,
        ) {
            context.fail_task(format!(
                "activity `{}` needs `.start_to_close(…)` or `.schedule_to_close(…)` ({})",
                self.name, self.place
            ));
            return;
        }
        let seq = {
            let mut state = context.state.borrow_mut();
            state.counters.activity += 1;
            state.counters.activity
        };
        let activity_id = options
            .activity_id
            .clone()
            .unwrap_or_else(|| seq.to_string());
        let payloads = match input.to_payloads(&context.converter) {
            Ok(payloads) => payloads,
            Err(error) => {
                self.waiting = Some(OperationFuture::new(context, Err(error.into())));
                return;
            }
        };
        let kind = Kind::Activity {
            activity_id: activity_id.clone(),
            activity_type: self.name.clone(),
            scheduled_event_id: 0,
            cancellation: options.cancellation_type,
        };
        let begun = context.begin_at(kind, self.place);
        if let Ok(id) = begun {
            let summary = options.summary.as_ref();
            let summary = summary.and_then(|text| context.converter.to_payload(text).ok());
            let name = match &options.task_queue {
                Some(name) => name.clone(),
                None => context.state.borrow().info.task_queue.clone(),
            };
            let attributes = ScheduleActivityTaskCommandAttributes {
                activity_id,
                activity_type: Some(ActivityType {
                    name: self.name.clone(),
                }),
                use_workflow_build_id: options.task_queue.is_none(),
                task_queue: Some(TaskQueue {
                    name,
                    ..Default::default()
                }),
                header: None,
                input: non_empty_payloads(payloads),
                schedule_to_close_timeout: options.schedule_to_close_timeout.map(to_wire),
                schedule_to_start_timeout: options.schedule_to_start_timeout.map(to_wire),
                start_to_close_timeout: options.start_to_close_timeout.map(to_wire),
                heartbeat_timeout: options.heartbeat_timeout.map(to_wire),
                retry_policy: options.retry_policy.clone(),
                request_eager_execution: !options.disable_eager_execution,
                session_options: None,
                priority: options.priority.clone(),
            };
            let attributes = Attributes::ScheduleActivityTaskCommandAttributes(attributes);
            context.issue_with(Some(id), attributes, summary);
        }
        self.waiting = Some(OperationFuture::new(context, begun));
    }
}

/// Returns whether one of two time-outs is set.
fn is_limited(one: Option<Duration>, other: Option<Duration>) -> bool {
    [one, other]
        .into_iter()
        .flatten()
        .any(|limit| !limit.is_zero())
}

impl<I: Arguments + Unpin, O: Value> Future for ActivityCall<I, O> {
    type Output = Result<O>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Result<O>> {
        self.begin();
        let Some(waiting) = &mut self.waiting else {
            return Poll::Pending;
        };
        Pin::new(waiting).poll(cx).map(|result| decode(result?))
    }
}

/// Options of a local activity. Set a time-out: without one, an attempt may run for ever.
#[derive(Debug, Clone, Default)]
pub struct LocalActivityOptions {
    /// Limits the whole activity, retries included; unlimited by default.
    pub schedule_to_close_timeout: Option<Duration>,
    /// Limits how long the activity may wait for a free slot of the worker; unlimited by default.
    pub schedule_to_start_timeout: Option<Duration>,
    /// Limits one attempt; unlimited by default.
    pub start_to_close_timeout: Option<Duration>,
    /// Retries, as `RetryPolicy::attempts(3).into()`; by default until it succeeds.
    pub retry_policy: Option<RetryPolicy>,
    /// The longest pause before a retry that the worker itself waits. A longer pause becomes a timer of the
    /// workflow. By default 60 s.
    pub local_retry_threshold: Option<Duration>,
    /// What the workflow waits for when it cancels the activity.
    pub cancellation_type: CancellationType,
}

/// A call of a local activity. Awaiting it runs the activity in this worker, without a task of its own.
/// That is quicker, but its attempts are not in the history, and after the loss of the worker the
/// activity runs again.
#[must_use = "the activity runs when this is awaited"]
pub struct LocalActivityCall<I, O> {
    name: String,
    input: Option<I>,
    options: LocalActivityOptions,
    request: Option<LocalActivityRequest>,
    waiting: Option<OperationFuture>,
    /// The timer for the pause before the next attempt.
    backoff: Option<OperationFuture>,
    place: &'static Location<'static>,
    output: PhantomData<fn() -> O>,
}

impl<I, O> std::fmt::Debug for LocalActivityCall<I, O> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("LocalActivityCall")
            .field("name", &self.name)
            .finish_non_exhaustive()
    }
}

/// Calls an activity that runs in this worker: for short ones, such as a look into a cache.
#[track_caller]
pub fn local_activity<I: Arguments, O: Value>(
    activity: Activity<I, O>,
    input: I,
) -> LocalActivityCall<I, O> {
    LocalActivityCall {
        name: activity.name().to_string(),
        input: Some(input),
        options: LocalActivityOptions::default(),
        request: None,
        waiting: None,
        backoff: None,
        place: Location::caller(),
        output: PhantomData,
    }
}

/// The default of [`LocalActivityOptions::local_retry_threshold`]. The worker keeps the workflow task open
/// during such a pause.
const LOCAL_RETRY_THRESHOLD: Duration = Duration::from_secs(60);

impl<I: Arguments, O: Value> LocalActivityCall<I, O> {
    /// Sets all options at once.
    pub fn options(mut self, options: LocalActivityOptions) -> Self {
        self.options = options;
        self
    }

    /// Limits one attempt.
    pub fn start_to_close(mut self, timeout: Duration) -> Self {
        self.options.start_to_close_timeout = Some(timeout);
        self
    }

    /// Limits the whole activity, retries included.
    pub fn schedule_to_close(mut self, timeout: Duration) -> Self {
        self.options.schedule_to_close_timeout = Some(timeout);
        self
    }

    /// Sets the retries, as `RetryPolicy::attempts(3)`.
    pub fn retry(mut self, policy: impl Into<RetryPolicy>) -> Self {
        self.options.retry_policy = Some(policy.into());
        self
    }

    fn begin(&mut self) {
        let Some(input) = self.input.take() else {
            return;
        };
        let context = Context::current();
        let payloads = match input.to_payloads(&context.converter) {
            Ok(payloads) => payloads,
            Err(error) => {
                self.waiting = Some(OperationFuture::new(context, Err(error.into())));
                return;
            }
        };
        let options = &self.options;
        if !is_limited(
            options.start_to_close_timeout,
            options.schedule_to_close_timeout,
        ) {
            // This is no error, because existing runs may rely on it.
            tracing::warn!(
                activity_type = self.name, place = %self.place,
                "a local activity has no time-out and may run for ever: set `.start_to_close(…)`"
            );
        }
        let threshold = options.local_retry_threshold;
        let now = context.state.borrow().now;
        let request = LocalActivityRequest {
            seq: 0,
            activity_id: String::new(),
            activity_type: self.name.clone(),
            input: payloads,
            schedule_to_close_timeout: options.schedule_to_close_timeout.unwrap_or_default(),
            schedule_to_start_timeout: options.schedule_to_start_timeout.unwrap_or_default(),
            start_to_close_timeout: options.start_to_close_timeout.unwrap_or_default(),
            retry_policy: options.retry_policy.clone(),
            local_retry_threshold: threshold.unwrap_or(LOCAL_RETRY_THRESHOLD),
            attempt: 1,
            original_schedule_time: now,
            now,
        };
        self.request_attempt(request);
    }

    fn request_attempt(&mut self, mut request: LocalActivityRequest) {
        let context = Context::current();
        request.seq = {
            let mut state = context.state.borrow_mut();
            state.counters.activity += 1;
            state.counters.activity
        };
        if request.activity_id.is_empty() {
            request.activity_id = request.seq.to_string();
        }
        let kind = Kind::LocalActivity {
            seq: request.seq,
            activity_type: self.name.clone(),
            cancellation: self.options.cancellation_type,
        };
        let begun = context.begin_at(kind, self.place);
        if let Ok(id) = begun {
            let mut state = context.state.borrow_mut();
            state.local_requests.push((id, request.clone()));
        }
        self.request = Some(request);
        self.waiting = Some(OperationFuture::new(context, begun));
    }
}

impl<I: Arguments + Unpin, O: Value> Future for LocalActivityCall<I, O> {
    type Output = Result<O>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut task::Context<'_>) -> Poll<Result<O>> {
        self.begin();
        loop {
            if let Some(backoff) = &mut self.backoff {
                match Pin::new(backoff).poll(cx) {
                    Poll::Pending => return Poll::Pending,
                    Poll::Ready(Err(canceled)) => return Poll::Ready(Err(canceled)),
                    Poll::Ready(Ok(_)) => {
                        self.backoff = None;
                        let request = self.request.clone().expect("it was asked for");
                        self.request_attempt(request);
                    }
                }
            }
            let Some(waiting) = &mut self.waiting else {
                return Poll::Pending;
            };
            let id = waiting.id();
            let Poll::Ready(result) = Pin::new(waiting).poll(cx) else {
                return Poll::Pending;
            };
            let context = Context::current();
            let backoff = id.and_then(|id| context.state.borrow_mut().backoffs.remove(&id));
            let Some(backoff) = backoff else {
                return Poll::Ready(result.and_then(decode));
            };
            if let Some(request) = &mut self.request {
                request.attempt = backoff.attempt;
                request.original_schedule_time = backoff.original_schedule_time;
            }
            self.backoff = Some(crate::workflow::start_timer(
                backoff.delay,
                None,
                self.place,
            ));
        }
    }
}
