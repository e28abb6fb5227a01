//! UPSERT_WORKFLOW_SEARCH_ATTRIBUTES: sets search attributes. A null value removes its attribute.

use super::{CommandError, CommandHead, Completion};
use crate::event::Attributes;
use crate::execution::Execution;
use crate::proto::Proto;
use crate::search_attribute::{self, SearchAttributeError};
use crate::tables::keys;
use crate::visibility;
use steadfast_proto::temporal::command::v1::UpsertWorkflowSearchAttributesCommandAttributes;
use steadfast_proto::temporal::common::v1::SearchAttributes;
use steadfast_proto::temporal::enums::v1::WorkflowTaskFailedCause as Cause;
use steadfast_proto::temporal::history::v1::UpsertWorkflowSearchAttributesEventAttributes;

pub(super) fn apply(
    execution: &mut Execution<'_, '_>,
    completion: &mut Completion<'_>,
    attributes: UpsertWorkflowSearchAttributesCommandAttributes,
    head: CommandHead,
) -> Result<(), CommandError> {
    let cause = Cause::BadSearchAttributes;
    let Some(given) = attributes.search_attributes else {
        let text = "SearchAttributes is not set on UpsertWorkflowSearchAttributesCommand.";
        return Err(CommandError::bad(cause, text));
    };
    if given.indexed_fields.is_empty() {
        let text = "IndexedFields is not set on UpsertWorkflowSearchAttributesCommand.";
        return Err(CommandError::bad(cause, text));
    }
    let (set, namespace) = (&*execution.set, completion.namespace);
    let (own, fields) = (&execution.run.search_attributes, &given.indexed_fields);
    let checked = search_attribute::check_version_attributes(set, own, fields);
    let typed = match checked.and_then(|()| search_attribute::normalise(set, namespace, fields)) {
        Ok(typed) => typed,
        Err(SearchAttributeError::Invalid(text)) => return Err(CommandError::bad(cause, text)),
        Err(SearchAttributeError::TooLarge(text)) => {
            return Err(CommandError::too_large(cause, text));
        }
    };
    let before = execution.run.search_attributes.clone();
    for (name, payload) in &typed {
        if search_attribute::removes_attribute(payload) {
            execution.run.search_attributes.remove(name);
        } else {
            execution
                .run
                .search_attributes
                .insert(name.clone(), Proto::detached(payload));
        }
    }
    let run = &execution.run;
    let row = keys::visibility_key(&run.run, run.times.started_at, None);
    visibility::change_attributes(execution.set, &row, &before, &run.search_attributes)?;
    let event = Attributes::UpsertWorkflowSearchAttributesEventAttributes(
        UpsertWorkflowSearchAttributesEventAttributes {
            workflow_task_completed_event_id: completion.completed_event_id,
            search_attributes: Some(SearchAttributes {
                indexed_fields: typed,
            }),
        },
    );
    execution.add_event(head.event(event));
    Ok(())
}
