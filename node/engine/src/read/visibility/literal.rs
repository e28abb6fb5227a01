//! Converts the literals of a query to the types of their attributes.

use super::attribute::Attribute;
use super::parser::{Literal, invalid};
use super::value::{Value, parse_filter_duration};
use super::{QueryError, status_name, text};
use crate::id::ExecutionKind;
use crate::read::activity;
use std::ops::RangeInclusive;
use steadfast_proto::temporal::enums::v1::{
    ActivityExecutionStatus, IndexedValueType, WorkflowExecutionStatus,
};

/// The numbers of `WorkflowExecutionStatus`.
pub(super) const STATUSES: RangeInclusive<i32> = 0..=8;

/// Converts a literal to the attribute's type.
pub(super) fn convert_literal(
    attribute: &Attribute,
    literal: &Literal,
) -> Result<Value, QueryError> {
    use IndexedValueType as Type;
    if attribute.is_workflow_status() {
        return Ok(Value::Keyword(
            status_name(parse_status(literal)?).to_owned(),
        ));
    }
    if attribute.is_status() {
        return Ok(Value::Keyword(activity_status(literal)));
    }
    let value = match (attribute.value_type, literal) {
        (Type::Int, Literal::Text(text)) if attribute.is_duration() => {
            let name = &attribute.name;
            let nanos = parse_filter_duration(text).ok_or_else(|| {
                QueryError(format!(
                    "invalid value for search attribute {name}: {text} (invalid duration)"
                ))
            })?;
            Some(Value::Int(nanos))
        }
        (Type::Datetime, Literal::Text(text)) => {
            let time = Value::from_time(&text.replace(',', "."));
            Some(time.ok_or_else(|| invalid(format!("unable to parse datetime '{text}'")))?)
        }
        (Type::Datetime, Literal::Number(nanos)) => nanos.parse().ok().map(Value::Int),
        (Type::Int, Literal::Number(text) | Literal::Text(text)) => {
            let whole = text.trim().parse().ok();
            whole.map(Value::Int).or_else(|| parse_double(text))
        }
        (Type::Double, Literal::Number(text) | Literal::Text(text)) => parse_double(text),
        (Type::Bool, Literal::Bool(value)) => Some(Value::Bool(*value)),
        (Type::Bool, Literal::Number(text) | Literal::Text(text)) => match text.as_str() {
            "true" | "1" => Some(Value::Bool(true)),
            "false" | "0" => Some(Value::Bool(false)),
            _ => None,
        },
        (Type::Text, Literal::Text(text)) if text.trim().is_empty() => {
            return Err(invalid(format!(
                "unexpected value for Text type search attribute (no tokens found in '{text}')"
            )));
        }
        (Type::Text, Literal::Text(text)) => Some(Value::List(text::phrases(text))),
        (Type::Keyword | Type::KeywordList, Literal::Text(text))
        | (Type::Keyword, Literal::Number(text)) => Some(Value::Keyword(keyword(attribute, text))),
        (_, Literal::Text(_) | Literal::Number(_) | Literal::Bool(_)) => None,
    };
    value.ok_or_else(|| wrong_value(attribute, literal))
}

/// Returns the keyword that a text stands for. Among workflows, `ScheduleId` names the workflow
/// that runs a schedule in Temporal, so it must not select a user's workflow with the same id.
pub(super) fn keyword(attribute: &Attribute, text: &str) -> String {
    let is_alias = attribute.is_id() && attribute.name == "ScheduleId";
    if is_alias && attribute.kind == ExecutionKind::Workflow {
        return format!("temporal-sys-scheduler:{text}");
    }
    text.to_owned()
}

fn parse_double(text: &str) -> Option<Value> {
    let number: f64 = text.trim().parse().ok()?;
    number.is_finite().then_some(Value::Double(number))
}

pub(super) fn type_name(value_type: IndexedValueType) -> &'static str {
    match value_type {
        IndexedValueType::Text => "Text",
        IndexedValueType::Keyword => "Keyword",
        IndexedValueType::Int => "Int",
        IndexedValueType::Double => "Double",
        IndexedValueType::Bool => "Bool",
        IndexedValueType::Datetime => "Datetime",
        IndexedValueType::KeywordList => "KeywordList",
        IndexedValueType::Unspecified => "Unspecified",
    }
}

fn wrong_value(attribute: &Attribute, literal: &Literal) -> QueryError {
    let (name, value_type) = (&attribute.name, type_name(attribute.value_type));
    let shown = literal.shown();
    QueryError(format!(
        "invalid value for search attribute {name} of type {value_type}: {shown}"
    ))
}

/// Returns the short name of a standalone activity's status. An unknown one selects nothing.
fn activity_status(literal: &Literal) -> String {
    let status = match literal {
        Literal::Text(text) => ActivityExecutionStatus::from_str_name(text).map(i32::from),
        Literal::Number(number) => number.parse().ok(),
        Literal::Bool(_) => None,
    };
    match (status, literal) {
        (Some(status), _) => activity::status_name(status).to_owned(),
        (None, Literal::Text(text) | Literal::Number(text)) => text.clone(),
        (None, Literal::Bool(_)) => literal.shown(),
    }
}

/// Parses a workflow's status from its short name, its enum's name, or its number.
pub(super) fn parse_status(literal: &Literal) -> Result<i32, QueryError> {
    let (status, shown) = match literal {
        Literal::Text(text) => {
            let short = STATUSES
                .into_iter()
                .find(|status| status_name(*status) == text);
            let long = WorkflowExecutionStatus::from_str_name(text).map(i32::from);
            (short.or(long), text.clone())
        }
        Literal::Number(number) => (number.parse().ok(), literal.shown()),
        Literal::Bool(_) => (None, literal.shown()),
    };
    status.ok_or_else(|| invalid(format!("invalid ExecutionStatus value '{shown}'")))
}
