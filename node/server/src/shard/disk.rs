//! Watches the free space of this node and of the other voters, and says which work has room.

use super::{Class, Core, Shard};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;
use steadfast_engine::Mutation;
use steadfast_storage::state::FreeSpace;
use tokio::time::Instant;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// The interval while the disk is nearly full, or can be so soon.
const TIGHT_CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// A member reports each second. After this time, the reports show whether the others are full too.
const REPORTED_WITHIN: Duration = Duration::from_secs(3);

/// A disk has room.
const ROOM: u32 = 0;
/// New work is refused, and open work goes on.
const LOW: u32 = 1;
/// Workers wait too. The rest of the disk is for deletions and their merges.
const FULL: u32 = 2;

/// How full the disks are.
#[derive(Debug, Default)]
pub(super) struct Disks {
    own: AtomicU32,
    /// The level that decides which work the leader takes.
    cluster: AtomicU32,
    reported: Mutex<BTreeMap<u64, (u32, Instant)>>,
}

impl Disks {
    pub(super) fn own_level(&self) -> u32 {
        self.own.load(Ordering::Relaxed)
    }

    pub(super) fn record(&self, from: u64, level: u32) {
        self.reported.lock().insert(from, (level, Instant::now()));
    }
}

impl Core {
    /// Returns whether the cluster refuses new work.
    pub(crate) fn is_disk_low(&self) -> bool {
        self.health.disks.cluster.load(Ordering::Relaxed) >= LOW
    }

    /// Returns whether the cluster refuses the results of workers.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.health.disks.cluster.load(Ordering::Relaxed) >= FULL
    }

    /// Returns whether a caller's mutation must wait for room.
    pub(super) fn lacks_room(&self, class: Class, mutation: &Mutation) -> bool {
        match class {
            Class::Fills => self.is_disk_low(),
            Class::Drains => self.is_disk_full() && brings_payloads(mutation),
        }
    }

    /// Returns the level that a majority of the voters does not exceed, as far as they report.
    fn majority_level(&self, own: u32) -> u32 {
        let voters = self.voters();
        let mut reported = self.health.disks.reported.lock();
        reported.retain(|_, (_, at)| at.elapsed() < REPORTED_WITHIN);
        let level = |id: &u64| match *id == self.node_id {
            true => Some(own),
            false => reported.get(id).map(|(level, _)| *level),
        };
        let mut levels: Vec<u32> = voters.iter().filter_map(level).collect();
        levels.sort_unstable();
        levels.get(voters.len() / 2).copied().unwrap_or(own)
    }
}

impl Shard {
    /// Returns a line for each member whose disk is nearly full.
    pub(crate) fn disk_problems(&self) -> Vec<String> {
        let (core, disks) = (&self.core, &self.core.health.disks);
        let reported = disks.reported.lock().clone().into_iter();
        let mut levels: BTreeMap<_, _> = reported.map(|(id, (level, _))| (id, level)).collect();
        levels.insert(core.node_id, disks.own_level());
        let line = |(id, level)| {
            let how = match level {
                ROOM => return None,
                LOW => "nearly full",
                _ => "full",
            };
            Some(format!(
                "the disk of node {id} is {how}: delete workflows or enlarge the disk"
            ))
        };
        levels.into_iter().filter_map(line).collect()
    }
}

/// Open workflows can send any number of these.
fn brings_payloads(mutation: &Mutation) -> bool {
    matches!(
        mutation,
        Mutation::RespondWorkflowTaskCompleted { .. }
            | Mutation::RespondWorkflowTaskFailed { .. }
            | Mutation::RespondActivityTaskCompleted { .. }
            | Mutation::RespondActivityTaskFailed { .. }
            | Mutation::RespondActivityTaskCanceled { .. }
            | Mutation::RecordActivityTaskHeartbeat { .. }
    )
}

/// Runs on every node. A node whose disk is used up stops only if the others go on writing.
pub(super) async fn watch(core: &Core) {
    let mut alone_since = None;
    loop {
        let mut interval = CHECK_INTERVAL;
        let room = core.store.space();
        core.measure(room.as_ref().ok().map(|room| room.space));
        match room {
            Ok(room) => {
                let free = room.space.free;
                // Large requests can use up the reserve within the usual interval.
                if room.low || free / 2 < core.sizes.min_free_bytes {
                    interval = TIGHT_CHECK_INTERVAL;
                }
                note(core, room);
                let is_alone = room.empty && !core.is_disk_full();
                alone_since = is_alone.then(|| alone_since.unwrap_or_else(Instant::now));
                if alone_since.is_some_and(|since| since.elapsed() >= REPORTED_WITHIN) {
                    let reason = format!("the disk is full: {free} bytes are free");
                    core.watchdog.fail(reason);
                }
            }
            Err(error) => tracing::warn!(
                %error,
                "cannot read the free disk space, so the disk may fill without a warning; check \
                 the file system of the data directory"
            ),
        }
        core.beat(interval).await;
    }
}

fn note(core: &Core, room: FreeSpace) {
    let (disks, free) = (&core.health.disks, room.space.free);
    let own = match (room.full, room.low) {
        (true, _) => FULL,
        (false, true) => LOW,
        (false, false) => ROOM,
    };
    match (disks.own.swap(own, Ordering::Relaxed), own) {
        (ROOM, LOW..) => tracing::warn!(
            free,
            "the disk is nearly full: new work is refused until there is room"
        ),
        (LOW.., ROOM) => tracing::info!(free, "the disk has room again"),
        _ => {}
    }
    // One full disk must not stop the workers. Its node stops instead.
    let level = core.majority_level(own).max(own.min(LOW));
    if disks.cluster.swap(level, Ordering::Relaxed) < FULL && level >= FULL {
        tracing::error!(
            free,
            "too many disks are full, so workers wait; delete workflows or enlarge the disks"
        );
    }
    if let Some(raft) = core.raft() {
        raft.limit_held_log(if room.low { 0 } else { free / 2 });
    }
}
