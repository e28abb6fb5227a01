//! Transports of frames between nodes: gRPC in production, memory in simulations. Transports do not
//! interpret the frames.

pub mod grpc;
pub mod memory;

use futures::Stream;
use futures::future::BoxFuture;
use std::fmt::Debug;
use std::pin::Pin;
use std::time::Duration;
use steadfast_proto::internal::raft::v1 as proto;
use tokio::sync::mpsc;

pub use proto::{Frame, RefusedReason};

/// Limits the frames that a lane queues before its writer waits. Together with the byte limit of an
/// append session, this limits the memory of a lane.
pub const LANE_FRAMES: usize = 64;
/// The largest frame. A batch of entries has about 1 MiB, but a single entry may be larger.
pub const MAX_FRAME_BYTES: usize = 16 << 20;
/// Limits the time for a connection and its handshake.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The purpose of a lane. Each lane has its own connection, so that a full lane does not delay the
/// others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lane {
    /// Log entries, pipelined.
    Append,
    /// Heartbeats, votes, leader transfers and status exchanges.
    Control,
    Snapshot,
}

impl Lane {
    pub(crate) fn number(self) -> u32 {
        match self {
            Lane::Append => 1,
            Lane::Control => 2,
            Lane::Snapshot => 3,
        }
    }

    pub(crate) fn from_number(number: u32) -> Option<Lane> {
        [Lane::Append, Lane::Control, Lane::Snapshot]
            .into_iter()
            .find(|l| l.number() == number)
    }
}

/// The reason why a call to a peer failed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum LinkError {
    /// The connection could not be opened.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// One of the two nodes refused the connection.
    #[error("refused: {message}")]
    Refused {
        /// The reason as a code for programs.
        reason: RefusedReason,
        /// The reason as a text for people.
        message: String,
    },
    /// The connection broke.
    #[error("the connection broke")]
    Broken,
    /// The peer did not answer in time.
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    /// The peer answered with a failure.
    #[error("the peer failed: {0}")]
    Failed(String),
    /// The peer sent a frame that is not allowed at this point.
    #[error("protocol: {0}")]
    Protocol(String),
    #[error("too many calls wait for this peer")]
    Busy,
}

/// One end of a lane, with ordered frames in both directions. `receiver` ends when the lane breaks.
/// Dropping a wire closes the lane.
pub struct Wire {
    /// Frames to the other end.
    pub sender: mpsc::Sender<Frame>,
    /// Frames from the other end.
    pub receiver: Pin<Box<dyn Stream<Item = Frame> + Send>>,
}

impl Debug for Wire {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Wire")
    }
}

/// Opens lanes to peers.
pub trait Transport: Send + Sync + Debug + 'static {
    /// Connects to the peer port at `address` (`HOST:PORT`). The caller must limit the time.
    fn connect(&self, address: &str, lane: Lane) -> BoxFuture<'static, Result<Wire, LinkError>>;
}
