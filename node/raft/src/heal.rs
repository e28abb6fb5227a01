//! Lets a node with damaged files fetch a state from another member, before its Raft starts.
//!
//! A node whose log is whole has kept its promises. It takes any state that its log continues.
//!
//! A node whose log is damaged has lost votes and entries that others count on. It takes only a state
//! that the leader has marked after the request, and that a majority has committed without this
//! node. That state has each entry that the node ever helped to commit. And a candidate that still
//! holds its vote cannot win, because each majority has a member with a newer log.

mod serve;

pub(crate) use serve::serve;

use crate::apply_thread::blocking;
use crate::config::RaftOptions;
use crate::encoding;
use crate::exchange::NoStatus;
use crate::handshake::{self, ANY_NODE, Identity, Target};
use crate::log_store::LogStore;
use crate::machine::{Fault, SnapshotStage, WholeSnapshot};
use crate::peer::NodeId;
use crate::snapshot_receive::{next, receive_staged, reporting, send};
use crate::transport::{Lane, LinkError, RefusedReason, Transport, Wire};
use crate::types::{LeaderId, Payload, Vote};
use crate::wire::{self, Body};
use bytes::Bytes;
use futures::StreamExt;
use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use steadfast_storage::log::{Log, Position};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

/// The pause after a member could not help.
const RETRY_PAUSE: Duration = Duration::from_millis(200);
/// A node that waits says why at this interval.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// Limits the addresses that a node asks in turn. Members name further ones.
const ADDRESSES_MAX: usize = 32;
/// Limits the wait until the sender has read the last frame.
const CLOSE_LIMIT: Duration = Duration::from_secs(1);

/// The state that a damaged node can use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Need {
    /// The log is whole, and is purged up to this position.
    NotBefore(Option<Position>),
    /// The log is damaged.
    NewMark,
}

/// Begins to receive the files of a manifest. May block.
pub type Stage = Arc<dyn Fn(Bytes) -> Result<Box<dyn SnapshotStage>, Fault> + Send + Sync>;

/// A received and checked state.
#[derive(Debug)]
pub struct Fetched {
    pub from: String,
    pub position: Position,
    pub snapshot: WholeSnapshot,
}

/// The cluster does not know this node, so it cannot heal.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct NoMember(String);

/// Asks the nodes at `addresses` in turn, until one has sent its state.
///
/// # Errors
/// When the cluster has no member with this node's id and data directory.
pub async fn fetch(
    options: &RaftOptions,
    transport: &dyn Transport,
    mut addresses: VecDeque<String>,
    need: Need,
    stage: Stage,
) -> Result<Fetched, NoMember> {
    let mut logged_at = Instant::now();
    let mut reasons = BTreeMap::new();
    while let Some(address) = addresses.pop_front() {
        match ask(options, transport, &address, need, &stage).await {
            Ok(Ok(fetched)) => return Ok(fetched),
            Ok(Err(elsewhere)) => {
                let leader = elsewhere.leader_address;
                let is_new = !leader.is_empty() && leader != address;
                if is_new && !addresses.contains(&leader) {
                    addresses.truncate(ADDRESSES_MAX - 2);
                    addresses.push_front(leader);
                }
                reasons.insert(address.clone(), elsewhere.reason);
            }
            Err(LinkError::Refused {
                reason: RefusedReason::Uuid,
                message,
            }) => return Err(NoMember(message)),
            Err(error) => drop(reasons.insert(address.clone(), error.to_string())),
        }
        addresses.push_back(address);
        if logged_at.elapsed() >= WAIT_LOG_INTERVAL {
            logged_at = Instant::now();
            let answers = std::mem::take(&mut reasons);
            match need {
                Need::NotBefore(_) => tracing::warn!(
                    ?answers,
                    "this node needs another member to heal its files; start the other nodes, or \
                     name a member's Raft address with --join"
                ),
                Need::NewMark => tracing::warn!(
                    ?answers,
                    "this node needs a leader with a majority to heal its files; start the other \
                     nodes. Only if the logs of a majority are damaged, recover from a whole node \
                     with `steadfast restore --from-data-dir`"
                ),
            }
        }
        sleep(RETRY_PAUSE).await;
    }
    Err(NoMember("this node knows no other member".to_owned()))
}

