//! The simulator finds planted bugs, so its checks work. `cargo xtask plant` tries all bugs. This test
//! uses some that short seeds find soon.

use std::collections::BTreeSet;
use std::time::Duration;
use steadfast_jepsen::evidence::Violation;
use steadfast_jepsen::simulation::{Load, Recording, RunOptions, Verdict, simulate};
use steadfast_planted::{Bug, plant};

/// A different check finds each of these bugs.
const SOON: &[Bug] = &[
    Bug::SignalRequestIdIgnored,
    Bug::StartRequestIdIgnored,
    Bug::ClaimByReadThenWrite,
    Bug::ApplyDrawsOwnChance,
    Bug::ClosedRunStaysListed,
    Bug::EventIdSkippedAfterBuffer,
    Bug::BatchOperationDropped,
];
/// The checker of its own promise must find each of these, not only the engine's check of its state.
const OF_RULES: &[(Bug, &str)] = &[
    (Bug::PlaceBeyondLimit, "running_workflows_keep_their_limit"),
    (
        Bug::FreedPlaceStaysEmpty,
        "no_run_waits_beside_a_free_place",
    ),
    (
        Bug::AttemptBeyondLimit,
        "running_activities_keep_their_limit",
    ),
    (Bug::NotificationIsLost, "each_end_is_notified"),
    (Bug::HistoryDroppedBeforeUpload, "histories_read_back_equal"),
    (
        Bug::RetentionIgnoresArchive,
        "no_closed_run_is_missing_from_the_archive",
    ),
    (Bug::DeadFramesCopied, "a_deleted_payload_is_in_no_object"),
];
/// The number of seeds that are tried for each bug.
const SEEDS: u64 = 8;

fn simulated(seed: u64) -> Verdict {
    simulate(RunOptions {
        seed,
        lasts: Duration::from_secs(8),
        load: Load::Drawn,
        recording: Recording::Off,
    })
}

/// One test for all bugs, because a planted bug affects the whole process.
#[test]
fn planted_bugs_are_found_and_without_them_their_seeds_pass() {
    let by_any = SOON.iter().map(|bug| (*bug, None));
    let by_one = OF_RULES.iter().map(|(bug, checker)| (*bug, Some(*checker)));
    let mut seeds = BTreeSet::new();
    for (bug, checker) in by_any.chain(by_one) {
        assert_eq!(plant(Some(bug)), Ok(()), "the bugs are in builds of tests");
        let counts = |it: &Violation| checker.is_none_or(|checker| it.checker == checker);
        let found = (1..=SEEDS).find(|seed| simulated(*seed).violations.iter().any(counts));
        assert_eq!(plant(None), Ok(()));
        let Some(seed) = found else {
            panic!("{} is not found by {SEEDS} seeds", bug.name());
        };
        seeds.insert(seed);
    }
    for seed in seeds {
        assert_eq!(simulated(seed).violations, [], "seed {seed} without a bug");
    }
}
