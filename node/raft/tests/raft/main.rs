//! Tests Raft on the real log, with real sockets and with a network in memory.

#![allow(
    missing_docs,
    clippy::unwrap_used,
    clippy::print_stdout,
    clippy::large_futures,
    reason = "tests"
)]

mod bridge;
mod cluster;
mod log;
mod machine;

mod bootstrap;
mod determinism;
mod distant;
mod faults;
mod handshake;
mod limits;
mod log_store;
mod majority;
mod members;
mod memory;
mod removed;
mod replicate;
mod slow;
mod snapshot;
mod suite;
mod warnings;
