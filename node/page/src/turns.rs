//! Limits the views in progress. Each can hold some MiB of payloads.

use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::Status;

/// A usual view takes some milliseconds, so this serves hundreds of open pages.
pub(crate) const VIEWS_MAX: usize = 8;
const WAIT_MAX: Duration = Duration::from_secs(2);

pub(crate) struct Turns(Arc<Semaphore>);

impl Turns {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(VIEWS_MAX)))
    }

    pub(crate) async fn take(&self) -> Result<OwnedSemaphorePermit, Status> {
        let turn = tokio::time::timeout(WAIT_MAX, self.0.clone().acquire_owned()).await;
        turn.ok().and_then(Result::ok).ok_or_else(|| {
            Status::resource_exhausted(format!(
                "This node works on {VIEWS_MAX} slow pages. Try again, or open the cluster's page."
            ))
        })
    }
}
