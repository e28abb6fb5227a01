//! Two versions of one workflow. In a real project they are two commits of one file.
//!
//! The second version adds a step in the middle, so it cannot replay a history of the first. It needs no
//! `patched`, because each parcel is pinned to the version on which it began.

use super::activities::Warehouse;
use std::time::Duration;
use steadfast_sdk::worker::WorkerBuilder;
use steadfast_sdk::workflow::{self as wf, Shared};
use steadfast_sdk::{Result, VersioningBehavior, workflow};

async fn step(name: &str) -> Result<String> {
    wf::activity(Warehouse::HANDLE, name.to_owned())
        .start_to_close(Duration::from_secs(10))
        .await
}

/// The first version: packs a parcel, and ships it when it is paid.
#[derive(Debug, Default)]
pub struct Parcel {
    paid: bool,
}

#[workflow]
impl Parcel {
    /// Returns the steps.
    #[run]
    pub async fn run(state: Shared<Self>) -> Result<Vec<String>> {
        let packed = step("packed").await?;
        state.wait_until(|parcel| parcel.paid).await?;
        Ok(vec![packed, step("shipped").await?])
    }

    /// The customer has paid.
    #[signal]
    pub fn pay(&mut self) {
        self.paid = true;
    }
}

/// The second version: also weighs the parcel. It has the same name on the server.
#[derive(Debug, Default)]
pub struct WeighedParcel {
    paid: bool,
}

#[workflow(name = "Parcel")]
impl WeighedParcel {
    /// Returns the steps.
    #[run]
    pub async fn run(state: Shared<Self>) -> Result<Vec<String>> {
        let packed = step("packed").await?;
        let weighed = step("weighed").await?;
        state.wait_until(|parcel| parcel.paid).await?;
        Ok(vec![packed, weighed, step("shipped").await?])
    }

    /// The customer has paid.
    #[signal]
    pub fn pay(&mut self) {
        self.paid = true;
    }
}

/// The name that both versions share.
pub const DEPLOYMENT: &str = "parcels";

/// Makes a worker the version `v1`.
pub fn first_version(worker: WorkerBuilder) -> WorkerBuilder {
    let worker = worker.deployment(DEPLOYMENT, "v1", VersioningBehavior::Pinned);
    worker.workflow::<Parcel>()
}

/// Makes a worker the version `v2`.
pub fn second_version(worker: WorkerBuilder) -> WorkerBuilder {
    let worker = worker.deployment(DEPLOYMENT, "v2", VersioningBehavior::Pinned);
    worker.workflow::<WeighedParcel>()
}
