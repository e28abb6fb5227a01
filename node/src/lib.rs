//! The node: clocks, connections and threads around the pure engine, and the commands of the binary.
//!
//! Reading order: [`node`] (start and stop), [`shard`] (proposals, apply, reads), `matching`,
//! `timers`, `outbox`, [`queries`] (work that only the leader does), [`api`] (the gRPC services),
//! [`access`] (keys and roles), `cli` (the commands, a feature), [`config`] (the options), [`http`] (health and metrics), [`restore`]
//! (creates a new cluster from a backup).

pub mod access;
pub mod api;
mod batch;
#[cfg(feature = "cli")]
pub mod cli;
pub mod clock;
pub mod config;
pub mod dynamic_config;
pub mod entropy;
pub mod http;
mod matching;
mod nexus_tasks;
pub mod node;
mod open_files;
mod outbox;
pub mod outgoing;
pub mod queries;
mod readers;
pub mod restore;
pub mod shard;
pub mod sizes;
pub mod telemetry;
#[cfg_attr(
    not(feature = "cli"),
    expect(dead_code, reason = "a command starts it")
)]
mod time_skipping;
mod timers;
pub mod updates;
mod version_pollers;
mod workers;
