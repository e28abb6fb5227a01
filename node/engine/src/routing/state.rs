//! The versioning of one run: what its override, its transition and its last workflow task say.

use super::VersionOverride;
use crate::deployment::VersionId;
use crate::reply::Refusal;
use crate::tables::{Run, RunVersioning};
use steadfast_proto::temporal::enums::v1::{VersioningBehavior, WorkerVersioningMode};
use steadfast_proto::temporal::history::v1::WorkflowTaskCompletedEventAttributes;
use steadfast_proto::temporal::workflowservice::v1::RespondWorkflowTaskCompletedRequest;

/// Whether a run stays on its version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Behavior {
    Unversioned,
    /// Has the version that the run is on, if there is one.
    AutoUpgrade(Option<VersionId>),
    Pinned(VersionId),
}

impl Behavior {
    pub(crate) fn version(&self) -> Option<&VersionId> {
        match self {
            Self::Unversioned => None,
            Self::AutoUpgrade(version) => version.as_ref(),
            Self::Pinned(version) => Some(version),
        }
    }

    pub(crate) fn pin(&self) -> Option<&VersionId> {
        match self {
            Self::Pinned(version) => Some(version),
            Self::Unversioned | Self::AutoUpgrade(_) => None,
        }
    }
}

/// Time that is added to the wait of some activities. Tags must never be reused.
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub struct Postponement {
    /// In nanoseconds.
    #[prost(int64, tag = "1")]
    pub by: i64,
    /// The range of the scheduled event ids of the activities.
    #[prost(int64, tag = "2")]
    pub from_event_id: i64,
    #[prost(int64, tag = "3")]
    pub end_event_id: i64,
}

/// What a completed workflow task says of its worker.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct CompletingWorker {
    pub(crate) version: Option<VersionId>,
    pub(crate) deployment_name: String,
    behavior: VersioningBehavior,
}

impl CompletingWorker {
    /// Reads and checks a completion.
    #[expect(
        deprecated,
        reason = "workers of a preview name their deployment there"
    )]
    pub(crate) fn of_request(
        request: &RespondWorkflowTaskCompletedRequest,
    ) -> Result<Self, Refusal> {
        let invalid = |text: &str| Err(Refusal::InvalidArgument(text.to_owned()));
        let options = request.deployment_options.as_ref();
        let version = options.and_then(VersionId::of_options);
        let names_one = options.is_some_and(|options| {
            options.worker_versioning_mode() == WorkerVersioningMode::Versioned
                && options.deployment_name.is_empty() != options.build_id.is_empty()
        });
        if let Some(version) = &version {
            version.check()?;
        } else if names_one {
            return invalid("Deployment name and build id must be set together.");
        } else if request.versioning_behavior != 0 && request.deployment.is_none() {
            return invalid(
                "versioning behavior cannot be specified without deployment options being set \
                 with versioned mode",
            );
        }
        let name = options.map_or("", |options| &options.deployment_name);
        Ok(Self::new(version, name, request.versioning_behavior()))
    }

    pub(crate) fn of_event(completed: &WorkflowTaskCompletedEventAttributes) -> Self {
        let version = completed.deployment_version.as_ref();
        let version = version.map(VersionId::from_proto);
        Self::new(
            version.filter(|version| version.check().is_ok()),
            &completed.worker_deployment_name,
            completed.versioning_behavior(),
        )
    }

    fn new(version: Option<VersionId>, name: &str, behavior: VersioningBehavior) -> Self {
        // The name of an unversioned worker is not checked, and becomes a search attribute.
        let is_short = VersionId::new(name, "").fits_keys();
        Self {
            behavior: version.as_ref().map(|_| behavior).unwrap_or_default(),
            version,
            deployment_name: if is_short { name } else { "" }.to_owned(),
        }
    }
}

