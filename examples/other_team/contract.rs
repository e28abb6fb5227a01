//! All that the shop knows of the payments team: an endpoint, two operations and their types.

use serde::{Deserialize, Serialize};
use steadfast_sdk::NexusOperation;

/// The name that leads to the workers of the payments team.
pub const ENDPOINT: &str = "payments";

/// Returns the fee for an amount, at once.
pub const FEE: NexusOperation<u64, u64> = NexusOperation::named("payments", "fee");

/// Collects money, which takes a while. Returns a receipt, or fails with the type `Declined`.
pub const COLLECT: NexusOperation<Invoice, String> = NexusOperation::named("payments", "collect");

/// The money that an order costs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Invoice {
    /// The id of the order.
    pub order: String,
    /// The amount in cents.
    pub cents: u64,
}
