//! The columns of the list: system, predefined and custom search attributes.

use super::value::Value;
use super::{Candidate, QueryError, StoredExecution};
use crate::execution::is_set_by_server;
use crate::id::ExecutionKind;

use crate::places::WAITS_FOR;
use crate::read::schedule::next_action_time;
use crate::reply::Fault;
use crate::tables::Namespace;
use steadfast_proto::temporal::enums::v1::IndexedValueType;

/// Names and types of the system search attributes, which describe each run.
pub const SYSTEM_ATTRIBUTES: &[(&str, IndexedValueType)] = &[
    ("CloseTime", IndexedValueType::Datetime),
    ("ExecutionDuration", IndexedValueType::Int),
    ("ExecutionStatus", IndexedValueType::Keyword),
    ("ExecutionTime", IndexedValueType::Datetime),
    ("HistoryLength", IndexedValueType::Int),
    ("HistorySizeBytes", IndexedValueType::Int),
    ("ParentRunId", IndexedValueType::Keyword),
    ("ParentWorkflowId", IndexedValueType::Keyword),
    ("RootRunId", IndexedValueType::Keyword),
    ("RootWorkflowId", IndexedValueType::Keyword),
    ("RunId", IndexedValueType::Keyword),
    ("StartTime", IndexedValueType::Datetime),
    ("StateTransitionCount", IndexedValueType::Int),
    ("TaskQueue", IndexedValueType::Keyword),
    ("WorkflowId", IndexedValueType::Keyword),
    ("WorkflowType", IndexedValueType::Keyword),
];

/// Names and types of the system search attributes that only standalone activities have. Queries
/// for activities may also name those of workflows.
const ACTIVITY_ATTRIBUTES: &[(&str, IndexedValueType)] = &[
    ("ActivityId", IndexedValueType::Keyword),
    ("ActivityType", IndexedValueType::Keyword),
];

/// The same for standalone Nexus operations.
const OPERATION_ATTRIBUTES: &[(&str, IndexedValueType)] = &[
    ("Endpoint", IndexedValueType::Keyword),
    ("Operation", IndexedValueType::Keyword),
    ("OperationId", IndexedValueType::Keyword),
    ("RequestId", IndexedValueType::Keyword),
    ("Service", IndexedValueType::Keyword),
];

/// The same for schedules.
pub(super) const SCHEDULE_ATTRIBUTES: &[(&str, IndexedValueType)] = &[
    ("ScheduleBufferedStartsCount", IndexedValueType::Int),
    ("ScheduleNextActionTime", IndexedValueType::Datetime),
    ("ScheduleRunningWorkflowCount", IndexedValueType::Int),
];

/// Names and types of the predefined search attributes, which the server and SDKs set.
pub const PREDEFINED_ATTRIBUTES: &[(&str, IndexedValueType)] = &[
    ("BatcherNamespace", IndexedValueType::Keyword),
    ("BatcherUser", IndexedValueType::Keyword),
    ("BinaryChecksums", IndexedValueType::KeywordList),
    ("BuildIds", IndexedValueType::KeywordList),
    ("TemporalChangeVersion", IndexedValueType::KeywordList),
    ("TemporalExternalPayloadCount", IndexedValueType::Int),
    ("TemporalExternalPayloadSizeBytes", IndexedValueType::Int),
    (NAMESPACE_DIVISION, IndexedValueType::Keyword),
    ("TemporalPauseInfo", IndexedValueType::KeywordList),
    ("TemporalReportedProblems", IndexedValueType::KeywordList),
    ("TemporalSchedulePaused", IndexedValueType::Bool),
    ("TemporalScheduledById", IndexedValueType::Keyword),
    ("TemporalScheduledStartTime", IndexedValueType::Datetime),
    (
        "TemporalUsedWorkerDeploymentVersions",
        IndexedValueType::KeywordList,
    ),
    ("TemporalWorkerDeployment", IndexedValueType::Keyword),
    ("TemporalWorkerDeploymentVersion", IndexedValueType::Keyword),
    (
        "TemporalWorkflowVersioningBehavior",
        IndexedValueType::Keyword,
    ),
];

