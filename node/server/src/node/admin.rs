//! The admin service of a node, for operators.

use super::backup::Backups;
use crate::api::{Admin, AdminError, BackupStream};
use crate::shard::{RaiseError, Shard, Unavailable};
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_engine::{hold, quarantine};
use steadfast_proto::internal::admin::v1 as wire;
use steadfast_raft::{MembershipError, Peer, RaftNode};

/// A peer without contact for this long is shown as unreachable.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(3);
const TRANSFER_LIMIT: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct NodeAdmin {
    cluster_name: String,
    shard: Shard,
    raft: RaftNode,
    backups: Backups,
}

impl NodeAdmin {
    pub(crate) fn new(cluster_name: String, shard: Shard, raft: RaftNode) -> Self {
        Self {
            backups: Backups::new(shard.clone(), raft.id(), cluster_name.clone()),
            cluster_name,
            shard,
            raft,
        }
    }

    /// Returns an error with the leader's address when this node is not the leader.
    fn require_leader(&self) -> Result<(), AdminError> {
        if self.raft.leadership().borrow().is_leader {
            return Ok(());
        }
        Err(AdminError::NotLeader(
            self.shard.leader_grpc_address().unwrap_or_default(),
        ))
    }

    fn convert_unavailable(&self, why: Unavailable) -> AdminError {
        match why {
            Unavailable::NotLeader => {
                AdminError::NotLeader(self.shard.leader_grpc_address().unwrap_or_default())
            }
            Unavailable::NoLeader
            | Unavailable::Unknown
            | Unavailable::Overloaded
            | Unavailable::Full(..)
            | Unavailable::DiskLow
            | Unavailable::Held
            | Unavailable::StatesDiffer
            | Unavailable::Stopping
            | Unavailable::DeadlineExceeded => AdminError::Unknown(why.to_string()),
        }
    }

    fn convert_error(&self, error: MembershipError) -> AdminError {
        match error {
            MembershipError::NotLeader { .. } => {
                AdminError::NotLeader(self.shard.leader_grpc_address().unwrap_or_default())
            }
            MembershipError::InProgress
            | MembershipError::Refused(_)
            | MembershipError::NotCaughtUp(_)
            | MembershipError::Stopped => AdminError::Refused(error.to_string()),
            MembershipError::Unknown => AdminError::Unknown(error.to_string()),
        }
    }

    fn own_status(&self, leads: bool, voter: bool) -> wire::NodeStatus {
        let progress = self.raft.progress();
        let snapshot = self.raft.receiving().unwrap_or_default();
        wire::NodeStatus {
            member: Some(member(self.raft.id(), self.raft.peer())),
            role: role(leads, voter),
            applied: progress.applied.unwrap_or_default(),
            committed: progress.committed.unwrap_or_default(),
            reachable: true,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            newest_engine_version: self
                .shard
                .newest_engine_version(self.raft.id())
                .unwrap_or_default(),
            snapshot_received_bytes: snapshot.received_bytes,
            snapshot_needed_bytes: snapshot.needed_bytes,
        }
    }
}

fn role(leads: bool, voter: bool) -> String {
    let role = if leads {
        "leader"
    } else if voter {
        "follower"
    } else {
        "learner"
    };
    role.to_owned()
}

fn member(id: u64, peer: &Peer) -> wire::Member {
    wire::Member {
        id,
        raft_address: peer.raft_address.clone(),
        grpc_address: peer.grpc_address.clone(),
        node_uuid: peer.node_uuid.to_string(),
        http_address: peer.http_address.clone(),
    }
}

#[tonic::async_trait]
impl Admin for NodeAdmin {
    async fn status(&self) -> wire::StatusResponse {
        let leadership = self.raft.leadership().borrow().clone();
        let leader = leadership.leader.map_or(0, |leader| leader.id);
        let members = self.raft.members();
        let voter = members.voters.contains(&self.raft.id());
        let mut nodes = vec![self.own_status(leadership.is_leader, voter)];
        for peer in self.raft.peers() {
            nodes.push(wire::NodeStatus {
                member: Some(member(peer.id, &peer.peer)),
                role: role(peer.id == leader, peer.voter),
                applied: peer.matched.unwrap_or_default(),
                committed: 0,
                reachable: peer.last_contact.is_some_and(|ago| ago < UNREACHABLE_AFTER),
                version: String::new(),
                newest_engine_version: self
                    .shard
                    .newest_engine_version(peer.id)
                    .unwrap_or_default(),
                snapshot_received_bytes: 0,
                snapshot_needed_bytes: 0,
            });
        }
        nodes.sort_by_key(|node| node.member.as_ref().map(|member| member.id));
        let meta = namespace::meta(&self.shard.view()).unwrap_or_default();
        wire::StatusResponse {
            cluster_id: meta.cluster_id,
            engine_version: meta.engine_version,
            cluster_name: self.cluster_name.clone(),
            node_id: self.raft.id(),
            leader,
            term: leadership.term,
            nodes,
        }
    }

