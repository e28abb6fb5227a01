//! The golden suites: recordings of a real Temporal server, played against three nodes.
//!
//! The recordings are in `tests/golden`. Each suite has its own runner, which prints `ok
//! NAME` or `FAIL NAME` with the differences. This module starts the cluster, runs the runners, and
//! compares the failures with the committed lists of exceptions.

pub mod leader_kills;
pub mod lists;
pub mod moved;
pub mod outcome;
pub mod sequence;
pub mod suite;
