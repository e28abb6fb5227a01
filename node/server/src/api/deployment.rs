//! Worker deployments: the calls about a whole deployment, and what all calls share.

#![expect(deprecated, reason = "clients send and read the old fields")]

mod poller;
pub(super) mod version;

pub(super) use poller::register_poller;

use super::page::Entries;
use super::status::{convert_fault, convert_refusal, invalid, permission_denied};
use super::{Api, task_queue, validate};
use crate::shard::Class;
use bytes::Bytes;
use prost::Message;
use std::collections::BTreeSet;
use std::time::Duration;
use steadfast_engine::deployment::{
    self, Changed, Choice, DeploymentChange, DeploymentSettings, UNVERSIONED, VersionId,
};
use steadfast_engine::id::{NamespaceNumber, QueueKey, TaskKind};
use steadfast_engine::{Fault, Mutation, Reply, Timestamp, read};
use steadfast_proto::temporal::workflowservice::v1 as wire;
use tonic::{Request, Status};
use wire::set_worker_deployment_manager_request::NewManagerIdentity;

/// Limits the deployments of a page.
const PAGE_MAX: usize = 1_000;
const NO_NAME: &str = "deployment name cannot be empty";

fn faulted(fault: Fault) -> Status {
    convert_fault(&fault)
}

/// The namespace of a call, with its settings.
struct Scope<'call> {
    api: &'call Api,
    name: &'call str,
    number: NamespaceNumber,
    settings: DeploymentSettings,
}

impl<'call> Scope<'call> {
    /// For calls that work whatever the switch says, so that deployments can be cleaned up.
    async fn any(api: &'call Api, name: &'call str) -> Result<Self, Status> {
        let number = api.namespace_number(name).await?;
        let settings = deployment::settings(&api.shard.view(), name).map_err(faulted)?;
        Ok(Self {
            api,
            name,
            number,
            settings,
        })
    }

    async fn enabled(api: &'call Api, name: &'call str) -> Result<Self, Status> {
        let scope = Self::any(api, name).await?;
        if !scope.settings.is_enabled {
            return Err(permission_denied(
                "Worker Deployment Versions are disabled on this namespace.",
            ));
        }
        Ok(scope)
    }

    fn poller_retention(&self) -> Duration {
        Duration::from_nanos(self.settings.poller_retention.0.unsigned_abs())
    }

    /// Checks the name and the identity, and proposes a change.
    async fn change(
        &self,
        name: &str,
        identity: &str,
        change: DeploymentChange,
    ) -> Result<Changed, Status> {
        deployment::check_deployment_name(name).map_err(convert_refusal)?;
        validate::id_length(identity, "Identity", &self.api.limits()?)?;
        let mutation = Mutation::ChangeDeployment {
            namespace: self.name.to_owned(),
            name: name.to_owned(),
            identity: identity.to_owned(),
            unpolled: self.unpolled(name).await?,
            change,
        };
        // A full node needs new workers to finish its work.
        match self.api.propose(Class::Drains, mutation).await? {
            Reply::Deployment(changed) => Ok(*changed),
            other => Err(Api::unexpected_reply(&other)),
        }
    }

    /// Returns the build ids of a deployment that certainly have no pollers.
    async fn unpolled(&self, name: &str) -> Result<BTreeSet<String>, Status> {
        let found =
            deployment::find(&self.api.read().await?, self.number, name).map_err(faulted)?;
        let build_ids = found.unwrap_or_default().build_ids.into_iter();
        let unpolled = self.api.shard.as_leader(|leader| {
            let is_unpolled = |build_id: &String| {
                let version = (self.number, VersionId::new(name, build_id));
                leader
                    .version_pollers
                    .is_unpolled(&version, self.poller_retention())
            };
            build_ids.filter(is_unpolled).collect()
        });
        Ok(unpolled.unwrap_or_default())
    }

    /// Returns the queues of the current version that have a backlog or had tasks lately.
    async fn active_queues(&self, name: &str) -> Result<BTreeSet<(String, TaskKind)>, Status> {
        let view = self.api.read().await?;
        let found = deployment::find(&view, self.number, name).map_err(faulted)?;
        let Some(current) = found.and_then(|found| found.routing.versions(name).0) else {
            return Ok(BTreeSet::new());
        };
        let current = deployment::find_version(&view, self.number, &current).map_err(faulted)?;
        let mut active = BTreeSet::new();
        for (name, kind) in current.unwrap_or_default().queues {
            let queue = QueueKey::new(self.number, kind, &name);
            if task_queue::is_active(self.api, &view, &queue)? {
                active.insert((name, kind));
            }
        }
        Ok(active)
    }
}

