//! Draws the conditions of a simulation from its seed. Each seed has its own mix of faults, so that rare
//! combinations occur, too (swarm testing).

use super::Conditions;
use crate::workload::Habits;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::time::Duration;
use steadfast_server::sizes::Sizes;

/// A kind of fault that the nemesis can inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// Kills a process. The disk keeps everything.
    Kill,
    /// Cuts the power of a machine. Data that was not synced is lost.
    PowerLoss,
    /// Cuts the power of a machine during one of its next disk calls.
    PowerLossInDiskCall,
    /// Cuts the power of all machines at once.
    PowerLossOfAll,
    /// Stops a node in an orderly way.
    Stop,
    /// Makes a sync fail. The node must stop.
    FailedSync,
    /// Makes syncs slow.
    SlowSync,
    /// Cuts a node off from all others.
    Isolation,
    /// Blocks the messages that a node sends. It still receives messages.
    OneWay,
    /// Cuts the leader off from all nodes for 2 to 12 s. Callers still reach it.
    LeaderIsolation,
    /// Splits the nodes into two groups without a connection.
    Partition,
    SlowLink,
    /// Moves the wall clock of one node, always the same.
    ClockJump,
    /// Makes the leader hand over its leadership.
    LeaderTransfer,
    /// Pauses a machine for a while.
    Pause,
    /// Makes the clocks of one machine too fast or too slow. It is the machine of [`Fault::ClockJump`].
    ClockDrift,
    /// Fills a disk completely or nearly, or all disks nearly.
    DiskFull,
    /// Flips one bit of a file.
    BitFlip,
    /// Flips one bit in the result of a read.
    WrongRead,
    /// Writes data to a wrong place of its file.
    StrayWrite,
    /// Destroys a machine with its disk. A new node replaces it.
    LostDisk,
    /// Adds a new voter, up to five members.
    Grow,
    /// Removes a node, down to three members.
    Shrink,
}

pub const FAULTS: [Fault; 23] = [
    Fault::Kill,
    Fault::PowerLoss,
    Fault::PowerLossInDiskCall,
    Fault::PowerLossOfAll,
    Fault::Stop,
    Fault::FailedSync,
    Fault::SlowSync,
    Fault::Isolation,
    Fault::OneWay,
    Fault::LeaderIsolation,
    Fault::Partition,
    Fault::SlowLink,
    Fault::ClockJump,
    Fault::LeaderTransfer,
    Fault::Pause,
    Fault::ClockDrift,
    Fault::DiskFull,
    Fault::BitFlip,
    Fault::WrongRead,
    Fault::StrayWrite,
    Fault::LostDisk,
    Fault::Grow,
    Fault::Shrink,
];

/// The conditions of one simulation.
#[derive(Debug, Clone)]
pub struct Swarm {
    /// The number of nodes: three or five.
    pub nodes: u64,
    pub conditions: Conditions,
    /// The sizes of the nodes' logs and state files.
    pub sizes: Sizes,
    /// The behaviour of clients and workers.
    pub habits: Habits,
    /// The number of clients.
    pub clients: u64,
    /// The number of additional clients that mostly read. Always 0 in a drawn swarm.
    pub onlookers: u64,
    /// The number of workers of each kind.
    pub workers: u64,
    /// The kinds of faults to choose from. Repeated kinds are more frequent.
    pub faults: Vec<Fault>,
    /// Mean time between faults.
    pub fault_every: Duration,
    /// Mean time until a fault is repaired.
    pub mended_after: Duration,
    /// The node whose clock can be wrong.
    pub wrong_clock: u64,
    /// Whether the only fault is a leader's clock that is a few seconds wrong and then right again. The
    /// leader stays, so timers can be compared with true time.
    pub only_leaders_clock: bool,
}

fn millis(chance: &mut ChaCha8Rng, from: u64, to: u64) -> Duration {
    Duration::from_millis(chance.random_range(from..=to))
}

/// Returns 0 half of the time, otherwise a random number up to `most`.
fn rarely(chance: &mut ChaCha8Rng, most: f64) -> f64 {
    if chance.random() {
        return 0.0;
    }
    most * chance.random::<f64>()
}