async fn ask(
    options: &RaftOptions,
    transport: &dyn Transport,
    address: &str,
    need: Need,
    stage: &Stage,
) -> Result<Result<Fetched, proto::FetchElsewhere>, LinkError> {
    let identity = Identity::of(options, Arc::new(NoStatus));
    let target = Target {
        node_id: ANY_NODE,
        address: address.to_owned(),
        node_uuid: Uuid::nil(),
    };
    let mut wire = handshake::open(transport, &identity, &target, Lane::Snapshot).await?;
    let not_before = match need {
        Need::NotBefore(position) => position.map(encoding::log_id),
        Need::NewMark => None,
    };
    let request = proto::Fetch {
        not_before: not_before.as_ref().map(wire::log_id_to),
        new_mark: need == Need::NewMark,
    };
    send(&mut wire, Body::Fetch(request)).await?;
    let offer = loop {
        match next(&mut wire).await? {
            Body::Received(_) => {}
            Body::Offer(offer) => break offer,
            Body::Elsewhere(elsewhere) => return Ok(Err(elsewhere)),
            Body::Refused(no) => return Err(handshake::refused(no.reason(), no.message)),
            Body::Failed(message) => return Err(LinkError::Failed(message)),
            _ => return Err(LinkError::Protocol("no offer of a state".to_owned())),
        }
    };
    let last = offer.last_log_id.as_ref().map(wire::log_id_from);
    let Some(last) = last.filter(|last| Some(*last) >= not_before) else {
        return Err(LinkError::Protocol("an offer of an old state".to_owned()));
    };
    let received = receive(&mut wire, options, offer.manifest, stage.clone()).await;
    let answer = match &received {
        Ok(_) => Body::Installed(proto::SnapshotInstalled { vote: offer.vote }),
        Err(error) => Body::Failed(error.to_string()),
    };
    if send(&mut wire, answer).await.is_ok() {
        drop(timeout(CLOSE_LIMIT, wire.receiver.next()).await);
    }
    Ok(Ok(Fetched {
        from: target.address,
        position: encoding::position(&last),
        snapshot: received?,
    }))
}

async fn receive(
    wire: &mut Wire,
    options: &RaftOptions,
    manifest: Bytes,
    stage: Stage,
) -> Result<WholeSnapshot, LinkError> {
    let staged = blocking(options.apply, move || stage(manifest));
    let staged = reporting(&wire.sender, staged).await;
    let staged = staged.map_err(|error| LinkError::Failed(error.to_string()))?;
    let staged = staged.map_err(|error| LinkError::Failed(error.to_string()))?;
    let missing = staged.missing();
    let rests = missing.iter().map(|file| file.length - file.offset);
    let bytes = rests.fold(0, u64::saturating_add);
    tracing::info!(files = missing.len(), bytes, "fetching state files");
    receive_staged(wire, options.apply, staged, |_| ()).await
}

/// Returns the Raft addresses in a state's membership and in the memberships of a log.
///
/// # Errors
/// When the log cannot be read.
pub fn known_members(membership: &[u8], log: Option<&Log>) -> io::Result<BTreeMap<NodeId, String>> {
    let mut memberships = vec![
        encoding::stored_membership(membership)?
            .membership()
            .clone(),
    ];
    if let Some(log) = log {
        let store = LogStore::new(log.clone());
        let (mut from, to) = store.clamp_range(&..);
        while from < to {
            for entry in store.read(from, to)? {
                from += 1;
                if let Payload::Membership(membership) = entry.payload {
                    memberships.push(membership);
                }
            }
        }
    }
    let nodes = memberships.iter().flat_map(|membership| membership.nodes());
    let addresses = nodes.map(|(id, peer)| (*id, peer.raft_address.clone()));
    Ok(addresses.collect())
}

/// Returns the vote of a new log that begins after `position`, or `None` if the old log continues
/// that position. An old log that does not has no committed entry after it.
///
/// # Errors
/// When the old log cannot be read.
pub fn vote_of_new_log(old: Option<&Log>, position: Position) -> io::Result<Option<Bytes>> {
    let leader_id = LeaderId {
        term: position.term,
        node_id: position.leader,
    };
    let mut vote = Vote {
        leader_id,
        committed: false,
    };
    if let Some(log) = old {
        let entries = log.read(position.index, position.index + 1, 0);
        let entry = entries.map_err(io::Error::other)?.pop();
        if entry.map(|entry| entry.position).or(log.purged()) == Some(position) {
            return Ok(None);
        }
        let own = log.vote().map(|bytes| encoding::vote(&bytes)).transpose()?;
        vote = own.filter(|own| *own > vote).unwrap_or(vote);
    }
    Ok(Some(encoding::vote_bytes(&vote)))
}
