//! Linearizable reads. Readers that arrive during a round of confirmation share the next round.

use crate::peer::NodeId;
use crate::types::Raft;
use crate::watchdog::Watchdog;
use openraft::ReadPolicy;
use openraft::errors::{LinearizableReadError, RaftError};
use tokio::sync::{mpsc, oneshot};

/// Limits the readers that wait for the next round. Each reader belongs to a client's call.
const QUEUE: usize = 8192;

/// The reason why there is no read index.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// This node does not lead.
    #[error("not the leader")]
    NotLeader {
        /// The current leader, if known.
        leader: Option<NodeId>,
    },
    /// A majority did not confirm the leadership in time.
    #[error("no majority answers")]
    NoQuorum,
    #[error("too many readers wait")]
    Full,
    /// This node is stopping.
    #[error("raft has stopped")]
    Stopped,
}

type Reader = oneshot::Sender<Result<u64, ReadError>>;

/// Sends readers to the task that asks Raft for the read index.
#[derive(Debug, Clone)]
pub(crate) struct ReadIndex(mpsc::Sender<Reader>);

impl ReadIndex {
    /// Starts the task. The task ends when the last clone is dropped.
    pub(crate) fn start(raft: Raft) -> ReadIndex {
        let (readers, queue) = mpsc::channel(QUEUE);
        Watchdog::current().task("read index", run(raft, queue));
        ReadIndex(readers)
    }

    /// Returns the index that must be applied before a read that begins now.
    pub(crate) async fn get(&self) -> Result<u64, ReadError> {
        let (reader, answered) = oneshot::channel();
        self.0.try_send(reader).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ReadError::Full,
            mpsc::error::TrySendError::Closed(_) => ReadError::Stopped,
        })?;
        answered.await.unwrap_or(Err(ReadError::Stopped))
    }
}

async fn run(raft: Raft, mut queue: mpsc::Receiver<Reader>) {
    let mut readers = Vec::new();
    // Only readers that arrived before a round begins may share the round.
    while queue.recv_many(&mut readers, QUEUE).await > 0 {
        let index = round(&raft).await;
        for reader in readers.drain(..) {
            drop(reader.send(index.clone()));
        }
    }
}

async fn round(raft: &Raft) -> Result<u64, ReadError> {
    // Never relies on the leader's lease, because a follower that restarts forgets the lease that
    // it granted.
    match raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
        Ok(linearizer) => Ok(linearizer.read_log_id().index()),
        Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(forward))) => {
            Err(ReadError::NotLeader {
                leader: forward.leader_id,
            })
        }
        Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
            Err(ReadError::NoQuorum)
        }
        Err(RaftError::Fatal(_)) => Err(ReadError::Stopped),
    }
}