/// Reads the version that a request chooses. The deprecated string wins over the build id. A version
/// that the call may create needs a valid name; any other is looked for.
fn chosen_build_id(
    name: &str,
    version: &str,
    build_id: &str,
    may_create: bool,
) -> Result<Option<String>, Status> {
    deployment::check_deployment_name(name).map_err(convert_refusal)?;
    let chosen = match version {
        UNVERSIONED => return Ok(None),
        "" if build_id.is_empty() => return Ok(None),
        "" => VersionId::new(name, build_id),
        text => version::parse(text)?,
    };
    if chosen.deployment != name {
        return Err(invalid(format!(
            "invalid version string '{version:.1000}' does not match deployment name '{name}'"
        )));
    }
    if may_create || !chosen.fits_keys() {
        chosen.check().map_err(convert_refusal)?;
    }
    Ok(Some(chosen.build_id))
}

pub(crate) async fn set_worker_deployment_current_version(
    api: &Api,
    request: Request<wire::SetWorkerDeploymentCurrentVersionRequest>,
) -> Result<wire::SetWorkerDeploymentCurrentVersionResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::enabled(api, &request.namespace).await?;
    let name = &request.deployment_name;
    if name.is_empty() {
        return Err(invalid(NO_NAME));
    }
    let mut choice = Choice {
        build_id: chosen_build_id(
            name,
            &request.version,
            &request.build_id,
            request.allow_no_pollers,
        )?,
        conflict_token: request.conflict_token,
        allow_no_pollers: request.allow_no_pollers,
        ..Choice::default()
    };
    if !request.ignore_missing_task_queues {
        choice.active_queues = scope.active_queues(name).await?;
    }
    let changed = scope
        .change(
            name,
            &request.identity,
            DeploymentChange::SetCurrent(choice),
        )
        .await?;
    let (previous, _) = changed.routing_before.versions(name);
    Ok(wire::SetWorkerDeploymentCurrentVersionResponse {
        conflict_token: changed.conflict_token,
        previous_version: VersionId::dotted_or_unversioned(previous.as_ref()),
        previous_deployment_version: previous.as_ref().map(VersionId::to_proto),
    })
}

pub(crate) async fn set_worker_deployment_ramping_version(
    api: &Api,
    request: Request<wire::SetWorkerDeploymentRampingVersionRequest>,
) -> Result<wire::SetWorkerDeploymentRampingVersionResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::enabled(api, &request.namespace).await?;
    let (name, percentage) = (&request.deployment_name, request.percentage);
    let mut choice = Choice {
        build_id: chosen_build_id(
            name,
            &request.version,
            &request.build_id,
            request.allow_no_pollers,
        )?,
        conflict_token: request.conflict_token,
        allow_no_pollers: request.allow_no_pollers,
        ..Choice::default()
    };
    if !(0.0..=100.0).contains(&percentage) {
        return Err(invalid("Percentage must be between 0 and 100 (inclusive)"));
    }
    if !request.ignore_missing_task_queues {
        choice.active_queues = scope.active_queues(name).await?;
    }
    let change = DeploymentChange::SetRamping { choice, percentage };
    let changed = scope.change(name, &request.identity, change).await?;
    let before = changed.routing_before;
    let (_, previous) = before.versions(name);
    let previous_text = || VersionId::dotted_or_unversioned(previous.as_ref());
    Ok(wire::SetWorkerDeploymentRampingVersionResponse {
        conflict_token: changed.conflict_token,
        previous_version: before.has_ramp().then(previous_text).unwrap_or_default(),
        previous_deployment_version: previous.as_ref().map(VersionId::to_proto),
        previous_percentage: before.percentage,
    })
}

pub(crate) async fn set_worker_deployment_manager(
    api: &Api,
    request: Request<wire::SetWorkerDeploymentManagerRequest>,
) -> Result<wire::SetWorkerDeploymentManagerResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::any(api, &request.namespace).await?;
    if request.identity.is_empty() {
        return Err(invalid("Identity is required"));
    }
    let manager = match request.new_manager_identity {
        Some(NewManagerIdentity::ManagerIdentity(manager)) => manager,
        Some(NewManagerIdentity::Self_(true)) => request.identity.clone(),
        Some(NewManagerIdentity::Self_(false)) | None => String::new(),
    };
    validate::id_length(&manager, "ManagerIdentity", &api.limits()?)?;
    let change = DeploymentChange::SetManager {
        manager,
        conflict_token: request.conflict_token,
    };
    let changed = scope
        .change(&request.deployment_name, &request.identity, change)
        .await?;
    Ok(wire::SetWorkerDeploymentManagerResponse {
        conflict_token: changed.conflict_token,
        previous_manager_identity: changed.manager_before,
    })
}

