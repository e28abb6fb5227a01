//! Temporal's HTTP API: beside a real Temporal server, and on real nodes.

mod beside_temporal;
pub(crate) mod nexus;
mod nexus_calls;
mod nodes;
mod port;
mod script;
