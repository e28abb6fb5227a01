//! Nexus: endpoints, and the operations that are called through them.
//!
//! An operation has one record, and makes its calls through [`crate::outgoing`]. Its *caller*
//! decides what its start and its end mean: a workflow writes events.
//!
//! | file | job |
//! |---|---|
//! | `nexus/endpoint.rs` | the registry of endpoints |
//! | `nexus/operation.rs` | the state changes of an operation, whoever its caller is |
//! | `nexus/stored.rs` | keeps the record, the due items and the ready calls in step |
//! | `nexus/call.rs` | builds the requests, and reads their outcomes |
//! | `nexus/caller.rs` | what an operation needs from its caller |
//! | `nexus/describe.rs` | shows pending operations |
//! | `execution/nexus.rs`, `execution/reset/nexus.rs` | the run of a workflow as a caller |
//! | `nexus_execution.rs` | a standalone operation as its own caller |

pub(crate) mod call;
pub(crate) mod caller;
pub(crate) mod describe;
pub mod endpoint;
pub(crate) mod imported;
pub(crate) mod operation;
pub(crate) mod stored;
