//! Ends a node that hangs. Raft has its own threads, so such a node would keep its leadership, and
//! the whole cluster would answer nothing.

use crate::cli::complain;
use std::io;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;
use steadfast_engine::Tables;
use steadfast_server::shard::Shard;
use tokio_util::task::AbortOnDropHandle;

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Counts intervals and not time, so that the pause of a whole process counts as one.
const MISSED_MAX: u32 = 60;
/// No record has this key, so its read reaches the index.
const UNUSED_KEY: &[u8] = &[u8::MAX];

/// Checks that the threads which serve calls can read the state, until the result is dropped.
pub(super) fn watch(shard: &Shard) -> io::Result<AbortOnDropHandle<()>> {
    let (probed, probes) = channel();
    shard.watchdog().thread("stall", move || {
        if wait_for_stall(&probes, PROBE_INTERVAL) {
            complain(&format!(
                "the node could not read its state for {MISSED_MAX} s, and ends; check its disk, \
                 and start it again"
            ));
            #[expect(clippy::exit, reason = "an orderly stop needs the threads that hang")]
            std::process::exit(1);
        }
    })?;
    let own = shard.clone();
    let probe = shard.watchdog().task("stall probe", async move {
        while probed.send(()).is_ok() {
            own.beat(PROBE_INTERVAL).await;
            // A fault is an answer, too. Other readers report it.
            drop(own.view().get(UNUSED_KEY));
        }
    });
    Ok(AbortOnDropHandle::new(probe))
}

/// Returns true if the probes stay out, and false if their task has ended.
fn wait_for_stall(probes: &Receiver<()>, interval: Duration) -> bool {
    let mut missed = 0;
    while missed < MISSED_MAX {
        match probes.recv_timeout(interval) {
            Ok(()) => missed = 0,
            Err(RecvTimeoutError::Timeout) => missed += 1,
            Err(RecvTimeoutError::Disconnected) => return false,
        }
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_probe_is_a_stall_and_an_ended_one_is_not() {
        let (probed, probes) = channel();
        probed.send(()).unwrap();
        assert!(wait_for_stall(&probes, Duration::ZERO));
        drop(probed);
        assert!(!wait_for_stall(&probes, Duration::ZERO));
    }
}
