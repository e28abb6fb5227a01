//! The AdminService, with which operators and tests ask one node.

use super::stack::note;
use super::status::{convert_fault, convert_refusal};
use super::{Api, validate};
use crate::packs;
use crate::shard::Class;
use bytes::{Bytes, BytesMut};
use std::sync::Arc;
use steadfast_engine::Mutation;
use steadfast_engine::read::history::{self, PAGE_BATCHES_MAX};
use steadfast_engine::read::{namespace, resolve};
use steadfast_proto::internal::admin::v1 as wire;
use steadfast_proto::temporal::common::v1::WorkflowExecution;
use tonic::codegen::BoxStream;
use tonic::{Request, Status};

/// Reads and changes the cluster for the AdminService.
#[tonic::async_trait]
pub trait Admin: std::fmt::Debug + Send + Sync + 'static {
    /// Returns what this node knows of the cluster.
    async fn status(&self) -> wire::StatusResponse;
    /// Asks the other members, and returns whether the cluster serves through this node.
    async fn health(&self) -> wire::HealthResponse {
        wire::HealthResponse::default()
    }
    /// Adds a learner.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn add_member(&self, member: wire::Member) -> Result<(), AdminError>;
    /// Makes a caught-up learner a voter.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn promote_member(&self, id: u64) -> Result<(), AdminError>;
    /// Takes the addresses of a member that already listens at this Raft address.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn update_member(&self, id: u64, _raft_address: &str) -> Result<(), AdminError> {
        Err(AdminError::Refused(format!("node {id} cannot move")))
    }
    /// Takes a member out.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn remove_member(&self, id: u64) -> Result<(), AdminError>;
    /// Hands leadership to a voter; 0 means any.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn transfer_leader(&self, to: u64) -> Result<(), AdminError>;
    /// Raises the engine version, or with 0 to the newest that all members know. Returns the version
    /// in force afterwards.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn raise_engine_version(&self, to: u32) -> Result<u32, AdminError>;
    /// Takes a mark that contains everything acknowledged so far, and returns its log index.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn take_mark(&self) -> Result<u64, AdminError>;
    /// Streams the files of a mark at `index` or later, at this many bytes per second (0: the
    /// default).
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn back_up(&self, index: u64, bytes_per_second: u64) -> Result<BackupStream, AdminError>;
    /// As [`Admin::back_up`], but may leave out the first bytes of the files that the client holds.
    ///
    /// # Errors
    /// [`AdminError`], whose text is one line for the operator.
    async fn update_backup(
        &self,
        request: wire::BackupRequest,
    ) -> Result<BackupStream, AdminError> {
        self.back_up(request.index, request.bytes_per_second).await
    }
    /// Returns the digests of this node's newest complete marks.
    fn digests(&self) -> Vec<wire::MarkDigest>;
}

/// The parts of a backup.
pub type BackupStream = BoxStream<wire::BackupPart>;

/// Why an operator's request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// Another node leads. Holds its gRPC address, or an empty text if that is unknown.
    #[error("this node does not lead; ask the leader at {0}")]
    NotLeader(String),
    /// The request is not possible in the current state.
    #[error("{0}")]
    Refused(String),
    /// Another request of this kind is in progress.
    #[error("{0}")]
    Busy(String),
    /// The request may or may not have taken effect.
    #[error("{0}")]
    Unknown(String),
}

fn convert_error(error: AdminError) -> Status {
    let message = error.to_string();
    match error {
        AdminError::NotLeader(_) | AdminError::Refused(_) => Status::failed_precondition(message),
        AdminError::Busy(_) => Status::resource_exhausted(message),
        AdminError::Unknown(_) => Status::unavailable(message),
    }
}

#[derive(Debug, Clone)]
pub(crate) struct AdminApi {
    pub(crate) api: Arc<Api>,
    pub(crate) admin: Arc<dyn Admin>,
}

impl std::ops::Deref for AdminApi {
    type Target = Api;
    fn deref(&self) -> &Api {
        &self.api
    }
}

pub(super) async fn overview(
    api: &AdminApi,
    _: Request<wire::OverviewRequest>,
) -> Result<wire::OverviewResponse, Status> {
    Ok(api.shard.overview())
}

pub(super) async fn status(
    api: &AdminApi,
    _: Request<wire::StatusRequest>,
) -> Result<wire::StatusResponse, Status> {
    Ok(api.admin.status().await)
}

pub(super) async fn health(
    api: &AdminApi,
    _: Request<wire::HealthRequest>,
) -> Result<wire::HealthResponse, Status> {
    Ok(api.admin.health().await)
}

pub(super) async fn add_member(
    api: &AdminApi,
    request: Request<wire::AddMemberRequest>,
) -> Result<wire::AddMemberResponse, Status> {
    let id = request.get_ref().member.as_ref().map(|member| member.id);
    note(&request, id.unwrap_or_default());
    let Some(member) = request.into_inner().member else {
        return Err(Status::invalid_argument("member is not set"));
    };
    api.admin.add_member(member).await.map_err(convert_error)?;
    Ok(wire::AddMemberResponse {})
}

pub(super) async fn promote_member(
    api: &AdminApi,
    request: Request<wire::PromoteMemberRequest>,
) -> Result<wire::PromoteMemberResponse, Status> {
    note(&request, request.get_ref().id);
    api.admin
        .promote_member(request.into_inner().id)
        .await
        .map_err(convert_error)?;
    Ok(wire::PromoteMemberResponse {})
}