/// The predefined search attribute that hides an execution from queries which do not name it.
pub(crate) const NAMESPACE_DIVISION: &str = "TemporalNamespaceDivision";

/// The predefined search attribute that says whether a schedule is paused.
const SCHEDULE_PAUSED: &str = "TemporalSchedulePaused";

/// Returns whether custom search attributes can't have this name.
#[must_use]
pub fn is_reserved(name: &str) -> bool {
    name.starts_with("Temporal")
        || lookup(SYSTEM_ATTRIBUTES, name).is_some()
        || lookup(PREDEFINED_ATTRIBUTES, name).is_some()
}

fn lookup(
    table: &[(&'static str, IndexedValueType)],
    name: &str,
) -> Option<(&'static str, IndexedValueType)> {
    table.iter().find(|(known, _)| *known == name).copied()
}

/// A column of the list of executions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attribute {
    /// The name as written in the query.
    pub name: String,
    pub value_type: IndexedValueType,
    /// The list to which it belongs.
    pub(super) kind: ExecutionKind,
    place: AttributeSource,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum AttributeSource {
    /// A property of the run, by its name in [`SYSTEM_ATTRIBUTES`].
    System(&'static str),
    /// A stored search attribute, by its name.
    Stored(String),
}

impl Attribute {
    /// Finds the column with this name in a list of a namespace. Custom attributes take precedence.
    /// System and predefined attributes match with or without the prefix "Temporal".
    ///
    /// # Errors
    /// [`QueryError`] when there is none.
    pub fn named(
        kind: ExecutionKind,
        namespace: &Namespace,
        name: &str,
    ) -> Result<Self, QueryError> {
        let made = |value_type, place| Self {
            name: name.to_owned(),
            value_type,
            kind,
            place,
        };
        if let Some(value_type) = namespace.search_attributes.get(name) {
            let value_type =
                IndexedValueType::try_from(*value_type).unwrap_or(IndexedValueType::Keyword);
            return Ok(made(value_type, AttributeSource::Stored(name.to_owned())));
        }
        let of_kind = match kind {
            ExecutionKind::Activity => ACTIVITY_ATTRIBUTES,
            ExecutionKind::NexusOperation => OPERATION_ATTRIBUTES,
            ExecutionKind::Schedule => SCHEDULE_ATTRIBUTES,
            ExecutionKind::Workflow | ExecutionKind::BatchJob => &[],
        };
        if let Some((known, value_type)) = lookup(of_kind, name) {
            return Ok(made(value_type, AttributeSource::System(known)));
        }
        // It is not among the predefined attributes, because `apply` of older versions reads those.
        if name == WAITS_FOR && kind == ExecutionKind::Workflow {
            let place = AttributeSource::Stored(name.to_owned());
            return Ok(made(IndexedValueType::Keyword, place));
        }
        if name == "ScheduleId" {
            return Ok(made(
                IndexedValueType::Keyword,
                AttributeSource::System("WorkflowId"),
            ));
        }
        let prefixed = format!("Temporal{name}");
        let bare = name.strip_prefix("Temporal").unwrap_or(name);
        for candidate in [name, bare, prefixed.as_str()] {
            if let Some((known, value_type)) = lookup(SYSTEM_ATTRIBUTES, candidate) {
                return Ok(made(value_type, AttributeSource::System(known)));
            }
            if let Some((known, value_type)) = lookup(PREDEFINED_ATTRIBUTES, candidate) {
                return Ok(made(value_type, AttributeSource::Stored(known.to_owned())));
            }
        }
        Err(QueryError(format!(
            "invalid expression: column name '{name}' is not a valid search attribute"
        )))
    }

    #[must_use]
    pub fn is_status(&self) -> bool {
        self.place == AttributeSource::System("ExecutionStatus")
    }

    pub(super) fn is_workflow_status(&self) -> bool {
        let standalone = [ExecutionKind::Activity, ExecutionKind::NexusOperation];
        self.is_status() && !standalone.contains(&self.kind)
    }

    /// Whether this is the workflow id, the id of a standalone activity or operation, or the schedule id.
    pub(super) fn is_id(&self) -> bool {
        let names = ["WorkflowId", "ActivityId", "OperationId"];
        matches!(self.place, AttributeSource::System(name) if names.contains(&name))
    }

    /// Whether this is the type of a workflow or of a standalone activity, or the name of an operation.
    pub(super) fn is_type(&self) -> bool {
        let names = ["WorkflowType", "ActivityType", "Operation"];
        matches!(self.place, AttributeSource::System(name) if names.contains(&name))
    }

    pub(super) fn is_run_id(&self) -> bool {
        self.place == AttributeSource::System("RunId")
    }

    pub(super) fn is_start_time(&self) -> bool {
        self.place == AttributeSource::System("StartTime")
    }

    pub(super) fn is_close_time(&self) -> bool {
        self.place == AttributeSource::System("CloseTime")
    }

    /// The name of a search attribute whose values are in the search index.
    pub(super) fn indexed_name(&self) -> Option<&str> {
        let has_words = matches!(
            self.value_type,
            IndexedValueType::Keyword | IndexedValueType::KeywordList
        );
        match &self.place {
            AttributeSource::Stored(name) if has_words && !is_set_by_server(name) => Some(name),
            AttributeSource::Stored(_) | AttributeSource::System(_) => None,
        }
    }

    /// Whether a value consists of words or items, and so has no order.
    pub(super) fn is_multi_valued(&self) -> bool {
        matches!(
            self.value_type,
            IndexedValueType::KeywordList | IndexedValueType::Text
        )
    }

    pub(super) fn is_duration(&self) -> bool {
        self.place == AttributeSource::System("ExecutionDuration")
    }

    /// Whether a count may be grouped by this column.
    #[must_use]
    pub fn can_group(&self) -> bool {
        self.is_status() || self.is_division()
    }

    /// Whether this is the column that hides the system's own executions.
    #[must_use]
    pub fn is_division(&self) -> bool {
        self.place == AttributeSource::Stored(NAMESPACE_DIVISION.to_owned())
    }

    /// A row's value in this column, if that is a Keyword.
    pub fn keyword_of(&self, candidate: &Candidate<'_>) -> Result<Option<String>, Fault> {
        let Some(Value::Keyword(keyword)) = self.value_of(candidate)? else {
            return Ok(None);
        };
        Ok(Some(keyword))
    }

    /// A row's value in this column; `None` when it has none.
    pub(super) fn value_of(&self, candidate: &Candidate<'_>) -> Result<Option<Value>, Fault> {
        match &self.place {
            AttributeSource::System(name) => match candidate.row().run.kind {
                ExecutionKind::Workflow | ExecutionKind::BatchJob => system_value(name, candidate),
                ExecutionKind::Schedule => schedule_value(name, candidate),
                ExecutionKind::NexusOperation => operation_value(name, candidate),
                ExecutionKind::Activity => Ok(activity_value(name, candidate)),
            },
            AttributeSource::Stored(name)
                if self.kind == ExecutionKind::Schedule && name == SCHEDULE_PAUSED =>
            {
                Ok(Some(Value::Bool(candidate.is_paused_schedule()?)))
            }
            AttributeSource::Stored(name) => {
                if let Some(json) = candidate.row().added.json(name) {
                    candidate.work.spend(json.len() as u64 / 4);
                    return Ok(Value::from_json(json, self.value_type));
                }
                let payload = candidate.search_attribute(name)?;
                Ok(payload.and_then(|payload| Value::from_json(&payload.data, self.value_type)))
            }
        }
    }
}

/// A value of a standalone activity; `None` for attributes that only workflows have.
fn activity_value(name: &str, candidate: &Candidate<'_>) -> Option<Value> {
    let row = candidate.row();
    let keyword = |text: &str| Some(Value::Keyword(text.to_owned()));
    match name {
        "ActivityId" => keyword(&row.run.id),
        "ActivityType" => keyword(&row.workflow_type),
        "RunId" => keyword(&row.run_id),
        "TaskQueue" => keyword(&row.task_queue),
        "ExecutionStatus" => keyword(candidate.status_name()),
        "StartTime" => Some(Value::Int(row.started_at.0)),
        "ExecutionTime" => Some(Value::Int(row.execution_at.0)),
        "CloseTime" => row.closed_at.map(|at| Value::Int(at.0)),
        "ExecutionDuration" => row
            .closed_at
            .map(|at| Value::Int(at.since(row.execution_at).0)),
        "StateTransitionCount" => row.closed_at.map(|_| Value::Int(row.state_transitions)),
        _ => None,
    }
}

/// A value of a standalone operation. Its row has its name as the type, and its endpoint as the queue.
fn operation_value(name: &str, candidate: &Candidate<'_>) -> Result<Option<Value>, Fault> {
    let row = candidate.row();
    let keyword = |text: &str| Some(Value::Keyword(text.to_owned()));
    Ok(match name {
        "OperationId" => keyword(&row.run.id),
        "Operation" => keyword(&row.workflow_type),
        "Endpoint" => keyword(&row.task_queue),
        "Service" | "RequestId" => match candidate.execution()? {
            Some(StoredExecution::NexusOperation(run)) if name == "Service" => {
                keyword(&run.operation.service)
            }
            Some(StoredExecution::NexusOperation(run)) => keyword(&run.operation.request_id),
            Some(_) | None => None,
        },
        "TaskQueue" => None,
        other => activity_value(other, candidate),
    })
}

/// A value of a schedule. Its progress has those that only schedules have.
fn schedule_value(name: &str, candidate: &Candidate<'_>) -> Result<Option<Value>, Fault> {
    if lookup(SCHEDULE_ATTRIBUTES, name).is_none() {
        return system_value(name, candidate);
    }
    let Some(StoredExecution::Schedule(stored)) = candidate.execution()? else {
        return Ok(None);
    };
    let number = match name {
        "ScheduleBufferedStartsCount" => i64::try_from(stored.progress().buffer.len()).ok(),
        "ScheduleRunningWorkflowCount" => i64::try_from(stored.progress().running.len()).ok(),
        _ => next_action_time(candidate.tables, stored, &candidate.work)?.map(|at| at.0),
    };
    Ok(number.map(Value::Int))
}

fn system_value(name: &str, candidate: &Candidate<'_>) -> Result<Option<Value>, Fault> {
    let row = candidate.row();
    let closed = row.closed_at.is_some();
    let keyword = |text: &str| Some(Value::Keyword(text.to_owned()));
    Ok(match name {
        "WorkflowId" => keyword(&row.run.id),
        "RunId" => keyword(&row.run_id),
        "WorkflowType" => keyword(&row.workflow_type),
        "TaskQueue" => keyword(&row.task_queue),
        "ExecutionStatus" => keyword(candidate.status_name()),
        "StartTime" => Some(Value::Int(row.started_at.0)),
        "ExecutionTime" => Some(Value::Int(row.execution_at.0)),
        "CloseTime" => row.closed_at.map(|at| Value::Int(at.0)),
        "HistoryLength" => closed.then_some(Value::Int(row.history_length)),
        "HistorySizeBytes" => closed.then_some(Value::Int(row.history_bytes)),
        "StateTransitionCount" => closed.then_some(Value::Int(row.state_transitions)),
        "ExecutionDuration" => row
            .closed_at
            .map(|at| Value::Int(at.since(row.execution_at).0)),
        // Only the remaining columns, parent and root, need the run's record.
        other => {
            let Some(run) = candidate.run()? else {
                return Ok(None);
            };
            match (other, &run.parent) {
                ("ParentWorkflowId", Some(parent)) => keyword(&parent.run.id),
                ("ParentRunId", Some(parent)) => keyword(&parent.run_id),
                ("RootWorkflowId", Some(parent)) => keyword(&parent.root.0),
                ("RootRunId", Some(parent)) => keyword(&parent.root.1),
                ("RootWorkflowId", None) => keyword(&row.run.id),
                ("RootRunId", None) => keyword(&row.run_id),
                (_, Some(_) | None) => None,
            }
        }
    })
}
