#![doc = include_str!("../README.md")]
//!
//! # Inside
//!
//! Reading order: `cluster` (the interface for tests), `driver` (moves the virtual clock), `embedded` and
//! `local` (the nodes), `calls`, `workers` and `at` (count the work in progress), `faults` (kills workers and
//! drops answers), `stall_watch` (ends waits that take too long), `trouble` (finds the reason).

#![warn(missing_docs)]

mod at;
mod calls;
mod cluster;
mod config;
mod driver;
mod embedded;
mod error;
mod faults;
mod local;
mod mock;
mod patience;
mod stall_watch;
mod trouble;
mod workers;

pub use at::{At, Hold};
pub use cluster::TestCluster;
pub use error::{AtError, TestError};
pub use mock::Mock;
pub use workers::RunningWorker;
