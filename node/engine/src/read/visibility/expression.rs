//! Filters: queries whose names and values are resolved.

use super::attribute::{Attribute, NAMESPACE_DIVISION};
use super::parser::{Expr, Literal, Operator, Statement};
use super::value::{Value, parse_duration, parse_time};
use super::{Candidate, QueryError, status_name};
use crate::id::ExecutionKind;
use crate::read::activity;
use crate::reply::Fault;
use crate::tables::Namespace;
use std::collections::BTreeSet;
use steadfast_proto::temporal::enums::v1::{
    ActivityExecutionStatus, IndexedValueType, WorkflowExecutionStatus,
};

/// A condition on rows of one namespace.
#[derive(Debug, Clone)]
pub struct Filter {
    pub(super) condition: Option<Condition>,
    hides_divisions: Option<Attribute>,
    /// The column that a count is grouped by.
    pub group_by: Option<Attribute>,
}

#[derive(Debug, Clone)]
pub(super) enum Condition {
    And(Vec<Condition>),
    Or(Vec<Condition>),
    Not(Box<Condition>),
    Compare {
        attribute: Attribute,
        operator: Operator,
        value: Value,
    },
    Between {
        attribute: Attribute,
        low: Value,
        high: Value,
    },
    In {
        attribute: Attribute,
        values: Vec<Value>,
    },
    StartsWith {
        attribute: Attribute,
        prefix: String,
    },
    IsNull {
        attribute: Attribute,
    },
}

impl Condition {
    /// Returns the attribute and its value if this condition accepts only one value.
    pub(super) fn equality(&self) -> Option<(&Attribute, &Value)> {
        match self {
            Self::Compare {
                attribute,
                operator: Operator::Equal,
                value,
            } => Some((attribute, value)),
            Self::In { attribute, values } => match &values[..] {
                [value] => Some((attribute, value)),
                _ => None,
            },
            Self::Compare { .. }
            | Self::And(_)
            | Self::Or(_)
            | Self::Not(_)
            | Self::Between { .. }
            | Self::StartsWith { .. }
            | Self::IsNull { .. } => None,
        }
    }
}

impl Filter {
    /// Resolves the names of a statement in a namespace, and parses its values by their types.
    ///
    /// # Errors
    /// [`QueryError`] with Temporal's text.
    pub fn new(
        kind: ExecutionKind,
        namespace: &Namespace,
        statement: &Statement,
    ) -> Result<Self, QueryError> {
        let mut compiler = Compiler {
            kind,
            namespace,
            names_division: false,
        };
        let condition = statement
            .condition
            .as_ref()
            .map(|expr| compiler.condition(expr))
            .transpose()?;
        let group_by = match &statement.group_by[..] {
            [] => None,
            [name] => {
                let attribute = compiler.attribute(name)?;
                if !attribute.can_group() {
                    return Err(QueryError(format!(
                        "operation is not supported: 'GROUP BY' clause is not supported for search attribute {name}"
                    )));
                }
                Some(attribute)
            }
            [_, _, ..] => {
                return Err(QueryError(
                    "operation is not supported: 'GROUP BY' clause supports only a single field"
                        .to_owned(),
                ));
            }
        };
        let hides_divisions = if compiler.names_division {
            None
        } else {
            Some(Attribute::named(kind, namespace, NAMESPACE_DIVISION)?)
        };
        Ok(Self {
            condition,
            hides_divisions,
            group_by,
        })
    }

    pub(super) fn hides_divisions(&self) -> bool {
        self.hides_divisions.is_some()
    }

    pub(super) fn show_divisions(&mut self) {
        self.hides_divisions = None;
    }

    /// Returns whether the query itself selects a row.
    pub(super) fn selects(&self, candidate: &Candidate<'_>) -> Result<bool, Fault> {
        // Three-valued logic, as in SQL: an unknown condition does not select the row.
        Ok(match &self.condition {
            Some(condition) => condition.evaluate(candidate)? == Some(true),
            None => true,
        })
    }

    /// Returns whether a row is a result of the query.
    pub fn matches(&self, candidate: &Candidate<'_>) -> Result<bool, Fault> {
        let chosen = self.selects(candidate)?;
        match &self.hides_divisions {
            Some(division) if chosen => Ok(division.value_of(candidate)?.is_none()),
            Some(_) | None => Ok(chosen),
        }
    }
}

