//! Reads the log of a surviving node, and begins the log of a node that starts from a restored state.

use crate::encoding;
use crate::log_store::LogStore;
use crate::machine::Committed;
use crate::peer::{NodeId, Peer};
use crate::state_machine::committed;
use crate::types::{LeaderId, Membership, StoredMembership, Vote};
use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use steadfast_storage::log::{Log, Position};

/// The vote and the membership of each founding member of a restored cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredLog {
    /// The vote for the log. Ensures that no leader of the new cluster has a lower term than the
    /// restored state.
    pub vote: Bytes,
    /// The membership to store with the state's mark. Contains the founding members, all of them
    /// voters.
    pub membership: Bytes,
}

/// Returns the vote and the membership for a state at `position` and a cluster of `members`. The
/// data directories of the members must exist, because `members` contains their uuids.
///
/// # Errors
/// When there are no members.
pub fn restored_log(
    position: Position,
    members: BTreeMap<NodeId, Peer>,
) -> io::Result<RestoredLog> {
    let voters: BTreeSet<NodeId> = members.keys().copied().collect();
    if voters.is_empty() {
        return Err(io::Error::other("a cluster has members"));
    }
    let membership = Membership::new(vec![voters], members)
        .map_err(|error| io::Error::other(error.to_string()))?;
    let stored = StoredMembership::new(Some(encoding::log_id(position)), membership);
    let vote = Vote {
        leader_id: LeaderId {
            term: position.term,
            node_id: position.leader,
        },
        committed: false,
    };
    Ok(RestoredLog {
        vote: encoding::vote_bytes(&vote),
        membership: encoding::stored_membership_bytes(&stored),
    })
}

/// Returns about 1 MiB of the entries that follow `applied`, whether they are committed or not.
/// Returns no entries at the end of the log.
///
/// # Errors
/// When the log is damaged, or lacks the entry after `applied`.
pub fn entries_after(log: &Log, applied: Option<Position>) -> io::Result<Vec<Committed>> {
    // Positions are ordered by term first: a snapshot supersedes a longer log of an older leader.
    let Some(last) = log.last().filter(|last| Some(*last) > applied) else {
        return Ok(Vec::new());
    };
    let from = applied.map_or(0, |applied| applied.index + 1);
    let entries = LogStore::new(log.clone()).read(from, last.index + 1)?;
    Ok(entries.into_iter().map(committed).collect())
}

/// Returns the ids of the voters and learners in the membership of a state machine.
///
/// # Errors
/// When the bytes are no membership.
pub fn member_ids(membership: &[u8]) -> io::Result<BTreeSet<NodeId>> {
    let stored = encoding::stored_membership(membership)?;
    Ok(stored.nodes().map(|(id, _)| *id).collect())
}
