//! Filters: queries whose names and values are resolved.

use super::attribute::{Attribute, NAMESPACE_DIVISION};
use super::like::Pattern;
use super::literal::{STATUSES, convert_literal, keyword, parse_status, type_name};
use super::order::Order;
use super::parser::{Expr, Literal, Operator, Statement};
use super::range::Route;
use super::value::Value;
use super::{Candidate, QueryError, status_name, text};
use crate::id::ExecutionKind;
use crate::reply::Fault;
use crate::tables::Namespace;
use steadfast_proto::temporal::enums::v1::IndexedValueType;

/// A condition on rows of one namespace.
#[derive(Debug, Clone)]
pub struct Filter {
    pub(super) condition: Option<Condition>,
    hides_divisions: Option<Attribute>,
    /// The column that a count is grouped by.
    pub group_by: Option<Attribute>,
    /// The order that a list is sorted in.
    pub order: Option<Order>,
    pub(super) route: Route,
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
    Like {
        attribute: Attribute,
        pattern: Pattern,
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
            | Self::Like { .. }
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
            order: Order::new(kind, namespace, &statement.order_by)?,
            route: Route::WHOLE_LIST,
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
                negate(*negated, Condition::In { attribute, values })
            }
            Expr::StartsWith {
                column,
                prefix,
                negated,
            } => {
                let operator = if *negated {
                    "not starts_with"
                } else {
                    "starts_with"
                };
                let (attribute, prefix) = self.keyword_and_text(column, operator, prefix)?;
                negate(*negated, Condition::StartsWith { attribute, prefix })
            }
            Expr::Like {
                column,
                pattern,
                negated,
            } => {
                let operator = if *negated { "not like" } else { "like" };
                let (attribute, text) = self.keyword_and_text(column, operator, pattern)?;
                let pattern = Pattern::new(&text);
                negate(*negated, Condition::Like { attribute, pattern })
            }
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
        if attribute.is_multi_valued() || attribute.value_type == IndexedValueType::Bool {
            let (name, shown) = (&attribute.name, type_name(attribute.value_type));
            return Err(QueryError(format!(
                "invalid expression: cannot do range condition on search attribute '{name}' of \
                 type {shown}"
            )));
        }
        if attribute.is_workflow_status() {
            let range = parse_status(low)?..=parse_status(high)?;
            return Ok(statuses(attribute, |status| range.contains(status)));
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

    /// Resolves both sides of an operator that looks at a part of a Keyword.
    fn keyword_and_text(
        &mut self,
        column: &str,
        operator: &str,
        value: &Literal,
    ) -> Result<(Attribute, String), QueryError> {
        let attribute = self.attribute(column)?;
        match value {
            Literal::Text(text)
                if attribute.value_type == IndexedValueType::Keyword && !attribute.is_status() =>
            {
                let text = keyword(&attribute, text);
                Ok((attribute, text))
            }
            Literal::Text(_) | Literal::Number(_) | Literal::Bool(_) => {
                Err(unsupported(&attribute, operator, value))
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
        if is_range && attribute.is_multi_valued() {
            return Err(unsupported(&attribute, operator.shown(), value));
        }
        if is_range && attribute.is_workflow_status() {
            let bound = parse_status(value)?;
            return Ok(statuses(attribute, |status| {
                operator.accepts(status.cmp(&bound))
            }));
        }
        let value = convert_literal(&attribute, value)?;
        if operator == Operator::NotEqual {
            let equal = Condition::Compare {
                attribute,
                operator: Operator::Equal,
                value,
            };
            return Ok(negate(true, equal));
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

/// Returns the condition for a range of statuses. Their order is that of their numbers.
fn statuses(attribute: Attribute, is_in_range: impl Fn(&i32) -> bool) -> Condition {
    let names = STATUSES.filter(is_in_range).map(status_name);
    let values = names.map(|name| Value::Keyword(name.to_owned())).collect();
    Condition::In { attribute, values }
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

impl Condition {
    fn evaluate(&self, candidate: &Candidate<'_>) -> Result<Option<bool>, Fault> {
        candidate.work.spend(1);
        let is_match = |attribute: &Attribute, found: &Value, operator, value: &Value| {
            let bytes = found.bytes() + value.bytes();
            candidate.work.spend(1 + bytes as u64 / 64);
            is_match(attribute, found, operator, value)
        };
        // A missing text or list contains nothing. Any other missing value is unknown.
        let if_missing = |attribute: &Attribute| attribute.is_multi_valued().then_some(false);
        Ok(match self {
            Self::And(terms) => evaluate_terms(terms, candidate, false)?,
            Self::Or(terms) => evaluate_terms(terms, candidate, true)?,
            Self::Not(inner) => inner.evaluate(candidate)?.map(|truth| !truth),
            Self::Compare {
                attribute,
                value: Value::List(phrases),
                ..
            } if attribute.value_type == IndexedValueType::Text => {
                Some(has_phrase(candidate, attribute, phrases)?)
            }
            Self::Compare {
                attribute,
                operator,
                value,
            } => attribute
                .value_of(candidate)?
                .map(|found| is_match(attribute, &found, *operator, value))
                .or(if_missing(attribute)),
            Self::Between {
                attribute,
                low,
                high,
            } => attribute.value_of(candidate)?.map(|found| {
                is_match(attribute, &found, Operator::GreaterOrEqual, low)
                    && is_match(attribute, &found, Operator::LessOrEqual, high)
            }),
            Self::In { attribute, values } => attribute
                .value_of(candidate)?
                .map(|found| {
                    values
                        .iter()
                        .any(|value| is_match(attribute, &found, Operator::Equal, value))
                })
                .or(if_missing(attribute)),
            Self::StartsWith { attribute, prefix } => match attribute.value_of(candidate)? {
                Some(Value::Keyword(text)) => Some(text.starts_with(prefix.as_str())),
                Some(Value::Int(_) | Value::Double(_) | Value::Bool(_) | Value::List(_)) | None => {
                    None
                }
            },
            Self::Like { attribute, pattern } => attribute
                .keyword_of(candidate)?
                .map(|text| pattern.matches(&text, &candidate.work)),
            Self::IsNull { attribute } => Some(attribute.value_of(candidate)?.is_none()),
        })
    }
}

/// Returns whether an attribute of the type Text contains one of the phrases.
fn has_phrase(
    candidate: &Candidate<'_>,
    attribute: &Attribute,
    phrases: &[String],
) -> Result<bool, Fault> {
    let mut texts = candidate.texts.borrow_mut();
    if !texts.contains_key(&attribute.name) {
        let text = match attribute.value_of(candidate)? {
            Some(Value::Keyword(text)) => text,
            Some(Value::Int(_) | Value::Double(_) | Value::Bool(_) | Value::List(_)) | None => {
                String::new()
            }
        };
        candidate.work.spend(text.len() as u64 / 4);
        texts.insert(attribute.name.clone(), text::Words::of(&text));
    }
    let bytes: usize = phrases.iter().map(String::len).sum();
    candidate.work.spend((phrases.len() + bytes / 64) as u64);
    Ok(texts[&attribute.name].contain_any(phrases))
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
        (_, found, value) => found
            .order(value)
            .is_some_and(|order| operator.accepts(order)),
    }
}