struct Compiler<'namespace> {
    kind: ExecutionKind,
    namespace: &'namespace Namespace,
    names_division: bool,
}

impl Compiler<'_> {
    fn attribute(&mut self, name: &str) -> Result<Attribute, QueryError> {
        let attribute = Attribute::named(self.kind, self.namespace, name)?;
        self.names_division |= attribute.is_division();
        Ok(attribute)
    }

    fn condition(&mut self, expr: &Expr) -> Result<Condition, QueryError> {
        Ok(match expr {
            Expr::And(terms) => Condition::And(self.conditions(terms)?),
            Expr::Or(terms) => Condition::Or(self.conditions(terms)?),
            Expr::Not(inner) => Condition::Not(Box::new(self.condition(inner)?)),
            Expr::Compare {
                column,
                operator,
                value,
            } => self.compare(column, *operator, value)?,
            Expr::Between {
                column,
                low,
                high,
                negated,
            } => negate(*negated, self.between(column, low, high)?),
            Expr::In {
                column,
                values,
                negated,
            } => {
                let attribute = self.attribute(column)?;
                if attribute.value_type == IndexedValueType::Text {
                    let operator = if *negated { "not in" } else { "in" };
                    return Err(unsupported_list(&attribute, operator, values));
                }
                let values = values
                    .iter()
                    .map(|value| convert_literal(&attribute, value))
                    .collect::<Result<_, _>>()?;
                negate_with_absent(
                    *negated,
                    attribute.clone(),
                    Condition::In { attribute, values },
                )
            }
            Expr::StartsWith {
                column,
                prefix,
                negated,
            } => negate(*negated, self.starts_with(column, prefix, *negated)?),
            Expr::IsNull { column, negated } => {
                let attribute = self.attribute(column)?;
                negate(*negated, Condition::IsNull { attribute })
            }
        })
    }

    fn between(
        &mut self,
        column: &str,
        low: &Literal,
        high: &Literal,
    ) -> Result<Condition, QueryError> {
        let attribute = self.attribute(column)?;
        if is_multi_valued(&attribute) || attribute.value_type == IndexedValueType::Bool {
            let (name, shown) = (&attribute.name, type_name(attribute.value_type));
            return Err(QueryError(format!(
                "invalid expression: cannot do range condition on search attribute '{name}' of \
                 type {shown}"
            )));
        }
        let (low, high) = (
            convert_literal(&attribute, low)?,
            convert_literal(&attribute, high)?,
        );
        Ok(Condition::Between {
            attribute,
            low,
            high,
        })
    }

    fn starts_with(
        &mut self,
        column: &str,
        prefix: &Literal,
        negated: bool,
    ) -> Result<Condition, QueryError> {
        let attribute = self.attribute(column)?;
        let operator = if negated {
            "not starts_with"
        } else {
            "starts_with"
        };
        match prefix {
            Literal::Text(text)
                if attribute.value_type == IndexedValueType::Keyword && !attribute.is_status() =>
            {
                Ok(Condition::StartsWith {
                    attribute,
                    prefix: text.clone(),
                })
            }
            Literal::Text(_) | Literal::Number(_) | Literal::Bool(_) => {
                Err(unsupported(&attribute, operator, prefix))
            }
        }
    }

    fn conditions(&mut self, terms: &[Expr]) -> Result<Vec<Condition>, QueryError> {
        terms.iter().map(|term| self.condition(term)).collect()
    }

    fn compare(
        &mut self,
        column: &str,
        operator: Operator,
        value: &Literal,
    ) -> Result<Condition, QueryError> {
        let attribute = self.attribute(column)?;
        let is_range = !matches!(operator, Operator::Equal | Operator::NotEqual);
        if is_range
            && (is_multi_valued(&attribute) || attribute.value_type == IndexedValueType::Bool)
        {
            return Err(unsupported(&attribute, operator.shown(), value));
        }
        let value = convert_literal(&attribute, value)?;
        if operator == Operator::NotEqual {
            let equal = Condition::Compare {
                attribute: attribute.clone(),
                operator: Operator::Equal,
                value,
            };
            return Ok(negate_with_absent(true, attribute, equal));
        }
        Ok(Condition::Compare {
            attribute,
            operator,
            value,
        })
    }
}

