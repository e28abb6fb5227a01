//! Reads over a consistent view of the state, for describe, history and list.
//!
//! Nothing here changes the state. A read that may touch many records works in slices, so that its
//! caller can yield in between.

pub mod activity;
pub mod api_key;
pub mod batch;
pub mod completion;
pub mod deployment;
pub mod describe;
pub mod history;
#[cfg(test)]
pub(crate) mod memory;
pub mod namespace;
pub mod nexus_backlog;
pub mod nexus_execution;
pub mod queue;
pub mod schedule;
pub mod target;
pub mod update;
pub mod visibility;

pub use target::{StoredActivity, StoredRun, resolve, run};
