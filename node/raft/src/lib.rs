//! Raft by openraft: replication, elections, membership, linearizable reads, and the links between
//! nodes. Only this crate names openraft. No type of openraft is stored or sent.
//!
//! ```text
//! propose --> openraft --> log_store --> steadfast_storage::log
//!                |  \--> network --> link, append_session, snapshot_send --> transport --> peer
//!                \--> state_machine --> machine (implemented by node), on its own thread
//! peer --> transport --> inbound --> openraft
//! ```
//!
//! All code of this crate runs on its own tokio runtime, so that user traffic cannot starve
//! heartbeats. Tests control the time (tokio's pausable clock), the random numbers
//! ([`RaftOptions::seed`]) and the network ([`Transport`]). So one thread can run a whole cluster
//! from one seed.

mod append_session;
mod apply_thread;
mod bootstrap;
mod config;
mod encoding;
mod exchange;
#[doc(hidden)]
pub mod fuzz;
mod handshake;
pub mod heal;
mod inbound;
mod leadership;
mod link;
mod log_hold;
mod log_reader;
mod log_store;
mod machine;
mod membership;
mod network;
mod node;
mod pace;
mod peer;
mod propose;
mod reach;
mod reach_log;
mod read_index;
mod removed;
mod restore;
mod round_trip;
mod runtime;
mod snapshot_receive;
mod snapshot_send;
mod state_machine;
pub mod transport;
mod types;
mod watchdog;
mod wire;

pub use apply_thread::ApplyMode;
pub use bootstrap::{BootstrapError, Bootstrapped};
pub use config::{DEFAULT_HEARTBEAT_MS, HEARTBEAT_MS, RaftOptions, Timing};
pub use exchange::{NoStatus, StatusExchange};
pub use inbound::Inbound;
pub use leadership::{Leader, Leadership};
pub use log_reader::{LOG_READERS_MAX, LogReader};
pub use machine::{
    Committed, Content, Fault, MissingFile, SnapshotFiles, SnapshotSource, SnapshotStage,
    StateMachine, WholeSnapshot,
};
pub use membership::{Members, MembershipError};
pub use node::{PeerProgress, Progress, RaftNode, StartError};
pub use peer::{NodeId, Peer};
pub use propose::{MAX_PROPOSAL_BYTES, ProposeError, Proposed};
pub use reach::{Reach, Unreachable};
pub use read_index::ReadError;
pub use restore::{RestoredLog, entries_after, member_ids, restored_log};
pub use snapshot_receive::SnapshotProgress;
pub use steadfast_storage::log::Position;
pub use transport::{Lane, LinkError, Transport, Wire};
pub use watchdog::Watchdog;

/// Types that openraft's own test suite needs to test this log and this state machine.
#[doc(hidden)]
pub mod suite {
    pub use crate::log_store::LogStore;
    pub use crate::state_machine::{Machine, SnapshotData};
    pub use crate::types::Types;
    use openraft_rt::AsyncRuntime;

    /// Runs a test of the suite on the runtime with seeded random numbers.
    pub fn run<F: Future<Output = T>, T>(future: F) -> T {
        crate::types::Runtime::new(1).block_on(future)
    }
}