/// Returns the request's id, or a new one: a request without an id is never a repetition.
fn request_id(api: &Api, given: String) -> String {
    if given.is_empty() { api.uuid() } else { given }
}

pub(crate) async fn create_worker_deployment(
    api: &Api,
    request: Request<wire::CreateWorkerDeploymentRequest>,
) -> Result<wire::CreateWorkerDeploymentResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::enabled(api, &request.namespace).await?;
    if request.deployment_name.is_empty() {
        return Err(invalid(NO_NAME));
    }
    let change = DeploymentChange::Create {
        request_id: request_id(api, request.request_id),
    };
    let changed = scope
        .change(&request.deployment_name, &request.identity, change)
        .await?;
    Ok(wire::CreateWorkerDeploymentResponse {
        conflict_token: changed.conflict_token,
    })
}

pub(crate) async fn delete_worker_deployment(
    api: &Api,
    request: Request<wire::DeleteWorkerDeploymentRequest>,
) -> Result<wire::DeleteWorkerDeploymentResponse, Status> {
    let request = request.into_inner();
    let scope = Scope::any(api, &request.namespace).await?;
    scope
        .change(
            &request.deployment_name,
            &request.identity,
            DeploymentChange::Delete,
        )
        .await?;
    Ok(wire::DeleteWorkerDeploymentResponse {})
}

pub(crate) async fn describe_worker_deployment(
    api: &Api,
    request: Request<wire::DescribeWorkerDeploymentRequest>,
) -> Result<wire::DescribeWorkerDeploymentResponse, Status> {
    let request = request.into_inner();
    let namespace = Scope::enabled(api, &request.namespace).await?.number;
    let name = &request.deployment_name;
    deployment::check_deployment_name(name).map_err(convert_refusal)?;
    let view = api.read().await?;
    let found = deployment::find(&view, namespace, name).map_err(faulted)?;
    let found = found.ok_or_else(|| convert_refusal(deployment::missing_deployment(name)))?;
    let info = read::deployment::info(&view, namespace, &found).map_err(faulted)?;
    Ok(wire::DescribeWorkerDeploymentResponse {
        conflict_token: found.conflict_token(),
        worker_deployment_info: Some(info),
    })
}

/// The last deployment of a page.
#[derive(Clone, PartialEq, Message)]
struct PageToken {
    #[prost(int64, tag = "1")]
    changed_at: i64,
    #[prost(string, tag = "2")]
    name: String,
}

pub(crate) async fn list_worker_deployments(
    api: &Api,
    request: Request<wire::ListWorkerDeploymentsRequest>,
) -> Result<wire::ListWorkerDeploymentsResponse, Status> {
    let request = request.into_inner();
    let namespace = Scope::enabled(api, &request.namespace).await?.number;
    let view = api.read().await?;
    let mut all = read::deployment::by_last_change(&view, namespace).map_err(faulted)?;
    if !request.next_page_token.is_empty() {
        let token = PageToken::decode(request.next_page_token);
        let token = token.map_err(|_| invalid("Invalid NextPageToken."))?;
        let last = (Timestamp(token.changed_at), token.name);
        all.retain(|position| *position < last);
    }
    let wanted = usize::try_from(request.page_size).ok();
    let mut page = Entries::new(
        wanted
            .filter(|size| (1..PAGE_MAX).contains(size))
            .unwrap_or(PAGE_MAX),
    );
    let mut last = PageToken::default();
    for (Timestamp(changed_at), name) in all {
        let found = deployment::find(&view, namespace, &name).map_err(faulted)?;
        let row = read::deployment::summary(&view, namespace, &found.unwrap_or_default())
            .map_err(faulted)?;
        let bytes = row.encoded_len();
        if !page.add(row, bytes) {
            break;
        }
        last = PageToken { changed_at, name };
    }
    Ok(wire::ListWorkerDeploymentsResponse {
        next_page_token: if page.has_more {
            last.encode_to_vec().into()
        } else {
            Bytes::new()
        },
        worker_deployments: page.taken,
    })
}