fn negate(negated: bool, condition: Condition) -> Condition {
    if negated {
        Condition::Not(Box::new(condition))
    } else {
        condition
    }
}

/// Negates a condition. For types where Temporal does so, the result also selects rows without the
/// attribute.
fn negate_with_absent(negated: bool, attribute: Attribute, condition: Condition) -> Condition {
    let includes_absent = negated && is_multi_valued(&attribute);
    let condition = negate(negated, condition);
    if includes_absent {
        Condition::Or(vec![condition, Condition::IsNull { attribute }])
    } else {
        condition
    }
}

fn is_multi_valued(attribute: &Attribute) -> bool {
    matches!(
        attribute.value_type,
        IndexedValueType::KeywordList | IndexedValueType::Text
    )
}

fn type_name(value_type: IndexedValueType) -> &'static str {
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

fn unsupported(attribute: &Attribute, operator: &str, value: &Literal) -> QueryError {
    let (name, shown) = (&attribute.name, value.shown());
    let value_type = type_name(attribute.value_type);
    QueryError(format!(
        "invalid expression: operator '{operator}' not supported for {value_type} type search attribute in \
         `{name} {operator} {shown}`"
    ))
}

fn unsupported_list(attribute: &Attribute, operator: &str, values: &[Literal]) -> QueryError {
    let (name, value_type) = (&attribute.name, type_name(attribute.value_type));
    let shown: Vec<_> = values.iter().map(Literal::shown).collect();
    let shown = shown.join(", ");
    QueryError(format!(
        "invalid expression: operator '{operator}' not supported for {value_type} type search attribute in \
         `{name} {operator} ({shown})`"
    ))
}

/// Parses a duration that may begin with days, as in `1d12h`.
fn parse_duration_with_days(text: &str) -> Option<i64> {
    const DAY: i64 = 86_400_000_000_000;
    let Some((days, rest)) = text.split_once('d') else {
        return parse_duration(text);
    };
    let days = days.parse::<i64>().ok()?.checked_mul(DAY)?;
    if rest.is_empty() {
        return Some(days);
    }
    days.checked_add(parse_duration(rest)?)
}

