//! Runs whole clusters on one thread. Clocks, randomness, disks and network follow from a seed.
//!
//! Not simulated: gRPC connections of clients (requests enter decoded), the HTTP of notifications,
//! the HTTP of the object store, threads, and sled (a model with the same contract replaces it).

mod clock;
mod cluster;
mod final_state;
mod moving;
mod nemesis;
mod network;
mod operator;
mod outbound;
mod panics;
mod situation;
mod store;
mod storing;
mod swarm;
mod trace;
mod whole;

pub use clock::WrongClock;
pub use cluster::{Cluster, Crashed, NodeAccess, NodeDirectory, eventually};
pub use nemesis::Nemesis;
pub use network::{Conditions, SimulatedNetwork};
pub use situation::{Met, SITUATIONS, Situation};
pub use swarm::{FAULTS, Fault, Swarm};
pub use trace::Trace;
pub use whole::{Load, NOTHING_PANICS, RunOptions, Verdict, simulate, simulate_watched};

use std::future::Future;
use tokio::runtime::{Builder, RngSeed};

/// Runs a test on one thread in virtual time. Returns its result and the trace.
///
/// # Panics
/// Panics if the runtime cannot be created.
pub fn in_virtual_time<F: Future>(
    seed: u64,
    trace: Recording,
    test: impl FnOnce(Trace) -> F,
) -> (F::Output, String) {
    // Only timers are enabled: with I/O enabled, each new timer costs system calls.
    let runtime = Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .rng_seed(RngSeed::from_bytes(&seed.to_le_bytes()))
        .build()
        .expect("a runtime needs only memory");
    runtime.block_on(async {
        let trace = Trace::begin(trace);
        let _traced = tracing::dispatcher::set_default(&trace.subscriber());
        let result = test(trace.clone()).await;
        (result, trace.text())
    })
}

/// Whether a run keeps a trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recording {
    /// Keeps all events: hundreds of bytes for each message.
    Kept,
    Off,
}
