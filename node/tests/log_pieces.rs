//! The pieces of a continuous backup, and the times to which they lead.

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use steadfast_engine::Timestamp;
use steadfast_proto::internal::admin::v1::log_entry::Content;
use steadfast_proto::internal::admin::v1::{LogEntry, LogPiece};
use steadfast_server::restore::piece::{self, PLAIN_BYTES_MAX, PieceName};
use steadfast_server::restore::timeline::{Timeline, parse_time};

const SECOND: i64 = 1_000_000_000;

fn piece_with(times: &[i64], bytes: usize) -> LogPiece {
    let entry = |time_ns: &i64| LogEntry {
        term: 2,
        leader: 1,
        time_ns: *time_ns,
        content: Some(Content::Item(vec![7; bytes].into())),
    };
    LogPiece {
        cluster_id: "c".to_owned(),
        first_index: 10,
        last_index: 9 + times.len() as u64,
        previous: String::new(),
        complete_until_ns: 100,
        entries: times.iter().map(entry).collect(),
    }
}

fn name(first: u64, end: u64, seconds: i64) -> PieceName {
    PieceName {
        end,
        until: Timestamp(seconds * SECOND),
        first,
        term: 1,
        hash: 5,
    }
}

fn mistyped(text: &str, random: &mut StdRng) -> String {
    let (mut text, at) = (text.to_owned(), random.random_range(0..text.len()));
    let letter = match random.random() {
        true => random.random_range('0'..='9'),
        false => random.random_range(' '..='é'),
    };
    let end = at + random.random_range(0..2);
    text.replace_range(
        at..end,
        &letter.to_string().repeat(random.random_range(0..2)),
    );
    text
}

#[test]
fn a_piece_comes_back_as_it_went_and_each_change_is_noticed() {
    let written = piece_with(&[5, 0, 9], 20);
    let (name, object) = piece::encode(&written, 1).unwrap();
    assert!(object.starts_with(b"SFPIECE\x01"));
    let text = name.to_string();
    assert!(text.starts_with("log/00000000000000000013-0000000000000000100-10-2-"));
    assert!(PieceName::before_entry(12) < text && text < PieceName::before_entry(13));
    assert_eq!(piece::decode(&name, "c", &object), Ok(written));
    assert!(piece::decode(&name, "other", &object).is_err());
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..2_000 {
        let mut damaged = object.to_vec();
        damaged[random.random_range(0..object.len())] ^= random.random_range(1..=u8::MAX);
        assert!(piece::decode(&name, "c", &damaged).is_err());
        let other = mistyped(&text, &mut random);
        if let Some(parsed) = PieceName::parse(&other) {
            assert_eq!(parsed.to_string(), other);
            let fits = PieceName { term: 2, ..parsed } == name;
            assert_eq!(piece::decode(&parsed, "c", &object).is_ok(), fits);
        }
    }
}

#[test]
fn a_piece_that_unpacks_to_too_many_bytes_is_refused() {
    let (name, object) = piece::encode(&piece_with(&[1], PLAIN_BYTES_MAX as usize), 1).unwrap();
    let refusal = piece::decode(&name, "c", &object).unwrap_err();
    assert!(refusal.contains("more than"), "{refusal}");
}

#[test]
fn an_entry_with_a_later_time_does_not_hide_an_earlier_one_behind_it() {
    let count = |until| {
        let piece = piece_with(&[10, 0, 50, 20, 0, 60, 0], 1);
        piece::entries_until(piece, Timestamp(until)).len()
    };
    assert_eq!([9, 10, 20, 59, 60, 100].map(count), [0, 1, 4, 4, 6, 7]);
}

#[test]
fn only_the_times_of_the_spans_have_routes() {
    // An idle piece, a piece of a second follower, and a gap from entry 30 to entry 39.
    let pieces = vec![
        name(5, 10, 1),
        name(10, 20, 2),
        name(20, 20, 4),
        name(15, 25, 5),
        name(20, 30, 6),
        name(40, 45, 9),
        name(45, 50, 10),
        name(50, 60, 12),
    ];
    let (timeline, backups) = (Timeline::new(pieces.clone()), [2, 10, 22, 35, 49, 70]);
    let at = |seconds| Timestamp(seconds * SECOND);
    let spans = timeline.spans(&backups);
    assert_eq!(spans, [(at(2), at(6)), (at(10), at(12))]);
    for until in (0..14).map(at) {
        let has_route = backups
            .iter()
            .any(|it| timeline.route(*it, until).is_some());
        let is_within = spans.iter().any(|(from, to)| (from..=to).contains(&&until));
        assert_eq!(has_route, is_within, "{until:?}");
    }
    assert_eq!(timeline.route(10, at(3)), Some(&pieces[1..3]));
    assert_eq!(timeline.route(10, at(6)), Some(&pieces[1..5]));
    assert_eq!(timeline.route(22, at(4)), None, "the backup is too new");
}

#[test]
fn a_time_needs_a_zone_and_a_mistyped_one_is_refused_or_means_what_it_says() {
    let time = parse_time("2026-12-28T09:14:00.250Z").unwrap();
    assert_eq!(parse_time("2026-12-28 10:44:00.25+01:30"), Ok(time));
    for wrong in [
        "",
        "2026-12-28",
        "2026-12-28T09:14Z",
        "2026-12-28T09:14:00",
        "2026-02-30T09:14:00Z",
        "2026-28-12T09:14:00Z",
        "2026-12-28T24:14:00Z",
        "2026-12-28T09:14:00+25:00",
        "0026-12-28T09:14:00Z",
        "9026-12-28T09:14:00Z",
        "1798449240",
    ] {
        assert!(parse_time(wrong).is_err(), "{wrong}");
    }
    let mut random = StdRng::seed_from_u64(1);
    for _ in 0..5_000 {
        let text = mistyped("2026-12-28T09:14:00Z", &mut random);
        if let Ok(time) = parse_time(&text) {
            assert_eq!(time.to_proto().to_string(), text.replace(' ', "T"));
        }
        parse_time(&mistyped("2026-12-28T09:14:00.5-11:30", &mut random)).ok();
    }
}
