//! The Rust SDK: durable workflows as plain async Rust, for Steadfast and Temporal.
//!
//! Begin with the README. [`workflow`] has the functions of workflow code, [`ActivityContext`] those of
//! activities, [`Worker`] runs both, and [`Client`] starts workflows and talks to them.

#![warn(missing_docs)]

pub mod client;
pub mod codec;
pub mod converter;
mod definition;
mod duration;
pub mod executor;
pub mod failure;
mod history;
mod host;
pub mod nexus;
mod panics;
mod replayer;
mod retry_policy;
mod search_attributes;
pub mod testing;
mod text_file;
pub mod worker;
pub mod workflow;

pub use client::{
    Client, ClientError, ClientOptions, Memo, Priority, RawClient, RawWorker, StartOptions,
    WorkflowHandle,
};
pub use converter::{Args, DataConverter, Proto, RawPayload};
pub use definition::{Activity, Query, Signal, Update, Workflow};
pub use failure::{Failure, FailureKind, Result};
pub use history::{History, HistoryError};
pub use nexus::{NexusContext, NexusOperation};
pub use replayer::{ReplayError, Replayer};
pub use retry_policy::RetryPolicy;
pub use search_attributes::{SearchAttribute, SearchAttributes};
pub use steadfast_proto::temporal::enums::v1::{
    ParentClosePolicy, QueryRejectCondition, RetryState, TimeoutType, WorkflowExecutionStatus,
    WorkflowIdConflictPolicy, WorkflowIdReusePolicy,
};
pub use steadfast_sdk_macros::{activities, activity, workflow};
pub use worker::{ActivityContext, PollerBehavior, VersioningBehavior, Worker, WorkerOptions};

/// The name of this SDK in histories.
pub(crate) const NAME: &str = "steadfast-rust";
pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Dependencies that this crate's macros use in the code of the caller.
#[doc(hidden)]
pub mod hidden {
    pub use tokio;
}

/// Compiles and runs the code of the README as doc-tests.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
pub struct Tour;
