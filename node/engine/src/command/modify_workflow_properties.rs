//! MODIFY_WORKFLOW_PROPERTIES: upserts the memo; a value that is null removes its key.

use super::{CommandError, CommandHead, Completion};
use crate::event::Attributes;
use crate::execution::Execution;
use crate::proto::Proto;
use crate::search_attribute::removes_attribute;
use crate::tables::large_part::MEMO;
use prost::Message;
use steadfast_proto::temporal::command::v1::ModifyWorkflowPropertiesCommandAttributes;
use steadfast_proto::temporal::enums::v1::WorkflowTaskFailedCause as Cause;
use steadfast_proto::temporal::history::v1::WorkflowPropertiesModifiedEventAttributes;

pub(super) fn apply(
    execution: &mut Execution<'_, '_>,
    completion: &mut Completion<'_>,
    attributes: ModifyWorkflowPropertiesCommandAttributes,
    head: CommandHead,
) -> Result<(), CommandError> {
    let cause = Cause::BadModifyWorkflowPropertiesAttributes;
    let Some(memo) = attributes.upserted_memo else {
        let text = "UpsertedMemo is not set on ModifyWorkflowPropertiesCommand.";
        return Err(CommandError::bad(cause, text));
    };
    if memo.fields.is_empty() {
        let text = "UpsertedMemo.Fields is not set on ModifyWorkflowPropertiesCommand.";
        return Err(CommandError::bad(cause, text));
    }
    let run = execution.run.run.clone();
    MEMO.bring_back(execution.set, &run, &mut execution.run)?;
    let stored = &mut execution.run.memo;
    let mut size = completion.memo_bytes.unwrap_or_else(|| {
        stored
            .iter()
            .map(|(name, value)| name.len() + value.encoded_len())
            .sum()
    });
    for (name, payload) in &memo.fields {
        let replaced = if removes_attribute(payload) {
            stored.remove(name)
        } else {
            size += name.len() + payload.encoded_len();
            stored.insert(name.clone(), Proto::detached(payload))
        };
        size -= replaced.map_or(0, |value| name.len() + value.encoded_len());
    }
    completion.memo_bytes = Some(size);
    if u64::try_from(size).unwrap_or(u64::MAX) > execution.limits.memo_bytes_max {
        let text = "ModifyWorkflowPropertiesCommandAttributes. Memo exceeds size limit.";
        return Err(CommandError::too_large(cause, text));
    }
    let event = Attributes::WorkflowPropertiesModifiedEventAttributes(
        WorkflowPropertiesModifiedEventAttributes {
            workflow_task_completed_event_id: completion.completed_event_id,
            upserted_memo: Some(memo),
        },
    );
    execution.add_event(head.event(event));
    Ok(())
}
