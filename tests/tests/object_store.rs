//! Clusters with a real S3 server: moved histories, the archive, deletion and failures.

mod archive;
mod bucket;
mod moved;
mod shared;
mod site;

use std::time::Duration;
use steadfast_tests::{Error, wait_for};

/// Only a failing test waits so long.
const LIMIT: Duration = Duration::from_secs(60);

async fn until(what: &str, mut holds: impl AsyncFnMut() -> bool) {
    let looked = wait_for(LIMIT, async || match holds().await {
        true => Ok(()),
        false => Err(Error::TimedOut(what.to_owned())),
    });
    looked.await.unwrap();
}
