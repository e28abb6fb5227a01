//! The server: clocks, connections and threads around the pure engine.
//!
//! **This crate is internal.** Each item can change in any release. `pub` only means that the command
//! line, the simulator or a test needs the item. The crate `steadfast` has what was released.
//!
//! Reading order: [`node`] (start and stop), [`shard`] (proposals, apply, reads), [`leader`] (the loops
//! above the shard), [`api`] (the gRPC services), [`access`] (keys and roles), [`config`] (the options),
//! [`http`] (health and metrics), [`restore`] (creates a new cluster from a backup).

pub mod access;
pub mod api;
pub mod clock;
pub mod config;
pub mod dynamic_config;
pub mod entropy;
pub mod http;
pub mod leader;
mod limiter;
pub mod node;
pub mod notification;
pub mod open_files;
pub mod packs;
mod readers;
pub mod restore;
pub mod shard;
pub mod sizes;
pub mod telemetry;
