//! Why a call cannot be served.

/// Why a call cannot be served, or why its outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unavailable {
    /// There was no leader for two seconds.
    #[error("no leader")]
    NoLeader,
    /// Another node leads. Nothing was done.
    #[error("not the leader")]
    NotLeader,
    /// The call may have taken effect, may still take effect, or may never take effect.
    #[error("the outcome is unknown")]
    Unknown,
    /// Too many calls are in progress. Nothing was done.
    #[error("too many requests are on their way")]
    Overloaded,
    /// A limit of waiting calls is reached. Nothing was done.
    #[error("the limit of {0} {1} is reached; try again later")]
    Full(usize, &'static str),
    /// The disk is nearly full: work that fills it is refused.
    #[error("the disk is nearly full")]
    DiskLow,
    /// The nodes' states differ and none has a majority, so writes are refused. Nothing was done.
    #[error("the nodes' states differ and none has a majority: writes are refused")]
    StatesDiffer,
    /// The cluster was restored, and waits for its release. Nothing was done.
    #[error("{}", steadfast_engine::hold::TEXT)]
    Held,
    /// This node stops. Nothing was done.
    #[error("the node is stopping")]
    Stopping,
    /// The caller's deadline has passed.
    #[error("deadline exceeded")]
    DeadlineExceeded,
}
