//! The options of an activity. Derives time-outs that are not set, and applies changes by
//! operators.

use crate::proto::Proto;
use crate::reply::Refusal;
use crate::retry;
use crate::tables::Activity;
use crate::time::{SPAN_MAX, Span};
use steadfast_proto::temporal::activity::v1::ActivityOptions;
use steadfast_proto::temporal::common::v1::{Priority, RetryPolicy};
use steadfast_proto::temporal::enums::v1::TaskQueueKind;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;

/// The time-outs of a request.
#[derive(Debug, Clone, Copy)]
pub struct GivenTimeouts<'a> {
    pub schedule_to_close: Option<&'a prost_types::Duration>,
    pub schedule_to_start: Option<&'a prost_types::Duration>,
    pub start_to_close: Option<&'a prost_types::Duration>,
    pub heartbeat: Option<&'a prost_types::Duration>,
}

/// The time-outs of an activity. Zero means no limit.
#[derive(Debug, Clone, Copy)]
pub struct ActivityTimeouts {
    pub schedule_to_close: Span,
    pub schedule_to_start: Span,
    pub start_to_close: Span,
    pub heartbeat: Span,
}

impl GivenTimeouts<'_> {
    /// Derives the time-outs that are not set, and caps each by the time-out that contains it.
    /// `run_timeout` is the time-out of the workflow's run, which contains all of them; it is zero
    /// for a standalone activity.
    ///
    /// # Errors
    /// Returns Temporal's text.
    pub fn derive(
        self,
        run_timeout: Span,
        activity_id: &str,
        activity_type: &str,
    ) -> Result<ActivityTimeouts, String> {
        let given = [
            ("ScheduleToCloseTimeout", self.schedule_to_close),
            ("ScheduleToStartTimeout", self.schedule_to_start),
            ("StartToCloseTimeout", self.start_to_close),
            ("HeartbeatTimeout", self.heartbeat),
        ];
        for (name, duration) in given {
            if retry::is_negative(duration) {
                return Err(format!("invalid {name}: negative duration"));
            }
        }
        let [
            schedule_to_close,
            schedule_to_start,
            start_to_close,
            heartbeat,
        ] = given.map(|(_, duration)| Span::from_proto(duration));
        let timeouts = ActivityTimeouts {
            schedule_to_close,
            schedule_to_start,
            start_to_close,
            heartbeat,
        };
        timeouts.fill_in(run_timeout).ok_or_else(|| {
            format!(
                "a valid StartToCloseTimeout or ScheduleToCloseTimeout must be set on the activity. \
                 ActivityId={activity_id} ActivityType={activity_type}"
            )
        })
    }
}

impl ActivityTimeouts {
    fn fill_in(mut self, run_timeout: Span) -> Option<Self> {
        if !self.schedule_to_close.is_zero() {
            self.schedule_to_start = cap_timeout(self.schedule_to_start, self.schedule_to_close);
            self.start_to_close = cap_timeout(self.start_to_close, self.schedule_to_close);
        } else if !self.start_to_close.is_zero() {
            self.schedule_to_close = run_timeout;
            if self.schedule_to_start.is_zero() {
                self.schedule_to_start = run_timeout;
            }
        } else {
            return None;
        }
        let cap = if run_timeout.is_zero() {
            SPAN_MAX
        } else {
            run_timeout
        };
        for span in [
            &mut self.schedule_to_close,
            &mut self.schedule_to_start,
            &mut self.start_to_close,
            &mut self.heartbeat,
        ] {
            *span = (*span).min(cap);
        }
        self.heartbeat = self.heartbeat.min(self.start_to_close);
        Some(self)
    }
}

/// Caps a span by its container. A span that is not set takes the value of the container.
fn cap_timeout(span: Span, container: Span) -> Span {
    if span.is_zero() {
        container
    } else {
        span.min(container)
    }
}

