//! The service of the payments team: its handlers, and the workflow and the activities behind them.

use super::contract::{COLLECT, FEE, Invoice};
use crate::ledger::Ledger;
use std::io;
use std::path::Path;
use std::time::Duration;
use steadfast_sdk::nexus::{HandlerErrorType, Started};
use steadfast_sdk::worker::WorkerBuilder;
use steadfast_sdk::workflow as wf;
use steadfast_sdk::{ActivityContext, Failure, NexusContext, Result, activities, workflow};

/// The bank declines more than this.
const CENTS_MAX: u64 = 100_000;
/// The time between the reservation and the transfer.
pub const CLEARING: Duration = Duration::from_secs(2);

/// Adds the service to a worker.
pub fn serve(worker: WorkerBuilder, bank: Bank) -> WorkerBuilder {
    worker
        .nexus_operation(FEE, fee)
        .nexus_workflow_operation(COLLECT, collect)
        .workflow::<Collection>()
        .activities(bank)
}

async fn fee(_: NexusContext, cents: u64) -> Result<u64> {
    match cents {
        0 => Err(Failure::handler(
            HandlerErrorType::BadRequest,
            "nothing to pay",
        )),
        cents => Ok(cents.div_ceil(100)),
    }
}

async fn collect(context: NexusContext, invoice: Invoice) -> Result<Started<String>> {
    // A retry of the request has the same order, so it finds the same workflow.
    let options = context
        .start_options()
        .id(format!("collect-{}", invoice.order));
    context
        .start_workflow(Collection::RUN, invoice, options)
        .await
}

/// Reserves the money, and transfers it. If the caller cancels meanwhile, releases the money.
///
/// # Errors
/// When the bank declines, or the workflow is cancelled.
#[workflow]
pub async fn collection(invoice: Invoice) -> Result<String> {
    if invoice.cents > CENTS_MAX {
        return Err(Failure::non_retryable("Declined", "the amount is too high"));
    }
    let book = |step: &str| {
        let booking = format!("{step} {}", invoice.cents);
        wf::activity(Bank::BOOK, booking).start_to_close(Duration::from_secs(10))
    };
    // A step that has begun must end, so that the workflow knows what to undo.
    wf::shielded(book("reserved")).await?;
    if let Err(canceled) = wf::sleep(CLEARING).await {
        wf::shielded(book("released")).await?;
        return Err(canceled);
    }
    wf::shielded(book("transferred")).await
}

/// The bank of the payments team.
#[derive(Debug, Clone)]
pub struct Bank {
    /// All bookings.
    pub ledger: Ledger,
}

impl Bank {
    /// Opens the bank's file.
    ///
    /// # Errors
    /// When the file cannot be made.
    pub fn open(folder: &Path) -> io::Result<Self> {
        let ledger = Ledger::open(folder, "collections")?;
        Ok(Self { ledger })
    }
}

#[activities]
impl Bank {
    /// Makes a booking once, and returns it.
    #[activity]
    pub async fn book(&self, context: ActivityContext, booking: String) -> Result<String> {
        let collection = &context.info().workflow_execution.workflow_id;
        self.ledger
            .enter(&context, &format!("{collection}/{booking}"), &booking)?;
        Ok(booking)
    }
}
