//! Clients and workers of the Rust SDK, for runs with real processes. They face the same faults and
//! checkers as the plain gRPC clients and workers.

mod client;
mod script;
mod worker;

pub use client::TypedClient;
pub use script::{Script, is_typed, replay};
pub(super) use worker::run as work;

use super::{Caller, NAMESPACE};
use std::time::Duration;
use steadfast_sdk::Client;
use tokio::time::sleep;

/// The task queue of [`Script`] workflows. Plain workers use another queue, because each kind of worker
/// can only replay its own workflows.
const QUEUE: &str = "scripts";
/// The interval between checks whether the nodes' addresses have changed.
const LOOK: Duration = Duration::from_millis(500);

/// A client of the SDK, with the nodes' addresses at the time of its connection.
#[derive(Debug, Clone)]
struct Connected {
    client: Client,
    addresses: Vec<String>,
}

impl Connected {
    /// Retries until the cluster answers.
    async fn new(caller: &Caller) -> Connected {
        loop {
            let addresses = caller.addresses();
            let options = crate::tls::sdk_options();
            if let Ok(client) = Client::connect_with(&addresses, NAMESPACE, &options).await {
                return Connected { client, addresses };
            }
            sleep(LOOK).await;
        }
    }

    fn is_of(&self, caller: &Caller) -> bool {
        self.addresses == caller.addresses()
    }
}
