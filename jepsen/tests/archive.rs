//! The checkers of the object store accept right evidence, and reject small wrong changes of it.

use bytes::Bytes;
use std::time::Duration;
use steadfast_jepsen::archive::{Archive, ClosedRun, Objects, secret};
use steadfast_jepsen::checkers::ALL;
use steadfast_jepsen::evidence::{Evidence, Restored};
use steadfast_proto::temporal::common::v1::{Payload, Payloads};
use steadfast_proto::temporal::history::v1::history_event::Attributes as Event;
use steadfast_proto::temporal::history::v1::{
    HistoryEvent, WorkflowExecutionSignaledEventAttributes as Signaled,
    WorkflowExecutionStartedEventAttributes as Started,
};
use tonic::Code;

const EQUAL: &str = "histories_read_back_equal";
const MISSING: &str = "no_closed_run_is_missing_from_the_archive";
const ERASED: &str = "a_deleted_payload_is_in_no_object";
const RESTORED: &str = "a_restore_has_what_was_acknowledged";

fn rejecting(evidence: &Evidence) -> Vec<&'static str> {
    let ours = ALL.iter();
    let ours = ours.filter(|(name, _)| [EQUAL, MISSING, ERASED, RESTORED].contains(name));
    let rejecting = ours.filter(|(_, check)| !check(evidence).is_empty());
    rejecting.map(|(name, _)| *name).collect()
}

fn history(number: u64) -> Vec<HistoryEvent> {
    let input = Some(Payloads {
        payloads: vec![Payload {
            data: secret(number).into(),
            ..Payload::default()
        }],
    });
    let events = [
        Event::WorkflowExecutionStartedEventAttributes(Started {
            input: input.clone(),
            ..Started::default()
        }),
        Event::WorkflowTaskScheduledEventAttributes(Default::default()),
        Event::WorkflowExecutionSignaledEventAttributes(Signaled {
            input,
            ..Signaled::default()
        }),
        Event::WorkflowExecutionTerminatedEventAttributes(Default::default()),
    ];
    let event = |attributes| HistoryEvent {
        attributes: Some(attributes),
        ..HistoryEvent::default()
    };
    events.map(event).into()
}

/// Returns one object with a compressed frame for each secret. No secret stands in it as plain text.
fn objects(numbers: &[u64]) -> Objects {
    let mut object = b"a header".to_vec();
    for number in numbers {
        let text = "secret-! 0000000000000000 ".repeat(20) + &secret(*number);
        object.extend(zstd::bulk::compress(text.as_bytes(), 3).unwrap());
    }
    assert!(!String::from_utf8_lossy(&object).contains("secret-0"));
    Objects::from([("pack".to_owned(), Bytes::from(object))])
}

/// Returns the checkers that reject a change of an archive that has run 1, while run 2 is deleted.
fn against(change: fn(&mut Archive)) -> Vec<&'static str> {
    let run = |number: u64| ClosedRun {
        workflow_id: "kept".into(),
        run_id: number.to_string(),
        secret: secret(number),
        open: Ok(history(number)[..3].to_vec()),
        reads: vec![Ok(history(number))],
        is_deleted: number == 2,
    };
    let gone = Err((Code::NotFound, String::new()));
    let mut archive = Archive {
        runs: vec![run(1), run(2)],
        listed: Some(Ok(vec!["1".into()])),
        last_reads: [("1".into(), Ok(history(1))), ("2".into(), gone)].into(),
        objects: objects(&[1]),
        emptied: Some(objects(&[])),
        ..Archive::default()
    };
    change(&mut archive);
    rejecting(&Evidence {
        archive: Some(archive),
        ..Evidence::default()
    })
}

#[test]
fn a_history_that_changes_or_is_lost_is_rejected() {
    assert!(against(|_| {}).is_empty());
    let changes: [fn(&mut Archive); 5] = [
        |it| it.runs[0].reads[0].as_mut().unwrap()[3].event_id = 9,
        |it| it.runs[0].open.as_mut().unwrap()[0].event_id = 9,
        |it| drop(it.runs[1].reads[0].as_mut().unwrap().pop()),
        |it| it.runs[1].reads[0] = Err((Code::DataLoss, String::new())),
        |it| drop(it.last_reads.insert("1".into(), Ok(history(2)))),
    ];
    for change in changes {
        assert_eq!(against(change), [EQUAL]);
    }
}

#[test]
fn a_missing_doubled_or_undeleted_run_is_rejected() {
    let changes: [fn(&mut Archive); 7] = [
        |it| it.listed = None,
        |it| it.listed = Some(Ok(Vec::new())),
        |it| it.listed = Some(Ok(vec!["1".into(), "1".into()])),
        |it| it.listed = Some(Ok(vec!["1".into(), "2".into()])),
        |it| it.unexpired.push("1".into()),
        |it| it.objects.clear(),
        |it| drop(it.last_reads.insert("2".into(), Ok(history(2)))),
    ];
    for change in changes {
        assert_eq!(against(change), [MISSING]);
    }
}

#[test]
fn a_deleted_payload_is_found_compressed_or_plain() {
    assert_eq!(against(|it| it.objects = objects(&[1, 2])), [ERASED]);
    assert_eq!(against(|it| it.emptied = Some(objects(&[1]))), [ERASED]);
    let plain = |it: &mut Archive| drop(it.objects.insert("other".into(), secret(2).into()));
    assert_eq!(against(plain), [ERASED]);
}

#[test]
fn a_restore_must_end_exactly_at_its_time() {
    let is_right = |signals: &[(usize, u64)]| {
        let signals = signals.iter().map(|(n, at)| (*n, Duration::from_secs(*at)));
        let restored = Restored {
            until: Duration::from_secs(10),
            acknowledged: [7, 9, 11, 13].map(Duration::from_secs).into(),
            signals: signals.collect(),
        };
        let evidence = Evidence {
            restored: Some(restored),
            ..Evidence::default()
        };
        rejecting(&evidence).is_empty()
    };
    assert!(is_right(&[(0, 6), (1, 8)]) && is_right(&[(0, 6), (1, 8), (2, 10)]));
    assert!(!is_right(&[(0, 6)]));
    assert!(!is_right(&[(0, 6), (2, 10)]));
    assert!(!is_right(&[(0, 6), (1, 8), (2, 11)]));
}
