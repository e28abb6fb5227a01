//! Takes marks, and purges the log after each durable mark.

use super::{Core, Office, Unavailable};
use std::time::Duration;
use tokio::time::{Instant, timeout};

const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// When writes pause for this long, a mark frees an overlay of at least [`IDLE_BYTES_MIN`].
const IDLE_AFTER: Duration = Duration::from_secs(2);
const IDLE_BYTES_MIN: usize = 8 << 20;
/// Limit for a requested mark to become durable on this node. A slower disk cannot serve a backup.
const TAKEN_WITHIN: Duration = Duration::from_secs(60);

/// Proposes marks by the size of the overlay, by the growth of the log, by age, and when writes pause.
pub(crate) async fn propose(core: &Core, office: &Office) {
    let Some(raft) = core.raft() else { return };
    let mut proposed: Option<Instant> = None;
    // The end of the log when this loop last proposed a mark.
    let mut proposed_after = 0;
    let durable = core.store.durable();
    let mut pause = Pause::default();
    loop {
        core.beat(CHECK_INTERVAL).await;
        // The round after a late one comes early, and the last mark may not be applied yet.
        if proposed.is_some_and(|at| at.elapsed() < CHECK_INTERVAL / 2) {
            continue;
        }
        let is_idle = pause.frees_overlay(core.store.active_bytes());
        let changed = core.store.counters().overlay_records > 0;
        // The age counts from the last mark, and a node that has just started takes a mark at once.
        // If leaders keep dying, no leadership and no process lasts long enough to wait for the next
        // mark.
        let marked = core.store.marked_at().max(proposed);
        let is_old = marked.is_none_or(|marked| marked.elapsed() >= core.sizes.mark_every);
        let is_large = core.store.active_bytes() >= core.sizes.mark_bytes;
        // Large entries that overwrite one record leave the overlay small, but a restart replays
        // them all.
        let mark = durable.borrow().position.map_or(0, |mark| mark.index);
        let is_long =
            raft.log_bytes_after(mark.max(proposed_after)) >= core.sizes.mark_bytes as u64;
        // An overlay counts against the disk with its size in memory, and its file is smaller.
        let frees_room = core.is_disk_low() && core.store.active_bytes() >= IDLE_BYTES_MIN;
        let due = frees_room || is_large || is_long || is_idle || changed && is_old;
        // If too many overlays are frozen, the keeper is behind, and another mark would stop apply.
        if due && !core.store.frozen_full() {
            office.propose_mark();
            proposed = Some(Instant::now());
            proposed_after = raft.progress().last_log.unwrap_or(0);
        }
    }
}

/// Notices that the overlay has stopped growing.
#[derive(Debug, Default)]
struct Pause(Option<(usize, Instant)>);

impl Pause {
    /// Returns true once for each [`IDLE_AFTER`] in which a large overlay has not changed.
    fn frees_overlay(&mut self, bytes: usize) -> bool {
        let same = self.0.filter(|(before, _)| *before == bytes);
        let since = same.map_or_else(Instant::now, |(_, since)| since);
        let is_idle = since.elapsed() >= IDLE_AFTER;
        self.0 = (!is_idle).then_some((bytes, since));
        is_idle && bytes >= IDLE_BYTES_MIN
    }
}

/// Takes a mark for a backup. It contains everything that was acknowledged before the call.
pub(super) async fn take(core: &Core) -> Result<u64, Unavailable> {
    let before = core.read().await?.applied();
    let mut durable = core.store.durable();
    if !core.store.wait_for_room_async().await {
        return Err(Unavailable::Stopping);
    }
    core.with_office(Office::propose_mark)
        .ok_or(Unavailable::NotLeader)?;
    let marked = durable.wait_for(|durable| {
        durable
            .position
            .is_some_and(|position| position.index > before)
    });
    match timeout(TAKEN_WITHIN, marked).await {
        Ok(Ok(durable)) => Ok(durable.position.map_or(0, |position| position.index)),
        Ok(Err(_)) => Err(Unavailable::Stopping),
        Err(_) => Err(Unavailable::Unknown),
    }
}

/// Purges the log before each durable mark. Runs on every node.
pub(super) async fn purge_log(core: &Core) {
    let Some(raft) = core.raft() else { return };
    let mut durable = core.store.durable();
    loop {
        let position = durable.borrow_and_update().position;
        if let Some(position) = position.filter(|_| !keeps_log(core))
            && let Err(error) = raft.snapshot_durable(position.index).await
        {
            tracing::debug!(%error, "the log is not purged");
        }
        if durable.changed().await.is_err() {
            return;
        }
    }
}

/// A rebuild applies the log again, and the copy of a large state outlasts many marks. So a node in
/// the minority keeps its log, as long as that leaves the disk room for the copy.
fn keeps_log(core: &Core) -> bool {
    core.in_minority() && {
        let log_bytes = core.raft().map_or(0, |raft| raft.log_bytes_after(0));
        let room = core.store.space();
        room.is_ok_and(|room| !room.low && log_bytes < room.space.free / 2)
    }
}

/// Writes the leader's changes since the last mark to a file before an orderly stop, so that the
/// next start has little to replay. Followers only use the marks that the leader proposes.
pub(super) async fn flush_before_stop(core: &Core, within: Duration) {
    let changed = core.store.counters().overlay_records > 0;
    if !core.in_office() || !changed || core.store.frozen_full() {
        return;
    }
    let before = core.store.applied().map_or(0, |position| position.index);
    let mut durable = core.store.durable();
    core.with_office(Office::propose_mark);
    let marked = durable.wait_for(|durable| {
        durable
            .position
            .is_some_and(|position| position.index > before)
    });
    if timeout(within, marked).await.is_err() {
        tracing::debug!("the last mark is not durable yet");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_large_overlay_that_has_stopped_growing_is_freed() {
        let (small, large) = (IDLE_BYTES_MIN - 1, IDLE_BYTES_MIN);
        let mut pause = Pause::default();
        let mut freed = Vec::new();
        for bytes in [small, small, large + 1, large, large, large] {
            freed.push(pause.frees_overlay(bytes));
            tokio::time::advance(IDLE_AFTER).await;
        }
        assert_eq!(freed, [false, false, false, false, true, false]);
    }
}
