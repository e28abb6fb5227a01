//! Tests the storage code alone, under real power cuts.
//!
//! One process ([`life`]) keeps the log, the state files and sled on its own ext4 file system. File
//! sizes are so small that segments roll, state files merge and the log is purged many times a second.
//! The process reports each write over a pipe: before the write, and when the storage code calls the write
//! durable ([`report`]). Another process ([`run`]) cuts the power, starts the first process again on the
//! remaining files, and compares them with a model ([`model`]).
//!
//! A cut loses what the kernel had not written: uncommitted journal entries and dirty pages. Disks that
//! lose or reorder writes which they accepted are not simulated here.

pub mod life;
mod log_model;
mod model;
pub mod report;
mod reporting_disk;
mod run;
mod state_model;
mod story;
mod verdict;

pub use run::{Outcome, RunOptions, run};
