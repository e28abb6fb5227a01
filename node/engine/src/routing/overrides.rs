//! Versioning overrides: their forms, and the checks before a run gets one.

use crate::deployment::{VersionId, has_queue};
use crate::id::QueueKey;
use crate::mutation::Mutation;
use crate::read::namespace;
use crate::reply::{Refusal, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};
use steadfast_proto::temporal::enums::v1::VersioningBehavior;
use steadfast_proto::temporal::schedule::v1::Schedule;
use steadfast_proto::temporal::schedule::v1::schedule_action::Action;
use steadfast_proto::temporal::workflow::v1::VersioningOverride;
use steadfast_proto::temporal::workflow::v1::versioning_override::{
    OneTimeOverride, Override, PinnedOverride, PinnedOverrideBehavior,
};
use steadfast_proto::temporal::workflowservice::v1::start_batch_operation_request::Operation;

/// The choice of a caller or an operator, which wins over what the workers report.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionOverride {
    Pinned(VersionId),
    /// Pinned until a workflow task completes on this version.
    OneTime(VersionId),
    AutoUpgrade,
}

impl VersionOverride {
    /// Reads the new form, or the old form if the new one is absent. SDKs send both at once.
    ///
    /// # Errors
    /// Temporal's text for INVALID_ARGUMENT.
    pub fn read(given: &VersioningOverride) -> Result<Self, &'static str> {
        match &given.r#override {
            Some(Override::Pinned(pinned)) => {
                let version = pinned.version.as_ref();
                let version = version.ok_or("must provide version if override is pinned.")?;
                if pinned.behavior() != PinnedOverrideBehavior::Pinned {
                    return Err("must specify pinned override behavior if override is pinned.");
                }
                Ok(Self::Pinned(VersionId::from_proto(version)))
            }
            Some(Override::AutoUpgrade(true)) => Ok(Self::AutoUpgrade),
            Some(Override::AutoUpgrade(false)) => Err("auto-upgrade override must be true"),
            Some(Override::OneTime(once)) => {
                let version = once.target_deployment_version.as_ref();
                let version = version.map(VersionId::from_proto).map(Self::OneTime);
                version.ok_or("must provide target deployment version if override is one-time.")
            }
            None => Self::read_old_form(given),
        }
    }

    #[expect(deprecated, reason = "older clients send these fields")]
    fn read_old_form(given: &VersioningOverride) -> Result<Self, &'static str> {
        let behavior = VersioningBehavior::try_from(given.behavior).unwrap_or_default();
        match (behavior, &given.deployment) {
            (VersioningBehavior::Unspecified, _) => Err("override behavior is required"),
            (VersioningBehavior::AutoUpgrade, _) => Ok(Self::AutoUpgrade),
            (VersioningBehavior::Pinned, _) if !given.pinned_version.is_empty() => {
                let version = VersionId::parse(&given.pinned_version).map(Self::Pinned);
                version.ok_or(
                    "invalid version string, expected format is \"<deployment_name>.<build_id>\"",
                )
            }
            (VersioningBehavior::Pinned, Some(old)) => Ok(Self::Pinned(VersionId::new(
                &old.series_name,
                &old.build_id,
            ))),
            (VersioningBehavior::Pinned, None) => Err(
                "must provide deployment (deprecated) or pinned version if behavior is 'PINNED'",
            ),
        }
    }

    /// Returns the version that the override pins a run to.
    #[must_use]
    pub fn version(&self) -> Option<&VersionId> {
        match self {
            Self::Pinned(version) | Self::OneTime(version) => Some(version),
            Self::AutoUpgrade => None,
        }
    }

    /// Returns the new form, which events have.
    #[must_use]
    pub fn to_proto(&self) -> VersioningOverride {
        let form = match self {
            Self::Pinned(version) => Override::Pinned(PinnedOverride {
                behavior: PinnedOverrideBehavior::Pinned.into(),
                version: Some(version.to_proto()),
            }),
            Self::OneTime(version) => Override::OneTime(OneTimeOverride {
                target_deployment_version: Some(version.to_proto()),
            }),
            Self::AutoUpgrade => Override::AutoUpgrade(true),
        };
        VersioningOverride {
            r#override: Some(form),
            ..VersioningOverride::default()
        }
    }
}

/// Returns a pin that names no version. An operator can so keep a workflow on its present version.
pub fn pin_without_version(given: &mut VersioningOverride) -> Option<&mut PinnedOverride> {
    match &mut given.r#override {
        Some(Override::Pinned(pinned)) if pinned.version.is_none() => Some(pinned),
        Some(Override::Pinned(_) | Override::AutoUpgrade(_) | Override::OneTime(_)) | None => None,
    }
}

/// Checks an override for a run of this queue, and converts it to the form that is stored.
pub(crate) fn accept_override(
    set: &WriteSet<'_>,
    queue: &QueueKey,
    given: &mut VersioningOverride,
) -> Result<(), Stop> {
    if !set.follows(Rule::WorkerDeployments) {
        return Ok(());
    }
    let chosen =
        VersionOverride::read(given).map_err(|text| Refusal::InvalidArgument(text.to_owned()))?;
    if let Some(version) = chosen.version()
        && !has_queue(set, version, queue)?
    {
        // A status with a long text does not reach the caller.
        let (shown, name) = (version.to_string(), &queue.name);
        let text = format!(
            "Pinned version '{shown:.1000}' is not present in task queue '{name}' of type \
             'Workflow'"
        );
        return Err(Refusal::FailedPrecondition(text).into());
    }
    *given = chosen.to_proto();
    Ok(())
}

/// Refuses an override with a version before it is proposed to an engine without deployments, which
/// would store the override and ignore it.
pub(crate) fn admit(mutation: &Mutation, tables: &dyn Tables) -> Result<(), Stop> {
    let chosen = override_in(mutation).and_then(|given| VersionOverride::read(given).ok());
    if chosen.is_none_or(|chosen| chosen.version().is_none())
        || namespace::meta(tables)?.follows(Rule::WorkerDeployments)
    {
        return Ok(());
    }
    let since = Rule::WorkerDeployments.since();
    let text = format!("an override that names a version needs engine version {since}");
    Err(Refusal::FailedPrecondition(text).into())
}

fn override_in(mutation: &Mutation) -> Option<&VersioningOverride> {
    if let Mutation::StartWorkflowExecution(start) | Mutation::ExecuteMultiOperation { start, .. } =
        mutation
    {
        start.versioning_override.as_ref()
    } else if let Mutation::SignalWithStartWorkflowExecution(start) = mutation {
        start.versioning_override.as_ref()
    } else if let Mutation::UpdateWorkflowExecutionOptions(request) = mutation {
        let options = request.workflow_execution_options.as_ref()?;
        options.versioning_override.as_ref()
    } else if let Mutation::CreateSchedule(request) = mutation {
        override_of_action(request.schedule.as_ref()?)
    } else if let Mutation::UpdateSchedule(request) = mutation {
        override_of_action(request.schedule.as_ref()?)
    } else if let Mutation::StartBatchOperation(request) = mutation
        && let Some(Operation::UpdateWorkflowOptionsOperation(update)) = &request.operation
    {
        let options = update.workflow_execution_options.as_ref()?;
        options.versioning_override.as_ref()
    } else {
        None
    }
}

fn override_of_action(schedule: &Schedule) -> Option<&VersioningOverride> {
    let Action::StartWorkflow(start) = schedule.action.as_ref()?.action.as_ref()?;
    start.versioning_override.as_ref()
}
