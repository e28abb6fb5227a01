//! The model check: applies random mutations from a seed, and at least half of them must be
//! accepted. After each mutation it checks the invariants of the changed runs, and at intervals
//! those of the whole state. The run fails unless it reaches each kind of mutation, command, event
//! and refusal often. Each log is replayed twice, with restarts at different places, and must give
//! the same digests.
//!
//! `cargo xtask model-check --mutations N --seed S` runs more mutations than the default here. With
//! `--walk W` it repeats a single walk.

mod activities;
mod batch;
mod callbacks;
mod commands;
mod counts;
mod damage;
mod deployments;
mod details;
mod each_step;
mod emptied;
mod ends;
mod imports;
mod kinds;
mod mutations;
mod nexus;
mod nexus_executions;
mod owed;
mod packs;
mod places;
mod schedules;
mod settings;
mod stored;
mod tagged_fields;
mod versions;
mod walk;
mod walk_updates;

use crate::workflows::memory;
use crate::workflows::restore;
use counts::{COUNT_MIN, Counts};
use mimalloc::MiMalloc;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};
use walk::Walk;

/// The server uses the same allocator.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

/// Mutations of an ordinary test run.
const MUTATIONS: u64 = 60_000;
/// Mutations of one cluster.
const WALK: u64 = 2_500;

fn number(name: &str, default: u64) -> u64 {
    let text = std::env::var(name).ok();
    text.map_or(default, |text| text.parse().unwrap())
}

#[test]
fn whatever_happens_the_invariants_hold() {
    let mutations = number("MODEL_CHECK_MUTATIONS", MUTATIONS);
    let seed = number("MODEL_CHECK_SEED", 1);
    let (next, counts) = (AtomicU64::new(0), Mutex::new(Counts::default()));
    let walks = mutations.div_ceil(WALK);
    if let Ok(text) = std::env::var("MODEL_CHECK_WALK") {
        walk_alone(seed, text.parse().unwrap());
        return;
    }
    let threads = std::thread::available_parallelism().map_or(2, std::num::NonZero::get);
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| {
                let _guard = StopOthersOnPanic(&next);
                loop {
                    let number = next.fetch_add(1, Ordering::Relaxed);
                    if number >= walks {
                        return;
                    }
                    let walk = walk_alone(seed, number);
                    counts.lock().unwrap().merge(walk.counts);
                    if walks > 1_000 && number.is_multiple_of(walks / 100) {
                        eprintln!("walk {number} of {walks}");
                    }
                }
            });
        }
    });
    let counts = counts.into_inner().unwrap();
    let text = counts.text();
    // Shown by `--nocapture`.
    eprintln!("{text}");
    // A run of fewer than a million mutations reaches each kind less often, and short walks are
    // uneven.
    let faults = counts.faults(if mutations < 1_000_000 {
        (COUNT_MIN * mutations / 4_000_000).max(1)
    } else {
        COUNT_MIN
    });
    assert!(faults.is_empty(), "{faults:#?}");
}

fn walk_alone(seed: u64, number: u64) -> Walk {
    let mut walk = Walk::new(seed.wrapping_mul(1_000_003).wrapping_add(number));
    let _guard = PrintSeedOnPanic(seed, number);
    walk.walk(WALK);
    walk.replay(u64::MAX);
    walk.replay(97 + number % 400);
    walk
}

/// Ends the other walks if one fails, so that they don't run for hours without need.
struct StopOthersOnPanic<'a>(&'a AtomicU64);

impl Drop for StopOthersOnPanic<'_> {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.0.store(u64::MAX / 2, Ordering::Relaxed);
        }
    }
}

/// Prints how to repeat the walk that failed.
struct PrintSeedOnPanic(u64, u64);

impl Drop for PrintSeedOnPanic {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let PrintSeedOnPanic(seed, walk) = self;
            eprintln!("again: cargo xtask model-check --seed {seed} --walk {walk}");
        }
    }
}
