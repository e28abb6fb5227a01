//! Nexus operations.

pub(crate) mod call;
