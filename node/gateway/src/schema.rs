//! Temporal's descriptors. They are loaded on first use, so the start of a node does not wait.

use prost_reflect::{DescriptorPool, MessageDescriptor};
use std::sync::OnceLock;

pub(crate) const PAYLOAD: &str = "temporal.api.common.v1.Payload";
pub(crate) const PAYLOADS: &str = "temporal.api.common.v1.Payloads";
pub(crate) const ANY: &str = "google.protobuf.Any";

static POOL: OnceLock<DescriptorPool> = OnceLock::new();

pub(crate) fn pool() -> &'static DescriptorPool {
    POOL.get_or_init(|| {
        DescriptorPool::decode(steadfast_proto::TEMPORAL_DESCRIPTORS)
            .expect("the build has generated code from the same descriptors")
    })
}

pub(crate) fn is_loaded() -> bool {
    POOL.get().is_some()
}

/// Returns whether protobuf gives a message a JSON form of its own, as it does for a duration.
pub(crate) fn is_well_known(message: &MessageDescriptor) -> bool {
    message.package_name() == "google.protobuf"
}
