//! The handshake at the start of a lane. Checks that the two nodes belong together.

use crate::config::RaftOptions;
use crate::exchange::StatusExchange;
use crate::peer::{NodeId, uuid_bytes, uuid_from};
use crate::transport::{CONNECT_TIMEOUT, Lane, LinkError, RefusedReason, Transport, Wire};
use crate::types::Types;
use crate::wire::{Body, frame};
use futures::StreamExt;
use openraft::RaftMetrics;
use openraft::async_runtime::WatchReceiver;
use openraft::type_config::alias::WatchReceiverOf;
use std::ops::RangeInclusive;
use std::sync::{Arc, OnceLock};
use steadfast_net::PeerCertificate;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::time::timeout;
use uuid::Uuid;

/// Versions of the frame protocol that this program speaks. During an upgrade, two nodes use the
/// newest version that both know. The oldest version remains that of the first release. Additions
/// of the newest version are sent only to peers that know it.
const VERSIONS: RangeInclusive<u32> = 2..=2;
/// The node id to use when only a node's address is known.
pub(crate) const ANY_NODE: NodeId = 0;

/// The identity that this node presents on every lane.
#[derive(Debug, Clone)]
pub(crate) struct Identity {
    pub(crate) cluster_name: String,
    /// Provides the cluster's id once this node has a state.
    pub(crate) status: Arc<dyn StatusExchange>,
    pub(crate) group: u64,
    pub(crate) node_id: NodeId,
    pub(crate) node_uuid: Uuid,
    pub(crate) members: Directory,
}

impl Identity {
    pub(crate) fn of(options: &RaftOptions, status: Arc<dyn StatusExchange>) -> Identity {
        Identity {
            cluster_name: options.cluster_name.clone(),
            status,
            group: options.group,
            node_id: options.node_id,
            node_uuid: options.peer.node_uuid,
            members: Directory::default(),
        }
    }
}

/// Finds the members' addresses in the newest membership, once Raft runs.
#[derive(Clone, Default)]
pub(crate) struct Directory(pub(crate) OnceLock<WatchReceiverOf<Types, RaftMetrics<Types>>>);

impl std::fmt::Debug for Directory {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("Directory")
    }
}

impl Directory {
    fn raft_address(&self, id: NodeId, uuid: Uuid) -> Option<String> {
        let metrics = self.0.get()?.borrow_watched();
        let member = metrics.membership_config.get_node(&id)?;
        (member.node_uuid == uuid && !uuid.is_nil()).then(|| member.raft_address.clone())
    }

    /// Returns a target with its member's present address. openraft keeps the one that it saw first.
    pub(crate) fn present(&self, target: &Target) -> Target {
        let address = self.raft_address(target.node_id, target.node_uuid);
        Target {
            address: address.unwrap_or_else(|| target.address.clone()),
            ..*target
        }
    }
}

/// The node that a lane should reach.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Target {
    /// [`ANY_NODE`] while only the address is known.
    pub(crate) node_id: NodeId,
    pub(crate) address: String,
    /// The uuid from the membership, or nil while not known.
    pub(crate) node_uuid: Uuid,
}

pub(crate) fn refused(reason: RefusedReason, message: String) -> LinkError {
    LinkError::Refused { reason, message }
}

/// Opens a lane and checks that the expected node answers.
pub(crate) async fn open(
    transport: &dyn Transport,
    me: &Identity,
    target: &Target,
    lane: Lane,
) -> Result<Wire, LinkError> {
    let target = me.members.present(target);
    timeout(CONNECT_TIMEOUT, greet(transport, me, &target, lane))
        .await
        .unwrap_or_else(|_| {
            Err(LinkError::Unreachable(format!(
                "no connection within {CONNECT_TIMEOUT:?}"
            )))
        })
}

async fn greet(
    transport: &dyn Transport,
    me: &Identity,
    target: &Target,
    lane: Lane,
) -> Result<Wire, LinkError> {
    let mut wire = transport.connect(&target.address, lane).await?;
    let hello = proto::Hello {
        version: *VERSIONS.start(),
        newest_version: *VERSIONS.end(),
        lane: lane.number(),
        cluster_name: me.cluster_name.clone(),
        cluster_id: me.status.cluster_id(),
        group: me.group,
        from: me.node_id,
        from_uuid: uuid_bytes(me.node_uuid),
        to: target.node_id,
    };
    wire.sender
        .send(frame(Body::Hello(hello)))
        .await
        .map_err(|_| LinkError::Broken)?;
    let answer = wire.receiver.next().await.and_then(|frame| frame.body);
    match answer {
        Some(Body::Welcome(welcome)) => check_welcome(&welcome, me, target).map(|()| wire),
        Some(Body::Refused(no)) => Err(refused(no.reason(), no.message)),
        Some(_) => Err(LinkError::Protocol("no welcome".to_owned())),
        None => Err(LinkError::Broken),
    }
}

fn check_welcome(
    welcome: &proto::Welcome,
    me: &Identity,
    target: &Target,
) -> Result<(), LinkError> {
    let there = uuid_from(&welcome.node_uuid);
    if target.node_id != ANY_NODE && welcome.node_id != target.node_id {
        let message = format!(
            "node {} is at {}, not node {}",
            welcome.node_id, target.address, target.node_id
        );
        return Err(refused(RefusedReason::Node, message));
    }
    if there == me.node_uuid {
        let message = format!("{} is this node itself", target.address);
        return Err(refused(RefusedReason::Self_, message));
    }
    if !target.node_uuid.is_nil() && there != target.node_uuid {
        let message = format!(
            "node {} at {} is not the member of that id: it has another data directory",
            target.node_id, target.address
        );
        return Err(refused(RefusedReason::Uuid, message));
    }
    Ok(())
}

