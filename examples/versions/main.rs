//! Workers and starter of two versions side by side: see README.md beside this file.

use clap::Parser;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;
use steadfast_examples::command::{self, Options, Outcome, new_id, say};
use steadfast_examples::versions::activities::Warehouse;
use steadfast_examples::versions::workflows::{DEPLOYMENT, Parcel, first_version, second_version};
use steadfast_sdk::{Client, StartOptions, Worker, WorkflowHandle};
use tokio::time::{sleep, timeout};

const QUEUE: &str = "parcels";
const LOOK: Duration = Duration::from_millis(100);
const LIMIT: Duration = Duration::from_secs(60);

#[tokio::main]
async fn main() -> ExitCode {
    command::run_workers(Options::parse(), workers, start).await
}

fn workers(client: &Client, folder: &Path) -> Outcome<Vec<Worker>> {
    let first = first_version(Worker::builder(client, QUEUE));
    let second = second_version(Worker::builder(client, QUEUE));
    Ok(vec![
        first.activities(Warehouse::open(folder, "v1")?).build()?,
        second.activities(Warehouse::open(folder, "v2")?).build()?,
    ])
}

/// Makes a version current, and starts a parcel that waits for its payment.
async fn release(
    client: &Client,
    folder: &Path,
    build_id: &str,
) -> Outcome<WorkflowHandle<Parcel, Vec<String>>> {
    // The server knows a version from the first poll of its workers.
    while let Err(error) = client
        .deployment(DEPLOYMENT)
        .set_current_version(build_id)
        .await
    {
        if !error.is_not_found() {
            return Err(error.into());
        }
        sleep(LOOK).await;
    }
    let id = new_id("parcel");
    let parcel = client
        .start(Parcel::RUN, (), StartOptions::new(&id, QUEUE))
        .await?;
    let ledger = Warehouse::open(folder, build_id)?.ledger;
    while !ledger
        .entries()?
        .iter()
        .any(|entry| entry.key.starts_with(&id))
    {
        sleep(LOOK).await;
    }
    say(format!("{build_id} is current, and {id} is packed"));
    Ok(parcel)
}

/// Starts a parcel on each version. Both are paid when the second version is current.
async fn start(client: Client, folder: PathBuf) -> Outcome<()> {
    let old = timeout(LIMIT, release(&client, &folder, "v1")).await??;
    let new = timeout(LIMIT, release(&client, &folder, "v2")).await??;
    for (parcel, expected) in [
        (old, "packed by v1, shipped by v1"),
        (new, "packed by v2, weighed by v2, shipped by v2"),
    ] {
        parcel.signal(Parcel::PAY, ()).await?;
        let steps = parcel.result().await?.join(", ");
        say(format!("{}: {steps}", parcel.workflow_id()));
        if steps != expected {
            return Err(format!("expected: {expected}").into());
        }
    }
    say("each parcel stayed on its version");
    Ok(())
}
