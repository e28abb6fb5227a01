//! Imports executions from files: single histories, and the exports of Temporal Cloud.

use crate::Report;
use crate::executions::Named;
use crate::server::{Error, Server};
use crate::workflow::history::Upload;
use bytes::Bytes;
use prost::Message;
use std::io::{BufRead, Read};
use steadfast_engine::causes;
use steadfast_engine::event::Attributes;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{
    ImportKind, ImportOutcome, ImportRequest, ImportWorkflow,
};
use steadfast_proto::temporal::enums::v1::EventType;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::workflowservice::v1::DescribeActivityExecutionResponse;
use xxhash_rust::xxh3::xxh3_64;

/// Limits one execution of an export. A history has at most 50 MiB by default.
const ITEM_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// Limits its events, because two bytes decode to a kilobyte. A history has at most 51,200 by default.
const EVENTS_MAX: usize = 250_000;
/// The report names this many runs. An export can have millions.
const NAMED_RUNS: u64 = 10;
/// The first bytes of the fields of `ExportedExecutions`. `WorkflowExecutions` has only the first.
const WORKFLOW_FIELD: u8 = 0x0a;
const ACTIVITY_FIELD: u8 = 0x12;

/// An execution of a file.
#[derive(Debug)]
pub enum Item {
    Workflow(Vec<HistoryEvent>),
    Activity(Box<DescribeActivityExecutionResponse>),
}

/// What the operator says about a history, which does not always name its own run.
#[derive(Debug, Default)]
pub struct Choices {
    pub workflow_id: Option<String>,
    pub run_id: Option<String>,
    /// An open run is taken, and paused.
    pub takes_open: bool,
}

/// Each kind of item holds its execution in the first field.
#[derive(Message)]
struct Wrapper {
    #[prost(bytes = "bytes", tag = "1")]
    execution: Bytes,
}

/// Returns whether a file that begins with these bytes is an export, and not JSON.
pub fn is_export(head: &[u8]) -> bool {
    // JSON can begin with a line break. The length of an execution takes two bytes or more.
    matches!(
        head,
        [WORKFLOW_FIELD, 0x80..=0xff, ..] | [ACTIVITY_FIELD, ..]
    )
}

/// Reads the next execution of an export, or `None` at its end.
///
/// # Errors
/// The text says what is wrong with the bytes.
pub fn next_item(export: &mut impl BufRead) -> Result<Option<Item>, String> {
    let cut = || "the file ends in the middle of it".to_owned();
    let mut next_byte = || {
        export
            .by_ref()
            .bytes()
            .next()
            .transpose()
            .map_err(|error| error.to_string())
    };
    let Some(field) = next_byte()? else {
        return Ok(None);
    };
    let mut prefix = Vec::new();
    while prefix.last().is_none_or(|byte| *byte >= 0x80) && prefix.len() < 10 {
        prefix.push(next_byte()?.ok_or_else(cut)?);
    }
    let length =
        prost::decode_length_delimiter(&prefix[..]).map_or(u64::MAX, |length| length as u64);
    if !matches!(field, WORKFLOW_FIELD | ACTIVITY_FIELD) || length > ITEM_BYTES_MAX {
        return Err(format!(
            "it is neither a workflow nor an activity of at most {ITEM_BYTES_MAX} bytes"
        ));
    }
    let mut bytes = Vec::new();
    export
        .take(length)
        .read_to_end(&mut bytes)
        .map_err(|error| error.to_string())?;
    if bytes.len() as u64 != length {
        return Err(cut());
    }
    let unreadable = |error| format!("it cannot be read: {error}");
    let execution = Wrapper::decode(Bytes::from(bytes))
        .map_err(unreadable)?
        .execution;
    let mut rest = &execution[..];
    if std::iter::from_fn(|| steadfast_engine::fields::next_field(&mut rest))
        .nth(EVENTS_MAX)
        .is_some()
    {
        return Err(format!("it has more than {EVENTS_MAX} events"));
    }
    Ok(Some(match field {
        WORKFLOW_FIELD => Item::Workflow(
            History::decode(causes::cut::<History>(execution))
                .map_err(unreadable)?
                .events,
        ),
        _ => Item::Activity(Box::new(
            Message::decode(causes::cut::<DescribeActivityExecutionResponse>(execution))
                .map_err(unreadable)?,
        )),
    }))
}

impl Item {
    /// Returns the id and the run id. One that the file does not tell is empty.
    pub fn ids(&self, choices: &Choices) -> (String, String) {
        let (mut id, mut run_id) = (String::new(), String::new());
        match self {
            Self::Activity(described) => {
                let info = described.info.clone().unwrap_or_default();
                (id, run_id) = (info.activity_id, info.run_id.max(described.run_id.clone()));
            }
            Self::Workflow(events) => {
                for attributes in events.iter().filter_map(|event| event.attributes.as_ref()) {
                    if let Attributes::WorkflowExecutionStartedEventAttributes(started) = attributes
                    {
                        (id, run_id) = (
                            started.workflow_id.clone(),
                            started.original_execution_run_id.clone(),
                        );
                    } else if let Attributes::WorkflowTaskFailedEventAttributes(failed) = attributes
                        && !failed.new_run_id.is_empty()
                    {
                        // The run of a reset begins with the events of its base.
                        run_id.clone_from(&failed.new_run_id);
                    }
                }
            }
        }
        (
            choices.workflow_id.clone().unwrap_or(id),
            choices.run_id.clone().unwrap_or(run_id),
        )
    }
}

