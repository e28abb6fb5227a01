//! Returns freed memory to the system. mimalloc does that a second after the memory was freed, but
//! only when it frees one of its pages. An idle node frees none, and would keep whole overlays.

use std::time::Duration;
use steadfast_server::shard::Shard;
use tokio_util::task::AbortOnDropHandle;

const INTERVAL: Duration = Duration::from_secs(1);
/// A block of this size gets a page of its own. It is never written, so it takes no memory.
const BLOCK_BYTES: usize = 8 << 20;

/// Frees a page each second, until the result is dropped.
pub(super) fn start(shard: &Shard) -> AbortOnDropHandle<()> {
    let own = shard.clone();
    AbortOnDropHandle::new(shard.watchdog().task("free memory", async move {
        loop {
            own.beat(INTERVAL).await;
            drop(std::hint::black_box(Vec::<u8>::with_capacity(BLOCK_BYTES)));
        }
    }))
}