pub(super) async fn remove_member(
    api: &AdminApi,
    request: Request<wire::RemoveMemberRequest>,
) -> Result<wire::RemoveMemberResponse, Status> {
    note(&request, request.get_ref().id);
    api.admin
        .remove_member(request.into_inner().id)
        .await
        .map_err(convert_error)?;
    Ok(wire::RemoveMemberResponse {})
}

pub(super) async fn transfer_leader(
    api: &AdminApi,
    request: Request<wire::TransferLeaderRequest>,
) -> Result<wire::TransferLeaderResponse, Status> {
    api.admin
        .transfer_leader(request.into_inner().to)
        .await
        .map_err(convert_error)?;
    Ok(wire::TransferLeaderResponse {})
}

pub(super) async fn raise_engine_version(
    api: &AdminApi,
    request: Request<wire::RaiseEngineVersionRequest>,
) -> Result<wire::RaiseEngineVersionResponse, Status> {
    let to = request.into_inner().to;
    let engine_version = api
        .admin
        .raise_engine_version(to)
        .await
        .map_err(convert_error)?;
    Ok(wire::RaiseEngineVersionResponse { engine_version })
}

pub(super) async fn take_mark(
    api: &AdminApi,
    _: Request<wire::TakeMarkRequest>,
) -> Result<wire::TakeMarkResponse, Status> {
    let index = api.admin.take_mark().await.map_err(convert_error)?;
    Ok(wire::TakeMarkResponse { index })
}

pub(super) async fn backup(
    api: &AdminApi,
    request: Request<wire::BackupRequest>,
) -> Result<BackupStream, Status> {
    let request = request.into_inner();
    let limit = steadfast_storage::state::BackupWriter::MAX_HELD_FILES;
    if request.held.len() > limit {
        let text = format!("a backup request names at most {limit} files");
        return Err(Status::invalid_argument(text));
    }
    let parts = api.admin.update_backup(request).await;
    parts.map_err(convert_error)
}

pub(super) async fn digest(
    api: &AdminApi,
    _: Request<wire::DigestRequest>,
) -> Result<wire::DigestResponse, Status> {
    Ok(wire::DigestResponse {
        digests: api.admin.digests(),
    })
}

pub(super) async fn get_config(
    api: &AdminApi,
    _: Request<wire::GetConfigRequest>,
) -> Result<wire::GetConfigResponse, Status> {
    let view = api.read().await?;
    let values = namespace::settings(&view).map_err(|fault| convert_fault(&fault))?;
    Ok(wire::GetConfigResponse { values })
}

pub(super) async fn set_config(
    api: &AdminApi,
    request: Request<wire::SetConfigRequest>,
) -> Result<wire::SetConfigResponse, Status> {
    note(&request, &request.get_ref().key);
    let wire::SetConfigRequest { key, value } = request.into_inner();
    // A follower refuses the proposal, and its own secrets do not count.
    if let Some(json) = value.as_ref().filter(|_| api.shard.is_leader()) {
        let obstacle = crate::notification::find_obstacle(&api.shard, &key, json);
        let obstacle = obstacle.map_err(|fault| convert_fault(&fault))?;
        if let Some(why) = obstacle.or_else(|| packs::find_obstacle(&api.shard, &key, json)) {
            return Err(Status::invalid_argument(why));
        }
    }
    let mutation = Mutation::SetConfig { key, value };
    api.propose_without_reply(Class::Drains, mutation).await?;
    Ok(wire::SetConfigResponse {})
}

/// Reads this node's own applied state, never the leader's.
pub(super) async fn local_history(
    api: &AdminApi,
    request: Request<wire::LocalHistoryRequest>,
) -> Result<wire::LocalHistoryResponse, Status> {
    note(&request, &request.get_ref().workflow_id);
    let request = request.into_inner();
    let execution = WorkflowExecution {
        workflow_id: request.workflow_id,
        run_id: request.run_id,
    };
    let target = validate::execution(&request.namespace, Some(&execution))?;
    let view = api.shard.view();
    let to_status = |fault| convert_fault(&fault);
    let namespace = namespace::by_name(&view, &request.namespace)
        .map_err(to_status)?
        .ok_or_else(|| super::status::namespace_not_found(&request.namespace))?;
    let run = resolve(&view, namespace.number, &target.workflow_id, &target.run_id)
        .map_err(to_status)?
        .map_err(convert_refusal)?;
    let (applied, moved) = (view.applied(), run.is_moved());
    let (view, run) = packs::whole(&api.shard.core, view, run).await?;
    let (mut events, mut from) = (BytesMut::new(), 1);
    loop {
        let page = history::forward(&view, &run, from, run.next_event_id - 1, PAGE_BATCHES_MAX)
            .map_err(to_status)?;
        events.extend_from_slice(&page.events);
        match page.next {
            Some(next) => from = next,
            None => break,
        }
        tokio::task::yield_now().await;
    }
    Ok(wire::LocalHistoryResponse {
        applied,
        run_id: run.run_id.clone(),
        history: Bytes::from(events),
        moved,
    })
}

pub(super) async fn update_member(
    api: &AdminApi,
    request: Request<wire::UpdateMemberRequest>,
) -> Result<wire::UpdateMemberResponse, Status> {
    note(&request, request.get_ref().id);
    let wire::UpdateMemberRequest { id, raft_address } = request.into_inner();
    let updated = api.admin.update_member(id, &raft_address).await;
    updated.map_err(convert_error)?;
    Ok(wire::UpdateMemberResponse {})
}