/// An option that an operator can change, by its name in a field mask.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OptionPath {
    TaskQueue,
    ScheduleToClose,
    ScheduleToStart,
    StartToClose,
    Heartbeat,
    RetryPolicy,
    InitialInterval,
    BackoffCoefficient,
    MaximumInterval,
    MaximumAttempts,
    Priority,
    PriorityKey,
    FairnessKey,
    FairnessWeight,
    StartDelay,
}

impl OptionPath {
    /// Reads a path of a field mask, in snake case or camel case.
    #[must_use]
    pub(crate) fn parse(path: &str) -> Option<Self> {
        let plain: String = path
            .chars()
            .filter(|character| *character != '_')
            .map(|character| character.to_ascii_lowercase())
            .collect();
        Some(match plain.as_str() {
            "taskqueue.name" => Self::TaskQueue,
            "scheduletoclosetimeout" => Self::ScheduleToClose,
            "scheduletostarttimeout" => Self::ScheduleToStart,
            "starttoclosetimeout" => Self::StartToClose,
            "heartbeattimeout" => Self::Heartbeat,
            "retrypolicy" => Self::RetryPolicy,
            "retrypolicy.initialinterval" => Self::InitialInterval,
            "retrypolicy.backoffcoefficient" => Self::BackoffCoefficient,
            "retrypolicy.maximuminterval" => Self::MaximumInterval,
            "retrypolicy.maximumattempts" => Self::MaximumAttempts,
            "priority" => Self::Priority,
            "priority.prioritykey" => Self::PriorityKey,
            "priority.fairnesskey" => Self::FairnessKey,
            "priority.fairnessweight" => Self::FairnessWeight,
            "startdelay" => Self::StartDelay,
            _ => return None,
        })
    }

    /// Reads a field mask. Of a repeated path only the last stays, which overwrites the others.
    pub(crate) fn parse_mask(paths: &[String]) -> Vec<Self> {
        let mut parsed = Vec::new();
        for path in paths.iter().filter_map(|path| Self::parse(path)) {
            parsed.retain(|earlier| *earlier != path);
            parsed.push(path);
        }
        parsed
    }

    /// Copies this option from one set of options to another.
    fn copy(self, from: &ActivityOptions, to: &mut ActivityOptions) {
        let unset = RetryPolicy::default();
        let retry = from.retry_policy.as_ref().unwrap_or(&unset);
        let priority = from.priority.clone().unwrap_or_default();
        match self {
            Self::TaskQueue => to.task_queue.clone_from(&from.task_queue),
            Self::ScheduleToClose => to.schedule_to_close_timeout = from.schedule_to_close_timeout,
            Self::ScheduleToStart => to.schedule_to_start_timeout = from.schedule_to_start_timeout,
            Self::StartToClose => to.start_to_close_timeout = from.start_to_close_timeout,
            Self::Heartbeat => to.heartbeat_timeout = from.heartbeat_timeout,
            Self::RetryPolicy => to.retry_policy.clone_from(&from.retry_policy),
            Self::InitialInterval => retry_of(to).initial_interval = retry.initial_interval,
            Self::BackoffCoefficient => {
                retry_of(to).backoff_coefficient = retry.backoff_coefficient;
            }
            Self::MaximumInterval => retry_of(to).maximum_interval = retry.maximum_interval,
            Self::MaximumAttempts => retry_of(to).maximum_attempts = retry.maximum_attempts,
            Self::Priority => to.priority.clone_from(&from.priority),
            Self::PriorityKey => priority_of(to).priority_key = priority.priority_key,
            Self::FairnessKey => priority_of(to).fairness_key = priority.fairness_key,
            Self::FairnessWeight => priority_of(to).fairness_weight = priority.fairness_weight,
            Self::StartDelay => to.start_delay = from.start_delay,
        }
    }
}

fn retry_of(options: &mut ActivityOptions) -> &mut RetryPolicy {
    options.retry_policy.get_or_insert_default()
}

fn priority_of(options: &mut ActivityOptions) -> &mut Priority {
    options.priority.get_or_insert_default()
}

