use super::tests::{SEED, at, cron, spec};
use super::*;
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::RngSeed;

fn excluding(zone: &str, lines: &[&str], excluded: &[&str]) -> Spec {
    let excluded = canonical(&cron("", excluded)).unwrap();
    spec(&ScheduleSpec {
        exclude_structured_calendar: excluded.structured_calendar,
        ..cron(zone, lines)
    })
}

/// Repeats a search with a budget of `steps` until it has a result.
fn first(spec: &Spec, mut after: Timestamp, until: Timestamp, steps: u64) -> Option<ScheduledTime> {
    while after < until {
        match spec.search(after, until, SEED, &Budget::new(steps)) {
            Search::Found(time) => return (time.nominal <= until).then_some(time),
            Search::NoneUntil(reached) => {
                assert!(reached > after);
                after = reached;
            }
            Search::End => break,
        }
    }
    None
}

#[test]
fn excluded_days_are_passed_as_a_whole() {
    for line in ["* * * * *", "@every 1m"] {
        let spec = excluding("America/New_York", &[line], &["* * * 8 *"]);
        let budget = Budget::new(31 * 30);
        let found = spec.search(at("2024-08-01 04:00"), at("2030-01-01"), SEED, &budget);
        assert!(matches!(found, Search::Found(time) if time.nominal == at("2024-09-01 04:00")));
    }
}

#[test]
fn a_search_stops_at_the_end_of_its_range() {
    let spec = excluding("", &["@every 1s"], &["*/2 * * * * * *", "1/2 * * * * * *"]);
    let budget = Budget::new(u64::MAX);
    let found = spec.search(at("2024-01-01"), at("2024-01-01 01:00"), SEED, &budget);
    assert_eq!(found, Search::NoneUntil(Timestamp(at("2024-01-02").0 - 1)));
}

const LINES: &[&str] = &[
    "* * * * *",
    "30 2 * * *",
    "*/20 1-3 * * *",
    "15,59 */7 * * * * *",
    "@every 47s",
    "@every 5m/15s",
    "@every 7h",
];
const EXCLUDED: &[&str] = &[
    "* * * * SUN",
    "1-59 * * * *",
    "0 1-23 * * *",
    "* * 0-2 * * * *",
    "0-57 * * * * * *",
    "* 0-44 * * * * *",
    "* * * * * SAT *",
    "* * 3-23 * * * *",
];
/// Zones, and a time shortly before their clocks change.
const CHANGES: &[(&str, &str)] = &[
    ("", "2024-03-30 20:00"),
    ("Europe/Berlin", "2024-03-30 20:00"),
    ("Europe/Berlin", "2024-10-26 20:00"),
    ("America/New_York", "2024-11-03 02:00"),
    ("America/Santiago", "2024-04-06 23:00"),
    ("Australia/Lord_Howe", "2024-10-05 12:00"),
    ("Africa/Monrovia", "1972-01-06 21:00"),
];

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 400,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Default::default()
    })]

    #[test]
    fn any_budget_finds_what_a_check_of_each_time_finds(
        lines in prop::collection::vec(select(LINES), 1..3),
        excluded in prop::collection::vec(select(EXCLUDED), 1..5),
        (zone, from) in select(CHANGES),
        later in 0..20_000_i64,
    ) {
        let spec = excluding(zone, &lines, &excluded);
        let after = at(from).after(Span::seconds(later));
        let until = after.after(Span::seconds(36 * 3_600));
        let expected = spec.next_until(after, until, SEED, &Budget::new(u64::MAX));
        for steps in [0, 100, u64::MAX] {
            prop_assert_eq!(first(&spec, after, until, steps), expected);
        }
    }
}