/// Draws small sizes most of the time, so that marks, merges, purges and snapshots occur within a
/// minute.
fn sizes(chance: &mut ChaCha8Rng) -> Sizes {
    let sizes = Sizes {
        min_free_bytes: 4 << 20,
        ..Sizes::default()
    };
    if chance.random_bool(0.2) {
        return sizes;
    }
    let segment_bytes = chance.random_range(16 << 10..256 << 10);
    Sizes {
        segment_bytes,
        // In a third of these clusters, each loop meets the limit of its batch all the time.
        batch_max: match segment_bytes % 9 {
            0 => 1,
            1 => 2,
            2 => 3,
            _ => sizes.batch_max,
        },
        log_cache_bytes: chance.random_range(0..256 << 10),
        keep_entries: chance.random_range(0..300),
        mark_bytes: chance.random_range(128 << 10..2 << 20),
        mark_every: millis(chance, 2_000, 15_000),
        merge_min_bytes: chance.random_range(8 << 10..256 << 10),
        merge_max_deltas: chance.random_range(4..12),
        ..small_files(segment_bytes, sizes)
    }
}

/// Draws the sizes of pages, files and caches, so that a small state has many of each. They have their
/// own generator, so that a change here leaves the faults of each seed as they are.
fn small_files(seed: u64, sizes: Sizes) -> Sizes {
    let mut chance = ChaCha8Rng::seed_from_u64(seed);
    Sizes {
        keep_bytes: chance.random_range(8 << 10..512 << 10),
        page_bytes: chance.random_range(256..1_024),
        large_bytes: chance.random_range(128..1_024),
        // Smaller files make a seed slow, because each file of a merge saves the manifest.
        file_bytes: chance.random_range(4 << 10..16 << 10),
        cache_bytes: chance.random_range(8 << 10..512 << 10),
        dead_range_records: chance.random_range(2..=8),
        index_records: chance.random_range(2..32),
        ..sizes
    }
}

impl Swarm {
    /// Draws the conditions of one simulation.
    pub fn draw(chance: &mut ChaCha8Rng) -> Swarm {
        let nodes = *[3, 3, 3, 5].choose(chance).unwrap_or(&3);
        let conditions = Conditions {
            delay: millis(chance, 0, 5),
            jitter: millis(chance, 0, 25),
            lost: rarely(chance, 0.05),
            sent_again: millis(chance, 50, 300),
            broken: rarely(chance, 0.01),
        };
        let habits = Habits {
            delay: millis(chance, 1, 40),
            answer_lost: rarely(chance, 0.1),
            astray: rarely(chance, 0.2),
            dies: rarely(chance, 0.1),
            slow: rarely(chance, 0.1),
            fails: rarely(chance, 0.2),
            pause: millis(chance, 200, 400),
        };
        let sizes = sizes(chance);
        // Draws a third of the kinds, and at least one that takes a node away.
        let mut faults: Vec<Fault> = FAULTS
            .into_iter()
            .filter(|_| chance.random_bool(0.35))
            .collect();
        faults.push(
            *[Fault::Kill, Fault::PowerLoss]
                .choose(chance)
                .unwrap_or(&Fault::Kill),
        );
        // Growing and shrinking belong together. One kind is more frequent than the others.
        if faults.contains(&Fault::Grow) || faults.contains(&Fault::Shrink) {
            faults.extend([Fault::Grow, Fault::Shrink]);
        }
        if let Some(favourite) = FAULTS.choose(chance) {
            faults.extend([*favourite; 4]);
        }
        Swarm {
            nodes,
            conditions,
            sizes,
            habits,
            clients: chance.random_range(8..=14),
            onlookers: 0,
            workers: chance.random_range(2..=5),
            faults,
            fault_every: millis(chance, 1_500, 8_000),
            mended_after: millis(chance, 500, 6_000),
            wrong_clock: chance.random_range(1..=nodes),
            only_leaders_clock: false,
        }
    }

    /// Replaces all faults by a wrong clock of the leader.
    #[must_use]
    pub fn with_only_the_leaders_clock_wrong(self) -> Swarm {
        Swarm {
            faults: vec![Fault::ClockJump],
            only_leaders_clock: true,
            ..self
        }
    }
}