/// Imports one execution into a namespace that serves, and adds the outcome to the report.
pub async fn import(
    target: &Server,
    item: Item,
    choices: &Choices,
    report: &std::cell::RefCell<Report>,
) -> Result<(), Error> {
    let (id, run_id) = item.ids(choices);
    let kind = match item {
        Item::Workflow(_) => ImportKind::Workflow,
        Item::Activity(_) => ImportKind::Activity,
    };
    let run = Named {
        kind,
        id,
        run_id,
        closed_at: None,
    };
    let outcome = match &item {
        Item::Workflow(events) => import_workflow(target, &run, events, choices).await,
        Item::Activity(described) => {
            let step = Step::Activity(described.encode_to_vec().into());
            target
                .import_run(ImportRequest {
                    from_file: true,
                    ..run.request(0, step)
                })
                .await
        }
    };
    let mut report = report.borrow_mut();
    match (outcome, &item) {
        (Err(error), _) => {
            report.add_problem(run.kind_name(), &run.id, &run.run_id, error.into_reason()?)
        }
        (Ok(ImportOutcome::Exists), _) => report.unchanged += 1,
        (Ok(_), Item::Activity(_)) => {
            (report.copied, report.found.activities) =
                (report.copied + 1, report.found.activities + 1)
        }
        (Ok(_), Item::Workflow(events)) => {
            report.copied += 1;
            if report.copied <= NAMED_RUNS {
                report.add_note(format!(
                    "Imported the workflow {}, run {}.",
                    run.id, run.run_id
                ));
            }
            let found = &mut report.found;
            *if is_closed(events) {
                &mut found.closed_workflows
            } else {
                &mut found.open_workflows
            } += 1;
            found.history_events += events.len() as u64;
            found.history_bytes += prost::encoding::message::encoded_len_repeated(1, events) as u64;
        }
    }
    Ok(())
}

fn is_closed(events: &[HistoryEvent]) -> bool {
    events.iter().any(|event| {
        matches!(
            event.event_type(),
            EventType::WorkflowExecutionCompleted
                | EventType::WorkflowExecutionFailed
                | EventType::WorkflowExecutionTimedOut
                | EventType::WorkflowExecutionCanceled
                | EventType::WorkflowExecutionTerminated
                | EventType::WorkflowExecutionContinuedAsNew
        )
    })
}

async fn import_workflow(
    target: &Server,
    run: &Named,
    events: &[HistoryEvent],
    choices: &Choices,
) -> Result<ImportOutcome, Error> {
    let refused = |text: &str| Err(Error::Refused(text.to_owned()));
    if events
        .first()
        .is_none_or(|first| first.event_type() != EventType::WorkflowExecutionStarted)
    {
        return refused("event 1: it is missing, or does not start the workflow");
    }
    if run.id.is_empty() || run.run_id.is_empty() {
        return refused(
            "this history does not name its run; add --workflow-id and, if need be, --run-id",
        );
    }
    if !is_closed(events) && !choices.takes_open {
        return refused(&format!(
            "event {}: the history ends with it, so the run is open or the file is cut; add --open to import it as paused",
            events.last().map_or(0, |last| last.event_id)
        ));
    }
    // The parts of another file of this run must not mix with these.
    let last = events
        .last()
        .map(Message::encode_to_vec)
        .unwrap_or_default();
    let mut upload = Upload::new(target, run, xxh3_64(&last), true);
    for event in events {
        upload.add(event).await?;
    }
    upload.finish(ImportWorkflow::default()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_execution_of_an_export_has_limits() {
        let with_events = |count: usize| {
            let history = [WORKFLOW_FIELD, 0].repeat(count);
            next_item(&mut &history.encode_to_vec().encode_to_vec()[..]).map(drop)
        };
        assert_eq!(with_events(EVENTS_MAX), Ok(()));
        assert!(
            with_events(EVENTS_MAX + 1)
                .unwrap_err()
                .contains("more than 250000 events")
        );
        let with_length = |bytes: u64| {
            let mut head = vec![WORKFLOW_FIELD];
            prost::encoding::encode_varint(bytes, &mut head);
            next_item(&mut &head[..]).unwrap_err()
        };
        assert!(with_length(ITEM_BYTES_MAX).contains("ends in the middle"));
        assert!(with_length(ITEM_BYTES_MAX + 1).contains("of at most"));
    }
}