impl Run {
    /// Returns the version that the run's tasks must go to.
    #[must_use]
    pub fn pinned_version(&self) -> Option<VersionId> {
        let Behavior::Pinned(version) = self.behavior() else {
            return None;
        };
        let is_overridden = self.added.versioning_override.is_some();
        (is_overridden || !self.is_in_transition()).then_some(version)
    }

    /// Returns the version that completed the last workflow task, or the inherited one.
    #[must_use]
    pub fn last_version(&self) -> Option<&VersionId> {
        self.added.versioning.as_ref()?.version.as_ref()
    }

    pub(crate) fn is_in_transition(&self) -> bool {
        let versioning = self.added.versioning.as_ref();
        versioning.is_some_and(|versioning| versioning.transition.is_some())
    }

    /// Returns whether the run has nothing to do with deployments.
    pub(crate) fn has_no_versioning(&self) -> bool {
        self.added.versioning.is_none() && self.added.versioning_override.is_none()
    }

    pub(crate) fn version_override(&self) -> Option<VersionOverride> {
        VersionOverride::read(self.added.versioning_override.as_ref()?).ok()
    }

    /// Returns the behavior with the override, and without a transition. Search attributes and
    /// drainage use it.
    pub(crate) fn behavior(&self) -> Behavior {
        match self.version_override() {
            Some(VersionOverride::Pinned(version) | VersionOverride::OneTime(version)) => {
                Behavior::Pinned(version)
            }
            Some(VersionOverride::AutoUpgrade) => {
                Behavior::AutoUpgrade(self.reported_behavior().version().cloned())
            }
            None => self.reported_behavior(),
        }
    }

    /// Returns the behavior without the override.
    pub(crate) fn reported_behavior(&self) -> Behavior {
        let behavior = self.added.versioning.as_ref().map(|it| it.behavior());
        match (behavior.unwrap_or_default(), self.last_version().cloned()) {
            (VersioningBehavior::Pinned, Some(version)) => Behavior::Pinned(version),
            (VersioningBehavior::AutoUpgrade, version) => Behavior::AutoUpgrade(version),
            (VersioningBehavior::Pinned | VersioningBehavior::Unspecified, _) => {
                Behavior::Unversioned
            }
        }
    }

    /// Returns the deployment of the run's version, or the one that its unversioned worker names.
    pub(crate) fn deployment_name(&self) -> String {
        let reported = self.added.versioning.as_ref();
        match self.behavior().version() {
            Some(version) => version.deployment.clone(),
            None => reported.map_or_else(String::new, |it| it.deployment_name.clone()),
        }
    }

    pub(crate) fn versioning_mut(&mut self) -> &mut RunVersioning {
        self.added.versioning.get_or_insert_default()
    }

    /// Removes the postponement of activities that the last move has left to do.
    pub(crate) fn take_postponement(&mut self) -> Option<Postponement> {
        let postponement = self.added.versioning.as_mut()?.postponement.take()?;
        self.added
            .versioning
            .take_if(|versioning| **versioning == RunVersioning::default());
        Some(postponement)
    }

    /// Puts the run on the version of the worker that has completed its workflow task.
    pub(crate) fn take_version_of(&mut self, worker: &CompletingWorker) {
        let is_pinned = self.pinned_version().is_some();
        if self.version_override() == worker.version.clone().map(VersionOverride::OneTime) {
            self.added.versioning_override = None;
        }
        let versioning = self.versioning_mut();
        versioning
            .transition
            .take_if(|to| is_pinned || to.version == worker.version);
        if versioning.version != worker.version || worker.behavior != VersioningBehavior::Pinned {
            (versioning.notified, versioning.declined) = (None, None);
        }
        if worker.version.is_none() {
            versioning.revision = 0;
        }
        versioning.set_behavior(worker.behavior);
        versioning.version.clone_from(&worker.version);
        versioning
            .deployment_name
            .clone_from(&worker.deployment_name);
        versioning.initial_behavior = 0;
        self.added
            .versioning
            .take_if(|versioning| **versioning == RunVersioning::default());
    }
}
