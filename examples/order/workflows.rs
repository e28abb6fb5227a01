//! An order from the payment to the parcel, as one function that no crash can stop.

use super::activities::{Order, Shop};
use std::time::Duration;
use steadfast_sdk::workflow as wf;
use steadfast_sdk::{Args, Result, RetryPolicy, workflow};

/// Charges an order, waits until it is packed, and sends it.
///
/// # Errors
/// When one of the activities fails five times in a row.
#[workflow]
pub async fn process_order(order: Order) -> Result<String> {
    let transaction = wf::activity(Shop::CHARGE_CREDIT_CARD, order.clone())
        .start_to_close(Duration::from_secs(60))
        .retry(five_times())
        .await?;

    // The charge is in the history now, so no replay repeats it.
    update_database(&order, "PAID").await?;
    wf::sleep(order.packing).await?;

    // If the carrier does not answer in this time, the request is lost and must be sent again.
    let parcel = wf::activity(Shop::SEND_PARCEL, order.id.clone())
        .start_to_close(Duration::from_secs(5))
        .retry(five_times())
        .await?;
    update_database(&order, "SENT").await?;

    let id = order.id;
    Ok(format!(
        "Order {id} fully processed. Tx: {transaction}. Parcel: {parcel}"
    ))
}

async fn update_database(order: &Order, status: &str) -> Result<()> {
    let update = Args((order.id.clone(), status.to_owned()));
    wf::activity(Shop::UPDATE_DATABASE, update)
        .start_to_close(Duration::from_secs(60))
        .retry(five_times())
        .await
}

fn five_times() -> RetryPolicy {
    RetryPolicy {
        initial_interval: Duration::from_secs(2),
        ..RetryPolicy::attempts(5)
    }
}
