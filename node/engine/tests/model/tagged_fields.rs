//! Checks the encoding of records with fields that came after the first release. `stored` has one
//! encoding of a run and of an activity with these fields.

use crate::model::stored::{hex, known_encodings};
use prost::Message;
use steadfast_engine::tables::{
    ActivityFields, CallbackTotals, PauseFields, QueueTaskFields, Record, RunFields, ScheduleRef,
};
use steadfast_proto::temporal::common::v1::link::{Variant, WorkflowEvent};
use steadfast_proto::temporal::common::v1::{Link, WorkerVersionStamp};

/// Sets all tagged fields that a record has today. Give later fields no value here, and keep
/// another encoding for them.
fn set_tagged_fields(record: &mut Record) {
    match record {
        Record::Run(run) => {
            let event = WorkflowEvent {
                namespace: "default".to_owned(),
                workflow_id: "caller".to_owned(),
                ..WorkflowEvent::default()
            };
            run.added = RunFields {
                links: vec![Link {
                    variant: Some(Variant::WorkflowEvent(event)),
                }],
                started_by: Some(WorkerVersionStamp {
                    build_id: "build".to_owned(),
                    use_versioning: true,
                }),
                zero_execution_timeout: true,
                zero_run_timeout: true,
                has_attached_requests: true,
                started_reasons: vec![1, 2],
                ..RunFields::default()
            };
        }
        Record::Activity(activity) => {
            activity.added = ActivityFields {
                last_heartbeat_at: 1_700_000_000_000_000_000,
                ..ActivityFields::default()
            };
        }
        other => panic!("{other:?} has no tagged fields"),
    }
}

#[test]
fn a_run_and_an_activity_keep_the_encoding_of_their_tagged_fields() {
    let known = known_encodings();
    for name in ["record Run", "record Activity"] {
        let mut record: Record = bincode::deserialize(&known[name]).unwrap();
        set_tagged_fields(&mut record);
        let bytes = bincode::serialize(&record).unwrap();
        let name = format!("{name} with tagged fields");
        let kept = known.get(&name).cloned().unwrap_or_default();
        assert_eq!(hex(&bytes), hex(&kept), "{name}");
        let read: Record = bincode::deserialize(&kept).unwrap();
        assert_eq!(read, record, "{name}");
    }
}

#[test]
fn a_queued_task_keeps_the_encoding_of_its_fairness_key() {
    let known = known_encodings();
    let mut record: Record = bincode::deserialize(&known["record QueueTask"]).unwrap();
    let Record::QueueTask(task) = &mut record else {
        panic!("{record:?}")
    };
    task.added = QueueTaskFields {
        fairness_key: "tenant".to_owned(),
        fairness_weight: 2_500,
    };
    let name = "record QueueTask with a fairness key";
    let kept = known.get(name).cloned().unwrap_or_default();
    assert_eq!(hex(&bincode::serialize(&record).unwrap()), hex(&kept));
    assert_eq!(bincode::deserialize::<Record>(&kept).unwrap(), record);
}

#[test]
fn a_run_keeps_the_encoding_of_its_schedule() {
    let known = known_encodings();
    let mut record: Record = bincode::deserialize(&known["record Run"]).unwrap();
    let Record::Run(run) = &mut record else {
        panic!("{record:?}")
    };
    run.added.schedule = Some(ScheduleRef {
        schedule_id: "every-hour".to_owned(),
        number: 7,
    });
    let bytes = bincode::serialize(&record).unwrap();
    assert_eq!(hex(&bytes), hex(&known["record Run with a schedule"]));
}

#[test]
fn a_run_and_an_activity_keep_the_encoding_of_callbacks_and_pauses() {
    let callbacks = Some(CallbackTotals {
        last_number: 1,
        count: 2,
        bytes: 3,
        untried: 4,
        delays_deletion: true,
        ..CallbackTotals::default()
    });
    let totals = "ba030a08011002180320042801";
    let activity = ActivityFields {
        callbacks,
        ..ActivityFields::default()
    };
    assert_eq!(hex(&activity.encode_to_vec()), totals);
    let run = RunFields {
        callbacks,
        pause: Some(PauseFields {
            at: 5,
            ..PauseFields::default()
        }),
        ..RunFields::default()
    };
    assert_eq!(hex(&run.encode_to_vec()), format!("{totals}c203020805"));
}
