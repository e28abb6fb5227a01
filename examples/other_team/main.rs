//! Workers and starter of the shop and the payments team: see README.md beside this file.

use clap::Parser;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use steadfast_examples::command::{self, Options, Outcome, new_id, say};
use steadfast_examples::other_team::contract::ENDPOINT;
use steadfast_examples::other_team::service::{Bank, serve};
use steadfast_examples::other_team::workflows::Checkout;
use steadfast_sdk::client::endpoint::EndpointTarget;
use steadfast_sdk::{Client, StartOptions, Worker};

const SHOP: &str = "checkouts";
const PAYMENTS: &str = "collections";

#[tokio::main]
async fn main() -> ExitCode {
    command::run_workers(Options::parse(), workers, start).await
}

fn workers(client: &Client, folder: &Path) -> Outcome<Vec<Worker>> {
    let shop = Worker::builder(client, SHOP).workflow::<Checkout>();
    let payments = serve(Worker::builder(client, PAYMENTS), Bank::open(folder)?);
    Ok(vec![shop.build()?, payments.build()?])
}

async fn start(client: Client, folder: PathBuf) -> Outcome<()> {
    // An operator does this once. The target may be in another namespace.
    if client.nexus_endpoint(ENDPOINT).await?.is_none() {
        let target = EndpointTarget::worker(client.namespace(), PAYMENTS);
        client.create_nexus_endpoint(ENDPOINT, target).await?;
    }
    let ledger = Bank::open(&folder)?.ledger;
    for (price, expected) in [(2_000, "reserved 2020, transferred 2020"), (500_000, "")] {
        let id = new_id("checkout");
        let checkout = client.start(Checkout::RUN, price, StartOptions::new(&id, SHOP));
        say(format!("{id}: {}", checkout.await?.result().await?));
        let entries = ledger.entries()?.into_iter();
        let own = entries.filter(|entry| entry.key.contains(&id));
        let booked = own.map(|entry| entry.what).collect::<Vec<_>>().join(", ");
        if booked != expected {
            return Err(format!("the bank booked for {id}: {booked}").into());
        }
    }
    say("the bank booked each step once");
    Ok(())
}
