//! Edge values of each type.

use prost_reflect::{FieldDescriptor, Kind};
use rand::Rng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

/// Null, line break, quotes, right-to-left, combining, letters that change their length with their
/// case, an Arabic digit, and the last character.
pub(crate) const ODD: &str = "\0\n'\"`\\%/\u{202e}\u{301}İßﬃ٣\u{a0}\u{feff}🦀\u{10ffff}";
const KEYS: &str = "@#$&;:?!^~|{}[]()<>=*+-.,_ 09eTZ“”’";

#[rustfmt::skip]
pub(crate) const INTEGERS: &[i64] = &[
    0, 1, 2, 3, 7, 60, 1_001, 65_536, -1, -2, 0x7fff_ffff, -0x8000_0000, i64::MAX, i64::MAX - 1,
    i64::MIN,
];
#[rustfmt::skip]
pub(crate) const FLOATS: &[f64] = &[
    0.0, -0.0, -1.0, 1e-9, 1e-20, 1e-44, 0.5, 1.000_000_1, 3e38, f64::MAX, f64::NAN,
    f64::INFINITY, f64::NEG_INFINITY,
];
/// Seconds and nanoseconds: tiny, negative, malformed, the years 1, 2262 and 9999, and the ends.
#[rustfmt::skip]
pub(crate) const TIMES: &[(i64, i32)] = &[
    (0, 0), (0, 1), (0, 1_000_000), (1, 0), (-1, 0), (0, -1), (1, -1), (1, i32::MAX),
    (-62_135_596_800, 0), (9_223_372_036, 854_775_807), (9_223_372_037, 0),
    (253_402_300_799, 999_999_999), (315_576_000_000, 0), (i64::MAX, 999_999_999),
    (i64::MAX, i32::MAX), (i64::MIN, i32::MIN),
];
/// The numbers of elements. The last one fills a request with empty elements.
pub(crate) const COUNTS: &[usize] = &[2, 11, 101, 600, 600, 1_000, 2_001, 20_000, usize::MAX];
/// Decoders stop at 100 levels, and the server wraps what it stores in a few more.
pub(crate) const DEPTHS: &[usize] = &[30, 96, 97, 98, 99, 100, 100, 101, 1_000];

pub(crate) fn one<T: Copy>(values: &[T], random: &mut ChaCha8Rng) -> T {
    *values.choose(random).unwrap()
}

/// Returns a text around the limits of ids, keys, blobs and requests, or an odd one.
pub(crate) fn text(usual: &str, random: &mut ChaCha8Rng) -> String {
    let length = match random.random_range(0..16) {
        0 | 1 => return String::new(),
        2..=4 => return format!("{usual}{ODD}"),
        5 => return mistype(usual, random),
        6 => one(&[2_097_000, 2_097_153, 4_150_000], random),
        _ => one(&[255, 1_000, 1_001, 9_000, 60_000, 65_536], random),
    };
    padded(usual, one(&["x", "x", "€", "\0"], random), length)
}

/// Fills a text up to a length in bytes.
pub(crate) fn padded(start: &str, filler: &str, length: usize) -> String {
    start.to_owned() + &filler.repeat(length.saturating_sub(start.len()) / filler.len())
}

/// Cuts a token, or overwrites some of its bytes.
pub(crate) fn damage(mut bytes: Vec<u8>, random: &mut ChaCha8Rng) -> Vec<u8> {
    let at = random.random_range(0..=bytes.len());
    match random.random_range(0..3) {
        0 => bytes.truncate(at),
        _ => {
            let end = bytes.len().min(at + one(&[1, 8], random));
            bytes[at..end].fill(one(&[0, 0x7f, 0xff], random));
        }
    }
    bytes
}

/// Makes one typing mistake.
pub(crate) fn mistype(text: &str, random: &mut ChaCha8Rng) -> String {
    let mut keys: Vec<char> = text.chars().collect();
    let at = random.random_range(0..=keys.len());
    let wrong: Vec<char> = KEYS.chars().chain(ODD.chars()).collect();
    match random.random_range(0..8) {
        0 => keys.truncate(at),
        1 => keys.retain(|key| *key != '\''),
        2 if at < keys.len() => drop(keys.drain(at..=at)),
        // A key is stuck, or the text is pasted again and again.
        3 if at < keys.len() => {
            let stuck = vec![keys[at]; one(&[1, 20, 50_000], random)];
            keys.splice(at..at, stuck);
        }
        4 => return vec![text; one(&[2, 2_000], random)].join(one(&[" OR ", ","], random)),
        _ => keys.insert(at, one(&wrong, random)),
    }
    keys.into_iter().collect()
}

/// Returns texts for a field that the server parses.
#[rustfmt::skip]
pub(crate) fn samples(field: &FieldDescriptor) -> &'static [&'static str] {
    if field.kind() != Kind::String {
        return &[];
    }
    match (field.parent_message().name(), field.name()) {
        (message, "query") if message.contains("Workers") => &[
            "WorkerInstanceKey = 'me@host' OR TaskQueue STARTS_WITH 'P'",
            "StartTime > '9999-12-31T23:59:59Z' AND SdkName IS NOT NULL",
        ],
        (_, "query" | "visibility_query") => &[
            "WorkflowId = 'sales@example.com'",
            "Word IN ('text', 'a@b') AND NOT (Word STARTS_WITH 'é' OR Word IS NULL)",
            "Word != 'x' OR Word BETWEEN '' AND 'z'",
            "StartTime BETWEEN '0001-01-01T00:00:00Z' AND '9999-12-31T23:59:59.999999999-23:59'",
            "StartTime > 9223372036854775807 OR CloseTime < -9223372036854775808",
            "ExecutionDuration < '2562047h47m16.8s' AND StateTransitionCount <= 1e308",
            "ExecutionStatus = 'Running'",
            "TaskQueue != '' GROUP BY ExecutionStatus",
        ],
        (_, "cron_schedule" | "cron_string") => &[
            "* * * * *", "0 0 30 2 *", "0 0 29 2 MON", "1-59/9223372036854775807 * * JAN-DEC ?",
            "CRON_TZ=Pacific/Apia 30 2 * * 0-6", "@every 1ns", "@every 2562047h", "@every 1h/59m",
            "@yearly",
        ],
        ("CalendarSpec", _) => &["*", "1-5/2,7", "*/2147483647", "5-1", "Feb", "31", "2100"],
        (_, "timezone_name") => &["UTC", "Australia/Lord_Howe", "Etc/GMT-14", "Local"],
        (_, "paths") => &[
            "retry_policy", "retryPolicy.initialInterval", "task_queue.name", "start_delay",
            "priority.fairness_weight", "versioning_override", "heartbeat_timeout",
        ],
        _ => &[],
    }
}
