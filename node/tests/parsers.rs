//! Gives each parser random changes of valid inputs. No input may cause a panic, and each target
//! checks what it has read. `cargo xtask fuzz` runs the same targets under libFuzzer.

mod nexus_rules;
#[path = "parsers/targets.rs"]
#[expect(unreachable_pub, reason = "the fuzzer's crate exports them")]
mod targets;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};
use targets::Target;

/// Inputs for each target.
const INPUTS: u32 = 10_000;

/// Pieces that random bytes rarely form.
const EDGES: &[&[u8]] = &[
    b"0",
    b"-1",
    b"2147483647",
    b"9223372036",
    b"9223372036854775807",
    b"-9223372036854775808",
    b"1e999",
    "é".as_bytes(),
    "\u{2003}".as_bytes(),
    "\u{10ffff}".as_bytes(),
    &[0; 8],
    &[0xff; 8],
    b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
];

/// Inserts, overwrites or removes a piece.
fn change(input: &mut Vec<u8>, samples: &[Vec<u8>], random: &mut StdRng) {
    let piece = match random.random_range(0..6) {
        0 => Vec::new(),
        1 => vec![random.random()],
        2 => vec![random.random_range(b' '..=b'~')],
        3 => {
            let other = samples.choose(random).unwrap();
            let from = random.random_range(0..other.len());
            other[from..random.random_range(from..=other.len())].to_vec()
        }
        _ => EDGES.choose(random).unwrap().to_vec(),
    };
    let from = random.random_range(0..=input.len());
    let removed = *[0, 1, 2, piece.len()].choose(random).unwrap();
    input.splice(from..input.len().min(from + removed), piece);
}

fn check(target: &Target) {
    let read = |input: &[u8]| {
        let read = std::panic::catch_unwind(|| (target.read)(input));
        read.unwrap_or_else(|_| panic!("{} fails on b\"{}\"", target.name, input.escape_ascii()))
    };
    let samples = (target.samples)();
    for sample in &samples {
        assert!(read(sample), "{} is refused", sample.escape_ascii());
    }
    let (mut random, mut accepted) = (StdRng::seed_from_u64(1), 0);
    for _ in 0..INPUTS {
        let mut input = samples.choose(&mut random).unwrap().clone();
        for _ in 0..random.random_range(1..=3) {
            change(&mut input, &samples, &mut random);
        }
        accepted += u32::from(read(&input));
    }
    // Otherwise the inputs end at a checksum, or reach no error.
    assert!(
        (INPUTS / 100..INPUTS).contains(&accepted),
        "{accepted} accepted"
    );
    let fuzzed = include_str!("../../tests/fuzz/Cargo.toml");
    assert!(fuzzed.contains(&format!("targets/{}.rs", target.name)));
}

macro_rules! checks {
    ($($test:ident $target:ident;)*) => {
        $(#[test]
        fn $test() {
            check(&targets::$target);
        })*
    };
}

checks! {
    any_filter_is_read_or_refused FILTER;
    any_workflow_cron_is_read_or_refused WORKFLOW_CRON;
    any_schedule_cron_is_read_or_refused SCHEDULE_CRON;
    any_calendar_is_read_or_refused CALENDAR;
    any_time_zone_is_read_or_refused TIME_ZONE;
    any_duration_is_read_or_refused DURATION;
    any_token_is_read_or_refused TOKEN;
    any_route_is_read_or_refused ROUTE;
    any_request_is_read_or_refused REQUEST;
    any_grpc_frame_is_read_or_refused GRPC_FRAME;
    any_peer_frame_is_read_or_refused PEER_FRAME;
    any_nexus_link_is_read_or_refused NEXUS_LINK;
    any_nexus_failure_is_read_or_refused NEXUS_FAILURE;
    any_nexus_url_is_read_or_refused NEXUS_URL;
    any_nexus_message_is_read_or_refused NEXUS_MESSAGE;
    any_import_step_is_read_or_refused IMPORT_STEP;
    any_import_file_is_read_or_refused IMPORT_FILE;
    any_foreign_token_is_read_or_refused FOREIGN_TOKEN;
    any_log_file_is_read_or_refused LOG_FILE;
    any_state_file_is_read_or_refused STATE_FILE;
}
