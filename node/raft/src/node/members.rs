//! The changes of the membership that an operator asks for.

use super::RaftNode;
use crate::exchange::peer_of;
use crate::handshake::Target;
use crate::membership::{self, MembershipError};
use crate::peer::NodeId;
use crate::types::Raft;
use steadfast_proto::internal::raft::v1 as proto;
use uuid::Uuid;

impl RaftNode {
    /// Adds the new node that listens at `address` as a learner, and asks that node for its other
    /// addresses. Returns when the change is committed. The new node catches up later.
    pub async fn add_learner_at(&self, id: NodeId, address: &str) -> Result<(), MembershipError> {
        let exchange = self.ask_node(id, address).await?;
        let new = exchange.pristine || exchange.joins;
        if !new && !self.members().peers.contains_key(&id) {
            return Err(MembershipError::Refused(format!(
                "node {id} at {address} has data already; a node that joins begins with an empty \
                 --data-dir"
            )));
        }
        let peer = peer_of(&exchange);
        let machine = self.inner.machine.clone();
        self.change(move |raft| async move {
            membership::begin_learner(&raft, &machine, id, peer).await
        })
        .await
    }

    /// Gives a vote to a learner that has caught up.
    pub async fn promote(&self, id: NodeId) -> Result<(), MembershipError> {
        let exchanger = self.exchanger().clone();
        self.change(move |raft| async move { membership::promote(&raft, &exchanger, id).await })
            .await
    }

    /// Removes a member for good. Its id cannot be used again.
    pub async fn remove(&self, id: NodeId) -> Result<(), MembershipError> {
        let exchanger = self.exchanger().clone();
        self.change(move |raft| async move { membership::remove(&raft, &exchanger, id).await })
            .await
    }

    /// Runs a membership change to its end even if the caller drops the future, because a change
    /// must not stop half-way.
    pub(super) async fn change<F>(
        &self,
        change: impl FnOnce(Raft) -> F + Send + 'static,
    ) -> Result<(), MembershipError>
    where
        F: Future<Output = Result<(), MembershipError>> + Send + 'static,
    {
        let Ok(guard) = self.inner.changing.clone().try_lock_owned() else {
            return Err(MembershipError::InProgress);
        };
        let raft = self.inner.raft.clone();
        let task = self.task("membership change", async move {
            let result = change(raft).await;
            drop(guard);
            result
        });
        task.await.unwrap_or(Err(MembershipError::Stopped))
    }

    /// Takes the addresses of a member from that member, which already listens at `address`.
    pub async fn update_member(&self, id: NodeId, address: &str) -> Result<(), MembershipError> {
        let peer = match id == self.id() {
            true => self.peer().clone(),
            false => peer_of(&self.ask_node(id, address).await?),
        };
        if peer.raft_address != address {
            let mut others = self
                .members()
                .peers
                .into_iter()
                .filter(|(other, _)| *other != id);
            if let Some((other, _)) = others.find(|(_, peer)| peer.raft_address == address) {
                return Err(MembershipError::Refused(format!(
                    "{address} is node {other}; check the address"
                )));
            }
            return Err(MembershipError::Refused(format!(
                "node {id} says that its Raft address is {}; start it with \
                 --advertise-raft-address {address}",
                peer.raft_address
            )));
        }
        let exchanger = self.exchanger().clone();
        self.change(
            move |raft| async move { membership::update(&raft, &exchanger, id, peer).await },
        )
        .await
    }

    async fn ask_node(
        &self,
        id: NodeId,
        address: &str,
    ) -> Result<proto::Exchange, MembershipError> {
        let target = Target {
            node_id: id,
            address: address.to_owned(),
            node_uuid: Uuid::nil(),
        };
        let exchanger = self.exchanger().clone();
        let asked = self.task("ask a node", async move {
            exchanger.exchange_with(&target).await
        });
        let asked = asked.await.map_err(|_| MembershipError::Stopped)?;
        asked.map_err(|error| MembershipError::Refused(format!("node {id} at {address}: {error}")))
    }
}
