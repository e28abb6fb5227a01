//! The shop's workflow. It calls the payments team, without knowing its task queue or its workflows.

use super::contract::{COLLECT, ENDPOINT, FEE, Invoice};
use std::time::Duration;
use steadfast_sdk::workflow as wf;
use steadfast_sdk::{Result, workflow};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Collects the price and the fee, and says how the order ended.
///
/// # Errors
/// When the workflow is cancelled, or the payments team does not answer within a day.
#[workflow]
pub async fn checkout(price: u64) -> Result<String> {
    let fee = wf::nexus_operation(ENDPOINT, FEE, price).schedule_to_close(DAY);
    let invoice = Invoice {
        order: wf::info().workflow_id,
        cents: price + fee.await?,
    };
    let collected = wf::nexus_operation(ENDPOINT, COLLECT, invoice).schedule_to_close(DAY);
    match collected.await {
        Err(failure) if failure.error_type() == Some("Declined") => Ok("declined".to_owned()),
        collected => collected,
    }
}
