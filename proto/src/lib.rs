//! Temporal's wire types and services, generated from `temporal.binpb`, and the messages between
//! our own nodes and tools.
//!
//! Without the feature `services`, there are only messages. The engine is built this way, so that
//! it can't use tonic. Three `history` fields of frequent responses are `bytes` here (see
//! `build.rs`). Their wire form is the same, and they are served as stored.

/// Temporal's packages, as modules: `temporal::api::workflowservice::v1` and so on.
#[allow(
    missing_docs,
    clippy::all,
    clippy::allow_attributes_without_reason,
    clippy::too_many_lines,
    dead_code,
    unreachable_pub,
    reason = "generated code"
)]
mod generated {
    include!(concat!(env!("OUT_DIR"), "/temporal.rs"));
}

/// Our own packages: `steadfast::raft::v1` and so on.
#[allow(
    missing_docs,
    clippy::all,
    clippy::allow_attributes_without_reason,
    clippy::too_many_lines,
    dead_code,
    unreachable_pub,
    reason = "generated code"
)]
mod ours {
    include!(concat!(env!("OUT_DIR"), "/internal.rs"));
}

#[cfg(feature = "services")]
mod calls;
#[cfg(feature = "services")]
pub mod services;

/// The encoded `FileDescriptorSet` of Temporal's API.
pub const TEMPORAL_DESCRIPTORS: &[u8] = include_bytes!("../temporal.binpb");
/// The same as engine versions 1 to 3 know it.
pub const TEMPORAL_DESCRIPTORS_1: &[u8] = include_bytes!("../temporal-1.binpb");
/// The encoded `FileDescriptorSet` of our AdminService.
pub const ADMIN_DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/admin.binpb"));

pub use generated::google;
pub use generated::temporal::api as temporal;
pub use ours::steadfast as internal;
pub use ours::temporal::api::testservice::v1 as test_service;
