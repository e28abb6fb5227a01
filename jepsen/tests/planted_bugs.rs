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
];
/// Seeds with an object store find these.
const OF_THE_STORE: &[(Bug, &str)] = &[
    (Bug::HistoryDroppedBeforeUpload, "listed_runs_are_readable"),
    (
        Bug::RetentionIgnoresArchive,
        "no_closed_run_is_missing_from_the_archive",
    ),
    (Bug::DeadFramesCopied, "a_deleted_payload_is_in_no_object"),
];
/// The number of seeds that are tried for each bug.
const SEEDS: u64 = 8;

fn simulated(seed: u64, load: Load) -> Verdict {
    simulate(RunOptions {
        seed,
        lasts: Duration::from_secs(8),
        load,
        recording: Recording::Off,
    })
}

/// One test for all bugs, because a planted bug affects the whole process.
#[test]
fn planted_bugs_are_found_and_without_them_their_seeds_pass() {
    let by_any = SOON.iter().map(|bug| (*bug, None, Load::Drawn));
    let by_one = |bugs: &'static [(Bug, &'static str)], load| {
        bugs.iter()
            .map(move |(bug, checker)| (*bug, Some(*checker), load))
    };
    let by_one = by_one(OF_RULES, Load::Drawn).chain(by_one(OF_THE_STORE, Load::Storing));
    let mut seeds = BTreeSet::new();
    for (bug, checker, load) in by_any.chain(by_one) {
        assert_eq!(plant(Some(bug)), Ok(()), "the bugs are in builds of tests");
        let counts = |it: &Violation| checker.is_none_or(|checker| it.checker == checker);
        let found = (1..=SEEDS).find(|seed| simulated(*seed, load).violations.iter().any(counts));
        assert_eq!(plant(None), Ok(()));
        let Some(seed) = found else {
            panic!("{} is not found by {SEEDS} seeds", bug.name());
        };
        seeds.insert((seed, load));
    }
    for (seed, load) in seeds {
        assert_eq!(
            simulated(seed, load).violations,
            [],
            "seed {seed} without a bug"
        );
    }
}
