//! Callbacks.

pub(crate) mod call;
