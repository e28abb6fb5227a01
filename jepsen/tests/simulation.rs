//! Short simulations: all guarantees hold, and the same seed always gives the same trace.

use std::time::Duration;
use steadfast_jepsen::simulation::{Load, Recording, RunOptions, Verdict, simulate};

fn simulated(seed: u64, recording: Recording) -> Verdict {
    simulate(RunOptions {
        seed,
        lasts: Duration::from_secs(8),
        load: Load::Drawn,
        recording,
    })
}

/// A leader without a majority must not let its polls claim the same tasks in an endless loop. Such a
/// loop would stop virtual time.
#[test]
fn polls_of_a_leader_without_a_majority_do_not_claim_in_a_loop() {
    let verdict = simulated(7, Recording::Off);
    assert_eq!(verdict.violations, []);
}

#[test]
fn the_same_seed_gives_the_same_trace_and_nothing_is_violated() {
    for seed in 1..3 {
        let first = simulated(seed, Recording::Kept);
        assert_eq!(first.violations, [], "seed {seed}");
        assert!(first.operations > 50, "seed {seed} did little");
        let again = simulated(seed, Recording::Kept);
        assert!(first.trace == again.trace, "seed {seed} told another story");
        let quiet = simulated(seed, Recording::Off);
        assert_eq!(
            (quiet.operations, quiet.simulated),
            (first.operations, first.simulated),
            "who writes the trace changes seed {seed}"
        );
    }
}

#[test]
fn a_seed_tells_the_same_beside_other_seeds() {
    let alone = simulated(3, Recording::Kept).trace;
    let beside = std::thread::scope(|scope| {
        let others = [4, 3].map(|seed| scope.spawn(move || simulated(seed, Recording::Kept).trace));
        others.map(|other| other.join().unwrap())
    });
    assert!(alone == beside[1], "seed 3 told another story");
    assert!(alone != beside[0]);
}

#[test]
fn a_namespace_moves_between_two_clusters_under_faults() {
    for seed in 1..4 {
        let (lasts, load, recording) = (Duration::from_secs(24), Load::Moving, Recording::Off);
        let verdict = simulate(RunOptions {
            seed,
            lasts,
            load,
            recording,
        });
        assert_eq!(verdict.violations, [], "seed {seed}");
        assert!(verdict.runs > 20, "seed {seed} did little");
    }
}
