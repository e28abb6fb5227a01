//! The definition of a schedule: the owner's request with defaults filled in.

use super::spec::{Spec, canonical};
use crate::proto::Proto;
use crate::reply::Refusal;
use crate::search_attribute;
use crate::tables::{Namespace, WriteSet};
use crate::time::Span;
use prost::Message;
use steadfast_proto::temporal::enums::v1::{ScheduleOverlapPolicy, TaskQueueKind};
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::schedule::v1::{
    Schedule, SchedulePolicies, ScheduleSpec, ScheduleState,
};
use steadfast_proto::temporal::workflow::v1::NewWorkflowExecutionInfo;

/// Limits a spec, in bytes. Each search for the next time looks at all of it.
const SPEC_BYTES_MAX: usize = 64 * 1024;
/// Limits a spec as a client sends it. Names and spaces can make it longer than its canonical form.
const GIVEN_BYTES_MAX: usize = 4 * SPEC_BYTES_MAX;
/// In the canonical form, each calendar and each cron line has at least this many bytes.
const PART_BYTES_MIN: usize = 6;
/// How late an action may start by default.
const CATCHUP_WINDOW_DEFAULT: Span = Span::seconds(365 * 24 * 3600);
/// Shorter windows count as this one.
const CATCHUP_WINDOW_MIN: Span = Span::seconds(10);

/// The parts of a schedule that its owner sets.
#[derive(Debug)]
pub(crate) struct Definition {
    pub(super) spec: Proto<ScheduleSpec>,
    pub(super) action: Option<Proto<NewWorkflowExecutionInfo>>,
    pub(super) policies: Proto<SchedulePolicies>,
    pub(super) state: Proto<ScheduleState>,
}

impl Definition {
    /// Checks a schedule, and fills in its defaults.
    ///
    /// # Errors
    /// INVALID_ARGUMENT with Temporal's text.
    pub(crate) fn new(
        set: &WriteSet<'_>,
        namespace: &Namespace,
        given: Option<&Schedule>,
    ) -> Result<Self, Refusal> {
        let given = given.cloned().unwrap_or_default();
        let spec = checked_spec(set, &given.spec.unwrap_or_default())?;
        let action = match given.action.and_then(|action| action.action) {
            Some(Action::StartWorkflow(action)) => Some(checked_action(set, namespace, action)?),
            None => None,
        };
        Ok(Self {
            spec: Proto(spec),
            action: action.map(Proto),
            policies: Proto(with_defaults(given.policies.unwrap_or_default())),
            state: Proto(given.state.unwrap_or_default()),
        })
    }
}

/// Checks a spec before its proposal, except for its time zone. Does not parse a spec that is
/// clearly too large.
///
/// # Errors
/// INVALID_ARGUMENT with the text that the mutation would give.
pub fn check_spec(given: &ScheduleSpec) -> Result<(), Refusal> {
    #[expect(deprecated, reason = "clients still send `exclude_calendar`")]
    let parts = given.cron_string.len() + given.calendar.len() + given.exclude_calendar.len();
    if parts * PART_BYTES_MIN > SPEC_BYTES_MAX || given.encoded_len() > GIVEN_BYTES_MAX {
        return Err(too_large());
    }
    limited_spec(given).map(drop)
}

fn checked_spec(set: &WriteSet<'_>, given: &ScheduleSpec) -> Result<ScheduleSpec, Refusal> {
    let spec = limited_spec(given)?;
    Spec::new(&spec, set.zone_data()).map_err(invalid)?;
    Ok(spec)
}

fn limited_spec(given: &ScheduleSpec) -> Result<ScheduleSpec, Refusal> {
    let spec = canonical(given).map_err(invalid)?;
    if spec.encoded_len() > SPEC_BYTES_MAX {
        return Err(too_large());
    }
    Ok(spec)
}

fn too_large() -> Refusal {
    invalid(format!("it exceeds {SPEC_BYTES_MAX} bytes"))
}

fn invalid(problem: impl std::fmt::Display) -> Refusal {
    Refusal::InvalidArgument(format!("Invalid schedule spec: {problem}"))
}

fn checked_action(
    set: &WriteSet<'_>,
    namespace: &Namespace,
    mut action: NewWorkflowExecutionInfo,
) -> Result<NewWorkflowExecutionInfo, Refusal> {
    if let Some(attributes) = &action.search_attributes {
        search_attribute::normalise(set, namespace, &attributes.indexed_fields)
            .map_err(|error| Refusal::InvalidArgument(error.to_string()))?;
    }
    if let Some(queue) = &mut action.task_queue {
        queue.kind = TaskQueueKind::Normal.into();
    }
    Ok(action)
}

fn with_defaults(mut policies: SchedulePolicies) -> SchedulePolicies {
    if policies.overlap_policy == i32::from(ScheduleOverlapPolicy::Unspecified) {
        policies.set_overlap_policy(ScheduleOverlapPolicy::Skip);
    }
    let window = match &policies.catchup_window {
        Some(window) => Span::from_proto(Some(window)).max(CATCHUP_WINDOW_MIN),
        None => CATCHUP_WINDOW_DEFAULT,
    };
    policies.catchup_window = Some(window.to_proto());
    policies
}