/// Returns whether a path of a field mask names an option that operators can change.
#[must_use]
pub fn is_activity_option(path: &str) -> bool {
    OptionPath::parse(path).is_some()
}

/// Returns the current options of an activity.
#[must_use]
pub(crate) fn current_options(activity: &Activity) -> ActivityOptions {
    let scheduled = &activity.scheduled;
    let name = scheduled.task_queue.clone().unwrap_or_default().name;
    ActivityOptions {
        task_queue: Some(TaskQueue {
            name,
            kind: TaskQueueKind::Normal.into(),
            normal_name: String::new(),
        }),
        schedule_to_close_timeout: activity.schedule_to_close.to_proto_if_set(),
        schedule_to_start_timeout: activity.schedule_to_start.to_proto_if_set(),
        start_to_close_timeout: activity.start_to_close.to_proto_if_set(),
        heartbeat_timeout: activity.heartbeat.to_proto_if_set(),
        retry_policy: scheduled.retry_policy.clone(),
        priority: scheduled.priority.clone(),
        start_delay: None,
    }
}

/// Returns an activity's options with the named ones replaced. Checks them like those of a new
/// activity.
///
/// # Errors
/// INVALID_ARGUMENT with Temporal's text.
pub(super) fn change_options(
    activity: &Activity,
    given: &ActivityOptions,
    paths: &[OptionPath],
    run_timeout: Span,
) -> Result<ActivityOptions, Refusal> {
    let mut options = current_options(activity);
    for path in paths {
        path.copy(given, &mut options);
    }
    let queue = options.task_queue.get_or_insert_default();
    if queue.name.is_empty() {
        return Err(Refusal::InvalidArgument(
            "missing task queue name".to_owned(),
        ));
    }
    queue.set_kind(TaskQueueKind::Normal);
    let policy = options.retry_policy.get_or_insert_default();
    retry::validate(policy).map_err(Refusal::InvalidArgument)?;
    let timeouts = GivenTimeouts {
        schedule_to_close: options.schedule_to_close_timeout.as_ref(),
        schedule_to_start: options.schedule_to_start_timeout.as_ref(),
        start_to_close: options.start_to_close_timeout.as_ref(),
        heartbeat: options.heartbeat_timeout.as_ref(),
    };
    let scheduled = &activity.scheduled;
    let activity_type = scheduled.activity_type.clone().unwrap_or_default().name;
    let timeouts = timeouts
        .derive(run_timeout, &scheduled.activity_id, &activity_type)
        .map_err(Refusal::InvalidArgument)?;
    options.schedule_to_close_timeout = timeouts.schedule_to_close.to_proto_if_set();
    options.schedule_to_start_timeout = timeouts.schedule_to_start.to_proto_if_set();
    options.start_to_close_timeout = timeouts.start_to_close.to_proto_if_set();
    options.heartbeat_timeout = timeouts.heartbeat.to_proto_if_set();
    Ok(options)
}

/// Writes options into the record of an activity.
pub(super) fn set_options(activity: &mut Activity, options: &ActivityOptions) {
    let span = |duration: &Option<prost_types::Duration>| Span::from_proto(duration.as_ref());
    activity.schedule_to_close = span(&options.schedule_to_close_timeout);
    activity.schedule_to_start = span(&options.schedule_to_start_timeout);
    activity.start_to_close = span(&options.start_to_close_timeout);
    activity.heartbeat = span(&options.heartbeat_timeout);
    let Proto(scheduled) = &mut activity.scheduled;
    scheduled.task_queue.clone_from(&options.task_queue);
    scheduled.retry_policy.clone_from(&options.retry_policy);
    scheduled.priority.clone_from(&options.priority);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_path_counts_once_at_its_last_place() {
        let paths = ["priority", "priority.priority_key", "unknown", "priority"].repeat(5_000);
        let paths: Vec<String> = paths.into_iter().map(str::to_owned).collect();
        assert_eq!(
            OptionPath::parse_mask(&paths),
            [OptionPath::PriorityKey, OptionPath::Priority]
        );
    }
}
