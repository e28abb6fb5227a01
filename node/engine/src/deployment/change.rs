//! The changes of one deployment, as they stand in the log.

use super::{DeploymentSettings, VersionId, find, find_version};
use crate::id::{NamespaceNumber, TaskKind};
use crate::proto::Proto;
use crate::reply::{Fault, Refusal, Stop};
use crate::schema::Schema;
use crate::tables::{Deployment, DeploymentRouting, DeploymentVersion, Record, WriteSet, keys};
use crate::time::Timestamp;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use steadfast_proto::temporal::compute::v1::ComputeConfig;
use steadfast_proto::temporal::deployment::v1::VersionMetadata;
use steadfast_proto::temporal::enums::v1::{ResourceExhaustedCause, ResourceExhaustedScope};
use steadfast_proto::temporal::workflowservice::v1::UpdateWorkerDeploymentVersionComputeConfigRequest;

/// A change of one deployment. The shell has checked the names.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum DeploymentChange {
    /// The first poll of a queue by a version. Creates whatever is missing.
    Register {
        build_id: String,
        queue: String,
        kind: TaskKind,
    },
    Create {
        request_id: String,
    },
    Delete,
    SetManager {
        manager: String,
        conflict_token: Bytes,
    },
    SetCurrent(Choice),
    SetRamping {
        choice: Choice,
        percentage: f32,
    },
    CreateVersion {
        build_id: String,
        request_id: String,
        compute_config: Option<Proto<ComputeConfig>>,
    },
    DeleteVersion {
        build_id: String,
        skip_drainage: bool,
    },
    UpdateMetadata {
        build_id: String,
        upserts: Proto<VersionMetadata>,
        removals: Vec<String>,
    },
    UpdateComputeConfig {
        build_id: String,
        /// Only the upserts and removals of scaling groups are used.
        request: Proto<UpdateWorkerDeploymentVersionComputeConfigRequest>,
    },
}

impl DeploymentChange {
    /// Removes the fields that the engine version in force does not know.
    pub(crate) fn strip(&mut self, schema: &Schema) {
        match self {
            Self::CreateVersion {
                compute_config: Some(config),
                ..
            } => schema.strip(config),
            Self::UpdateMetadata { upserts, .. } => schema.strip(upserts),
            Self::UpdateComputeConfig { request, .. } => schema.strip(request),
            Self::Register { .. }
            | Self::Create { .. }
            | Self::Delete
            | Self::SetManager { .. }
            | Self::SetCurrent(_)
            | Self::SetRamping { .. }
            | Self::CreateVersion { .. }
            | Self::DeleteVersion { .. } => {}
        }
    }
}

/// The version that a caller wants to be current or ramping.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Choice {
    /// `None` means unversioned workers.
    pub build_id: Option<String>,
    /// An empty token is not checked.
    pub conflict_token: Bytes,
    /// Creates the deployment and the version if they are missing.
    pub allow_no_pollers: bool,
    /// The queues of the current version that have a backlog or had tasks lately. The chosen version
    /// must have them. Empty if the caller ignores missing queues.
    pub active_queues: BTreeSet<(String, TaskKind)>,
}

/// The reply to a [`DeploymentChange`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Changed {
    pub conflict_token: Bytes,
    pub routing_before: DeploymentRouting,
    pub manager_before: String,
    /// All metadata of a version, after a change of it.
    pub metadata: Option<VersionMetadata>,
}

/// A deployment that a mutation changes.
pub(crate) struct Open<'set, 'tables> {
    pub(super) set: &'set mut WriteSet<'tables>,
    pub(super) namespace: NamespaceNumber,
    pub(super) settings: DeploymentSettings,
    pub(super) identity: &'set str,
    /// The build ids of which the leader knows that they have no pollers.
    pub(super) unpolled: &'set BTreeSet<String>,
    pub(super) deployment: Deployment,
    is_stored: bool,
}

impl<'set, 'tables> Open<'set, 'tables> {
    /// Loads a deployment, or prepares a new one.
    pub(crate) fn load(
        set: &'set mut WriteSet<'tables>,
        namespace: NamespaceNumber,
        name: &str,
        identity: &'set str,
        unpolled: &'set BTreeSet<String>,
    ) -> Result<Self, Fault> {
        let stored = find(set, namespace, name)?;
        Ok(Self {
            settings: set.limits_by_number(namespace)?.deployments,
            is_stored: stored.is_some(),
            deployment: stored.unwrap_or_else(|| Deployment {
                name: name.to_owned(),
                created_at: set.now,
                token: set.now,
                ..Deployment::default()
            }),
            set,
            namespace,
            identity,
            unpolled,
        })
    }

    pub(crate) fn apply(mut self, change: &DeploymentChange) -> Result<Changed, Stop> {
        let mut changed = Changed {
            routing_before: self.deployment.routing.clone(),
            manager_before: self.deployment.manager.clone(),
            ..Changed::default()
        };
        match change {
            DeploymentChange::Register {
                build_id,
                queue,
                kind,
            } => self.register(build_id, queue, *kind)?,
            DeploymentChange::Create { request_id } => self.create(request_id)?,
            DeploymentChange::Delete => self.delete()?,
            DeploymentChange::SetManager {
                manager,
                conflict_token,
            } => self.set_manager(manager, conflict_token)?,
            DeploymentChange::SetCurrent(choice) => self.set_current(choice)?,
            DeploymentChange::SetRamping { choice, percentage } => {
                self.set_ramping(choice, *percentage)?
            }
            DeploymentChange::CreateVersion {
                build_id,
                request_id,
                compute_config,
            } => self.create_version(build_id, request_id, compute_config.as_deref())?,
            DeploymentChange::DeleteVersion {
                build_id,
                skip_drainage,
            } => self.delete_version(build_id, *skip_drainage)?,
            DeploymentChange::UpdateMetadata {
                build_id,
                upserts,
                removals,
            } => {
                changed.metadata = Some(self.update_metadata(build_id, upserts, removals)?);
            }
            DeploymentChange::UpdateComputeConfig { build_id, request } => {
                self.update_compute_config(build_id, request)?;
            }
        }
        changed.conflict_token = self.deployment.conflict_token();
        Ok(changed)
    }