/// A peer that has passed the handshake.
#[derive(Debug)]
pub(crate) struct Caller {
    pub(crate) node_id: NodeId,
    pub(crate) lane: Lane,
}

/// Answers the handshake of a peer that opens a lane. `known` returns the uuid that the membership
/// has for a node id, if there is one.
pub(crate) async fn receive(
    wire: &mut Wire,
    me: &Identity,
    certificate: Option<PeerCertificate>,
    known: impl Fn(NodeId) -> Option<Uuid>,
) -> Result<Caller, LinkError> {
    let first = timeout(CONNECT_TIMEOUT, wire.receiver.next()).await;
    let Ok(Some(proto::Frame {
        body: Some(Body::Hello(hello)),
    })) = first
    else {
        return Err(LinkError::Protocol("no hello".to_owned()));
    };
    let verdict = check_hello(&hello, me, known)
        .and_then(|caller| check_name(&hello, me, certificate.as_ref()).map(|()| caller));
    let answer = match &verdict {
        Ok(_) => Body::Welcome(proto::Welcome {
            node_id: me.node_id,
            node_uuid: uuid_bytes(me.node_uuid),
            version: agreed(&hello).unwrap_or_default(),
        }),
        Err((reason, message)) => Body::Refused(proto::Refused {
            reason: (*reason).into(),
            message: message.clone(),
        }),
    };
    wire.sender
        .send(frame(answer))
        .await
        .map_err(|_| LinkError::Broken)?;
    verdict.map_err(|(reason, message)| refused(reason, message))
}

/// Refuses a member whose certificate lacks the host of its Raft address. A node that joins has no
/// address yet; the leader checks its certificate when it connects to that node.
fn check_name(
    hello: &proto::Hello,
    me: &Identity,
    certificate: Option<&PeerCertificate>,
) -> Result<(), (RefusedReason, String)> {
    let Some(certificate) = certificate else {
        return Ok(());
    };
    let id = hello.from;
    match me.members.raft_address(id, uuid_from(&hello.from_uuid)) {
        Some(address) if !certificate.names(&address) => Err((
            RefusedReason::Protocol,
            format!("the peer certificate of node {id} lacks the host of its address {address}"),
        )),
        Some(_) | None => Ok(()),
    }
}

/// Returns the newest version that both sides speak.
fn agreed(hello: &proto::Hello) -> Option<u32> {
    let newest = hello.newest_version.max(hello.version).min(*VERSIONS.end());
    (newest >= hello.version && VERSIONS.contains(&newest)).then_some(newest)
}

fn check_hello(
    hello: &proto::Hello,
    me: &Identity,
    known: impl Fn(NodeId) -> Option<Uuid>,
) -> Result<Caller, (RefusedReason, String)> {
    let uuid = uuid_from(&hello.from_uuid);
    if agreed(hello).is_none() {
        let message = format!(
            "node {} speaks versions {} to {} of the protocol between nodes, and node {} speaks \
             {} to {}",
            hello.from,
            hello.version,
            hello.newest_version.max(hello.version),
            me.node_id,
            VERSIONS.start(),
            VERSIONS.end()
        );
        return Err((RefusedReason::Version, message));
    }
    if hello.cluster_name != me.cluster_name {
        let message = format!(
            "this is cluster {:?}, not {:?}",
            me.cluster_name, hello.cluster_name
        );
        return Err((RefusedReason::Cluster, message));
    }
    // A node without a state does not belong to a cluster yet, so its cluster id is empty.
    let cluster_id = me.status.cluster_id();
    if !hello.cluster_id.is_empty() && !cluster_id.is_empty() && hello.cluster_id != cluster_id {
        let message = format!(
            "this is the cluster with the id {cluster_id}, not {}, though both are called {:?}",
            hello.cluster_id, me.cluster_name
        );
        return Err((RefusedReason::Cluster, message));
    }
    if hello.group != me.group {
        let message = format!("this is group {}, not {}", me.group, hello.group);
        return Err((RefusedReason::Group, message));
    }
    if hello.from == me.node_id || uuid == me.node_uuid {
        let message = format!("node {} must not connect to itself", me.node_id);
        return Err((RefusedReason::Self_, message));
    }
    let by_address = hello.to == ANY_NODE && hello.lane != Lane::Append.number();
    if hello.to != me.node_id && !by_address {
        let message = format!("this is node {}, not node {}", me.node_id, hello.to);
        return Err((RefusedReason::Node, message));
    }
    // A node that lost its disk must not return under its old id: it may have given votes and
    // acknowledged entries that are lost.
    if known(hello.from).is_some_and(|known| !known.is_nil() && known != uuid) {
        let message = format!("node {} is known with another data directory", hello.from);
        return Err((RefusedReason::Uuid, message));
    }
    match Lane::from_number(hello.lane) {
        Some(lane) => Ok(Caller {
            node_id: hello.from,
            lane,
        }),
        None => Err((
            RefusedReason::Protocol,
            format!("unknown lane {}", hello.lane),
        )),
    }
}
