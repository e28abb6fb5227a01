//! Errors of a test's cluster.

use std::io;
use steadfast_sdk::ClientError;
use steadfast_server::node::StartError;

/// A test's cluster failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum TestError {
    /// A thread, a runtime, a folder or a port is not available.
    #[error("the operating system refused: {0}")]
    System(#[from] io::Error),
    /// A node did not start.
    #[error("a node did not start: {0}")]
    Start(#[from] Box<StartError>),
    /// The client of the cluster cannot be created.
    #[error("the cluster cannot be reached: {0}")]
    Client(#[from] ClientError),
    /// The new cluster refuses the setup of the test.
    #[error("the cluster was not set up: {0}")]
    SetUp(Box<tonic::Status>),
    /// There is no leader.
    #[error("no node leads")]
    NoLeader,
    /// The leader did not change.
    #[error("the leader did not change")]
    LeaderStays,
    /// A node failed, or the cluster was stopped.
    #[error("the cluster has ended")]
    Ended,
    /// Only a virtual clock can be moved.
    #[error("the time of a cluster of real nodes cannot be moved")]
    RealTime,
    /// Code of [`crate::TestCluster::at`] failed, and nobody awaited it.
    #[error("code of `TestCluster::at` failed: {}", .0.join("; "))]
    At(Vec<String>),
    /// Nothing happens any more. The text says what blocks the test.
    #[error("{0}")]
    GivenUp(String),
    /// A mock panicked.
    #[error("{}", .0.join("; "))]
    Mocks(Vec<String>),
    /// A value of the dynamic configuration or a secret was not set. The text names the invalid field.
    #[error("the configuration was not set: {0}")]
    Config(String),
}

impl From<StartError> for TestError {
    fn from(error: StartError) -> Self {
        TestError::Start(Box::new(error))
    }
}

/// Code of [`crate::TestCluster::at`] did not succeed.
#[derive(Debug, thiserror::Error)]
pub enum AtError<E> {
    /// The code returned an error.
    #[error(transparent)]
    Failed(E),
    /// Nothing happens any more. The text says what blocks the test.
    #[error("{0}")]
    GivenUp(String),
    /// The cluster stopped before the code ran, or the code panicked.
    #[error(
        "the code did not run to its end: the cluster stopped before its time, or the code panicked"
    )]
    NotDone,
}
