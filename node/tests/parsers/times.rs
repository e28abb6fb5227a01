//! Parses cron lines, calendars, time zones and durations, and computes times with them.

use steadfast_engine::Timestamp;
use steadfast_engine::budget::Budget;
use steadfast_engine::cron::{Cron, ZoneData};
use steadfast_engine::schedule::spec::{Search, Spec, canonical};
use steadfast_engine::time::Span;
use steadfast_proto::temporal::schedule::v1::{CalendarSpec, ScheduleSpec};

/// A day in June 2025.
const NOW: Timestamp = Timestamp(1_750_000_000_500_000_000);

pub(super) const WORKFLOW_CRONS: &[&str] = &[
    "*/5 1-3,7 ? JAN-nov mon",
    "CRON_TZ=Europe/Oslo 30 2 * * 0/2",
    "TZ=UTC @monthly",
    "@every 1h2.5m",
    "@every 1s",
];

pub(super) fn workflow_cron(line: &str) -> bool {
    let read = [ZoneData::Of2024, ZoneData::Of2026].map(|data| Cron::parse(line, data));
    for cron in read.iter().flatten() {
        assert!(cron.next(NOW).is_none_or(|next| next > NOW));
        let backoff = cron.backoff(NOW, NOW.after(Span::seconds(100_000)));
        assert!(backoff.is_none_or(|backoff| backoff >= Span::ZERO));
    }
    read.iter().any(Result::is_ok)
}

pub(super) const SCHEDULE_CRONS: &[&str] = &[
    "*/5 1-3,7 * JAN-nov mon # a comment",
    "CRON_TZ=Europe/Oslo 1 30 2 * * 0-7/2 2025-2027",
    "TZ=UTC @monthly",
    "@every 1d2.5m/3s",
    "@every 1s",
];

pub(super) fn schedule_cron(line: &str) -> bool {
    spec(ScheduleSpec {
        cron_string: vec![line.to_owned()],
        ..Default::default()
    })
}

pub(super) const CALENDARS: &[&str] = &[
    "1;*/5;1-3,7;2-30/3;January-nov;2025-2030;mon-7",
    "0/2;;;29;Feb;2028/4;1-7/2",
    "*;*;*",
    "0-58;*;0-22;*;*;*;*",
];

/// Semicolons separate the fields.
pub(super) fn calendar(fields: &str) -> bool {
    let mut fields = fields.split(';');
    let mut next = || fields.next().unwrap_or_default().to_owned();
    let calendar = CalendarSpec {
        second: next(),
        minute: next(),
        hour: next(),
        day_of_month: next(),
        month: next(),
        year: next(),
        day_of_week: next(),
        comment: next(),
    };
    exclusion(calendar.clone());
    spec(ScheduleSpec {
        calendar: vec![calendar],
        ..Default::default()
    })
}

/// Checks that a search in small steps passes an exclusion as a search in one piece does.
#[expect(deprecated, reason = "older SDKs send exclusions as text")]
fn exclusion(calendar: CalendarSpec) {
    let end = NOW.after(Span::seconds(200_000));
    let given = ScheduleSpec {
        cron_string: vec!["CRON_TZ=Asia/Kolkata @every 1009s".to_owned()],
        exclude_calendar: vec![calendar],
        end_time: Some(end.to_proto()),
        ..Default::default()
    };
    let Ok(spec) = Spec::new(&given, ZoneData::Of2026) else {
        return;
    };
    let mut after = NOW;
    let found = loop {
        match spec.search(after, end, "seed", &Budget::new(1)) {
            Search::Found(time) => break Some(time),
            Search::End => break None,
            Search::NoneUntil(until) => {
                assert!(until > after);
                after = until;
            }
        }
    };
    assert_eq!(found, spec.next(NOW, "seed"));
}

/// Returns a TZif file with one change, in January 2025, and a yearly rule after it.
pub(super) fn time_zones() -> Vec<Vec<u8>> {
    let counts = [0_u32, 0, 0, 1, 1, 4].map(u32::to_be_bytes).concat();
    let header = [&b"TZif2"[..], &[0; 15], &counts].concat();
    let change = 1_736_000_000_i64.to_be_bytes();
    let offset = b"\0\0\0\x0e\x10\0\0CET\0";
    let rule = b"\nCET-1CEST,M3.5.0,M10.5.0/3\n";
    vec![
        [
            &header,
            &change[4..],
            offset,
            &header,
            &change,
            offset,
            rule,
        ]
        .concat(),
    ]
}

pub(super) fn time_zone(data: &[u8]) -> bool {
    spec(ScheduleSpec {
        cron_string: vec!["30 2 26 * *".to_owned()],
        timezone_data: data.to_vec().into(),
        ..Default::default()
    })
}

/// Checks that the stored form of a spec means the same, and that its times ascend.
fn spec(mut given: ScheduleSpec) -> bool {
    given.jitter = Some(Span::seconds(5).to_proto());
    let Ok(spec) = Spec::new(&given, ZoneData::Of2026) else {
        return false;
    };
    let stored = Spec::new(&canonical(&given).unwrap(), ZoneData::Of2026).unwrap();
    let mut after = NOW;
    for _ in 0..2 {
        let next = spec.next(after, "seed");
        assert_eq!(next, stored.next(after, "seed"));
        let Some(next) = next else { break };
        let searched = spec.search(after, next.nominal, "seed", &Budget::new(1));
        assert_eq!(searched, Search::Found(next));
        assert!(after < next.nominal && next.nominal <= next.actual);
        after = next.nominal;
    }
    true
}

pub(super) const DURATIONS: &[&str] =
    &["1h2m3.5s", "-4ms5µs6ns", "1d2h", "1:02:03", "7", "1s", "9S"];

/// Gives the text to each place that takes a duration.
pub(super) fn duration(text: &str) -> bool {
    let (every, setting) = (format!("@every {text}"), format!("\"{text}\""));
    workflow_cron(&every)
        | schedule_cron(&every)
        | super::filter::read(&format!("ExecutionDuration > '{text}'"))
        | steadfast_engine::limits::check_value("matching.backlogNegligibleAge", &setting).is_ok()
        | steadfast::api::fuzz::read_timeout(text)
}