/// Converts a literal to the attribute's type.
fn convert_literal(attribute: &Attribute, literal: &Literal) -> Result<Value, QueryError> {
    let name = &attribute.name;
    let invalid = |what: String| QueryError(format!("invalid expression: {what}"));
    if attribute.is_status() {
        return match attribute.kind {
            ExecutionKind::Workflow | ExecutionKind::Schedule | ExecutionKind::BatchJob => {
                parse_status(literal).map(str::to_owned)
            }
            ExecutionKind::Activity => Ok(activity_status(literal)),
        }
        .map(Value::Keyword);
    }
    if attribute.is_duration() {
        let (Literal::Text(text) | Literal::Number(text)) = literal else {
            return Err(wrong_value(attribute, literal));
        };
        return parse_duration_with_days(text)
            .map(Value::Int)
            .ok_or_else(|| {
                QueryError(format!(
                    "invalid value for search attribute {name}: {text} (invalid duration)"
                ))
            });
    }
    match (attribute.value_type, literal) {
        (IndexedValueType::Datetime, Literal::Text(text)) => parse_time(text)
            .map(Value::Int)
            .ok_or_else(|| invalid(format!("unable to parse datetime '{text}'"))),
        (
            IndexedValueType::Datetime | IndexedValueType::Int,
            Literal::Number(number) | Literal::Text(number),
        ) => number
            .parse()
            .map(Value::Int)
            .or_else(|_| number.parse().map(Value::Double))
            .map_err(|_| wrong_value(attribute, literal)),
        (IndexedValueType::Double, Literal::Number(number) | Literal::Text(number)) => number
            .parse()
            .map(Value::Double)
            .map_err(|_| wrong_value(attribute, literal)),
        (IndexedValueType::Bool, Literal::Bool(value)) => Ok(Value::Bool(*value)),
        (IndexedValueType::Bool, Literal::Text(text)) => text
            .parse()
            .map(Value::Bool)
            .map_err(|_| wrong_value(attribute, literal)),
        (
            IndexedValueType::Keyword | IndexedValueType::KeywordList | IndexedValueType::Text,
            Literal::Text(text),
        ) => Ok(Value::Keyword(text.clone())),
        (_, Literal::Text(_) | Literal::Number(_) | Literal::Bool(_)) => {
            Err(wrong_value(attribute, literal))
        }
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

/// Parses a status from its short name, its enum's name, or its number.
fn parse_status(literal: &Literal) -> Result<&'static str, QueryError> {
    let known = || (1..=8).map(|status| (status, status_name(status)));
    match literal {
        Literal::Text(text) => known()
            .find(|(status, name)| {
                let proto_name =
                    WorkflowExecutionStatus::try_from(*status).map(|status| status.as_str_name());
                text == name || proto_name.is_ok_and(|proto_name| proto_name == text)
            })
            .map(|(_, name)| name)
            .ok_or_else(|| {
                QueryError(format!(
                    "invalid expression: invalid ExecutionStatus value '{text}'"
                ))
            }),
        Literal::Number(number) => {
            let status: i32 = number.parse().unwrap_or(0);
            Ok(status_name(status))
        }
        Literal::Bool(_) => {
            let shown = literal.shown();
            Err(QueryError(format!(
                "invalid expression: invalid ExecutionStatus value '{shown}'"
            )))
        }
    }
}

impl Condition {
    fn evaluate(&self, candidate: &Candidate<'_>) -> Result<Option<bool>, Fault> {
        candidate.work.spend(1);
        let is_match = |attribute: &Attribute, found: &Value, operator, value: &Value| {
            candidate
                .work
                .spend(1 + (found.bytes() + value.bytes()) as u64 / 64);
            is_match(attribute, found, operator, value)
        };
        Ok(match self {
            Self::And(terms) => evaluate_terms(terms, candidate, false)?,
            Self::Or(terms) => evaluate_terms(terms, candidate, true)?,
            Self::Not(inner) => inner.evaluate(candidate)?.map(|truth| !truth),
            Self::Compare {
                attribute,
                operator,
                value,
            } => attribute
                .value_of(candidate)?
                .map(|found| is_match(attribute, &found, *operator, value)),
            Self::Between {
                attribute,
                low,
                high,
            } => attribute.value_of(candidate)?.map(|found| {
                is_match(attribute, &found, Operator::GreaterOrEqual, low)
                    && is_match(attribute, &found, Operator::LessOrEqual, high)
            }),
            Self::In { attribute, values } => attribute.value_of(candidate)?.map(|found| {
                values
                    .iter()
                    .any(|value| is_match(attribute, &found, Operator::Equal, value))
            }),
            Self::StartsWith { attribute, prefix } => match attribute.value_of(candidate)? {
                Some(Value::Keyword(text)) => Some(text.starts_with(prefix.as_str())),
                Some(Value::Int(_) | Value::Double(_) | Value::Bool(_) | Value::List(_)) | None => {
                    None
                }
            },
            Self::IsNull { attribute } => Some(attribute.value_of(candidate)?.is_none()),
        })
    }
}

/// Combines terms, which may be unknown, with AND (`decided` false) or OR (`decided` true).
fn evaluate_terms(
    terms: &[Condition],
    candidate: &Candidate<'_>,
    decided: bool,
) -> Result<Option<bool>, Fault> {
    let mut result = Some(!decided);
    for term in terms {
        match term.evaluate(candidate)? {
            Some(truth) if truth == decided => return Ok(Some(decided)),
            Some(_) => {}
            None => result = None,
        }
    }
    Ok(result)
}

fn is_match(attribute: &Attribute, found: &Value, operator: Operator, value: &Value) -> bool {
    match (attribute.value_type, found, value) {
        (IndexedValueType::KeywordList, Value::List(list), Value::Keyword(word)) => {
            list.contains(word)
        }
        (IndexedValueType::Text, Value::Keyword(text), Value::Keyword(words)) => {
            shares_word(text, words)
        }
        (_, found, value) => found
            .order(value)
            .is_some_and(|order| operator.accepts(order)),
    }
}

/// Returns whether `text` contains any word of `words`. Ignores the case.
fn shares_word(text: &str, words: &str) -> bool {
    fn split(text: &str) -> impl Iterator<Item = String> + '_ {
        text.split(|character: char| !character.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .map(str::to_lowercase)
    }
    let known: BTreeSet<String> = split(text).collect();
    split(words).any(|word| known.contains(&word))
}