    async fn health(&self) -> wire::HealthResponse {
        let (reach, serves) = tokio::join!(self.raft.probe(), self.shard.serves());
        let leader = self.raft.leadership().borrow().leader.clone();
        let has_leader = leader.is_some_and(|leader| !reach.unreachable.contains_key(&leader.id));
        let ready = serves && has_leader && reach.has_majority();
        let node_id = self.raft.id();
        let mut problems = reach.problems();
        if !ready && reach.has_majority() {
            let why = if self.shard.is_sound() {
                "it knows no working leader"
            } else {
                "the states of the nodes differ"
            };
            problems.push(format!("node {node_id} does not serve: {why}"));
        }
        problems.extend(self.shard.disk_problems());
        if hold::find(&self.shard.view()).is_ok_and(|found| found.is_some()) {
            problems.push(hold::TEXT.to_owned());
        }
        if quarantine::list(&self.shard.view(), 0, 1).is_ok_and(|runs| !runs.is_empty()) {
            problems.push(
                "executions are quarantined: see `steadfast cluster quarantine list`".to_owned(),
            );
        }
        wire::HealthResponse {
            node_id,
            ready,
            begun: reach.has_begun(),
            voters: reach.voters().into_iter().collect(),
            unreachable: reach.unreachable.keys().copied().collect(),
            has_majority: reach.has_majority(),
            changes_members: reach.changes_members(),
            problems,
        }
    }

    async fn add_member(&self, member: wire::Member) -> Result<(), AdminError> {
        self.require_leader()?;
        let reach = self.raft.probe().await;
        if !reach.has_majority() {
            return Err(AdminError::Refused(reach.problems().join("; ")));
        }
        self.raft
            .add_learner_at(member.id, &member.raft_address)
            .await
            .map_err(|error| self.convert_error(error))
    }

    async fn promote_member(&self, id: u64) -> Result<(), AdminError> {
        self.raft
            .promote(id)
            .await
            .map_err(|error| self.convert_error(error))
    }

    async fn update_member(&self, id: u64, raft_address: &str) -> Result<(), AdminError> {
        self.require_leader()?;
        let updated = self.raft.update_member(id, raft_address).await;
        updated.map_err(|error| self.convert_error(error))
    }

    async fn remove_member(&self, id: u64) -> Result<(), AdminError> {
        self.raft
            .remove(id)
            .await
            .map_err(|error| self.convert_error(error))
    }

    async fn transfer_leader(&self, to: u64) -> Result<(), AdminError> {
        self.require_leader()?;
        if to == self.raft.id() {
            // This node is the leader already.
            return Ok(());
        }
        if to != 0 && !self.raft.members().voters.contains(&to) {
            return Err(AdminError::Refused(format!(
                "node {to} is no voter; see `steadfast cluster status`"
            )));
        }
        // A hand-over to a dead node leaves the cluster without a leader until the next election.
        if to != 0
            && let Some(dead) = self.raft.probe().await.unreachable.get(&to)
        {
            return Err(AdminError::Refused(dead.to_string()));
        }
        if self
            .shard
            .hand_over((to != 0).then_some(to), TRANSFER_LIMIT)
            .await
        {
            return Ok(());
        }
        Err(AdminError::Refused(
            "no other node took over in time".to_owned(),
        ))
    }

    async fn raise_engine_version(&self, to: u32) -> Result<u32, AdminError> {
        self.require_leader()?;
        match self.shard.raise_engine_version(to).await {
            Ok(version) => Ok(version),
            Err(RaiseError::Unavailable(why)) => Err(self.convert_unavailable(why)),
            Err(
                error @ (RaiseError::Refused(_) | RaiseError::Engine(_) | RaiseError::Fault(_)),
            ) => Err(AdminError::Refused(error.to_string())),
        }
    }

    async fn take_mark(&self) -> Result<u64, AdminError> {
        self.require_leader()?;
        self.shard
            .take_mark()
            .await
            .map_err(|why| self.convert_unavailable(why))
    }

    async fn back_up(&self, index: u64, bytes_per_second: u64) -> Result<BackupStream, AdminError> {
        let request = wire::BackupRequest {
            index,
            bytes_per_second,
            ..wire::BackupRequest::default()
        };
        self.update_backup(request).await
    }

    async fn update_backup(
        &self,
        request: wire::BackupRequest,
    ) -> Result<BackupStream, AdminError> {
        self.backups.begin(request).await
    }

    fn digests(&self) -> Vec<wire::MarkDigest> {
        let digests = self.shard.store().digests();
        let digest = |mark: steadfast_storage::state::MarkDigest| wire::MarkDigest {
            index: mark.position.index,
            digest: mark.digest.to_be_bytes().to_vec().into(),
        };
        digests.into_iter().map(digest).collect()
    }
}