    fn create(&mut self, request_id: &str) -> Result<(), Stop> {
        if !self.is_stored {
            self.create_if_missing()?;
            self.deployment.request_id = Some(request_id.to_owned());
            self.save_call();
            return Ok(());
        }
        let origin = match self.deployment.request_id.as_deref() {
            Some(first) if first == request_id => return Ok(()),
            Some(_) => "",
            None => " (auto-created from worker polls)",
        };
        let name = &self.deployment.name;
        let text = format!("Worker Deployment with name {name:?} already exists{origin}");
        Err(Refusal::AlreadyExists(text).into())
    }

    fn delete(&mut self) -> Result<(), Refusal> {
        if !self.deployment.build_ids.is_empty() {
            let text = "deployment has versions, can't be deleted";
            return Err(Refusal::FailedPrecondition(text.to_owned()));
        }
        if self.is_stored {
            self.set
                .delete(keys::deployment_key(self.namespace, &self.deployment.name));
        }
        Ok(())
    }

    fn set_manager(&mut self, manager: &str, conflict_token: &[u8]) -> Result<(), Refusal> {
        self.require(missing_workflow)?;
        if self.deployment.manager != manager || !self.is_last_modifier() {
            self.check_token(conflict_token)?;
            manager.clone_into(&mut self.deployment.manager);
            self.save_call();
        }
        Ok(())
    }

    pub(super) fn require(&self, missing: fn(&str) -> Refusal) -> Result<(), Refusal> {
        if self.is_stored {
            return Ok(());
        }
        Err(missing(&self.deployment.name))
    }

    pub(super) fn create_if_missing(&mut self) -> Result<(), Stop> {
        if self.is_stored {
            return Ok(());
        }
        let (prefix, most) = (
            keys::deployments_prefix(self.namespace),
            self.settings.deployments_max,
        );
        let others =
            crate::Tables::keys(self.set, &prefix, &keys::prefix_end(&prefix), most, false)?;
        if others.len() >= most {
            return Err(
                exhausted(format!("reached maximum deployments in namespace ({most})")).into(),
            );
        }
        self.save();
        Ok(())
    }

    pub(super) fn is_last_modifier(&self) -> bool {
        self.deployment.last_modifier == self.identity
    }

    pub(super) fn check_token(&self, given: &[u8]) -> Result<(), Refusal> {
        if given.is_empty() || given == self.deployment.conflict_token() {
            return Ok(());
        }
        Err(Refusal::FailedPrecondition(
            "conflict token mismatch".to_owned(),
        ))
    }

    pub(super) fn check_manager(&self) -> Result<(), Refusal> {
        let (manager, identity) = (&self.deployment.manager, self.identity);
        if manager.is_empty() || manager == identity {
            return Ok(());
        }
        Err(Refusal::FailedPrecondition(format!(
            "ManagerIdentity '{manager}' is set and does not match user identity '{identity}'; \
             make yourself the manager, or clear the manager"
        )))
    }

    pub(super) fn id(&self, build_id: &str) -> VersionId {
        VersionId::new(&self.deployment.name, build_id)
    }

    pub(super) fn version(&self, build_id: &str) -> Result<Option<DeploymentVersion>, Fault> {
        find_version(self.set, self.namespace, &self.id(build_id))
    }

    /// Stores a change that the caller signs: it gives a new conflict token.
    pub(super) fn save_call(&mut self) {
        let next = Timestamp(self.deployment.token.0.saturating_add(1));
        self.deployment.token = next.max(self.set.now);
        self.identity.clone_into(&mut self.deployment.last_modifier);
        self.save();
    }

    pub(super) fn save(&mut self) {
        self.is_stored = true;
        self.deployment.changed_at = self.set.now;
        let key = keys::deployment_key(self.namespace, &self.deployment.name);
        self.set
            .put(key, Record::Deployment(Box::new(self.deployment.clone())));
    }
}

impl Deployment {
    /// Returns the token as callers get it.
    #[must_use]
    pub fn conflict_token(&self) -> Bytes {
        Bytes::copy_from_slice(&self.token.0.to_be_bytes())
    }
}

/// Returns the refusal of most calls for an unknown deployment.
#[must_use]
pub fn missing_deployment(name: &str) -> Refusal {
    Refusal::NotFound(format!(
        "no Worker Deployment found with name '{name}'; does your Worker Deployment have pollers?"
    ))
}

/// Returns the refusal for an unknown version.
#[must_use]
pub fn missing_version() -> Refusal {
    Refusal::NotFound("Worker Deployment Version not found".to_owned())
}

/// Temporal keeps a deployment in a workflow, and some of its answers say so.
pub(super) fn missing_workflow(name: &str) -> Refusal {
    Refusal::NotFound(format!(
        "workflow not found for ID: temporal-sys-worker-deployment:{name}"
    ))
}

pub(super) fn exhausted(message: String) -> Refusal {
    Refusal::ResourceExhausted {
        cause: ResourceExhaustedCause::WorkerDeploymentLimits.into(),
        scope: ResourceExhaustedScope::Namespace.into(),
        message,
    }
}
