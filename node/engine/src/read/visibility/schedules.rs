//! Filters for schedules. They may name only the schedule's id, whether it is paused, its next time,
//! the numbers of its running and waiting actions, and custom search attributes.

use super::QueryError;
use super::attribute::{PREDEFINED_ATTRIBUTES, SCHEDULE_ATTRIBUTES, SYSTEM_ATTRIBUTES};
use super::expression::Filter;
use super::lexer::{Token, tokens};
use super::parser::{Dialect, Expr, Statement};
use crate::id::ExecutionKind;
use crate::tables::Namespace;

/// System and predefined search attributes that schedules have.
const ALLOWED: [&str; 4] = [
    "ScheduleId",
    "TemporalScheduleId",
    "SchedulePaused",
    "TemporalSchedulePaused",
];

/// An error in a query for schedules, with Temporal's text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScheduleQueryError {
    #[error(transparent)]
    Query(#[from] QueryError),
    /// Schedules do not have this search attribute.
    #[error("invalid query filter for schedules: cannot filter on \"{0}\"")]
    Attribute(String),
}

impl Filter {
    /// Parses a query for the schedules of a namespace.
    ///
    /// # Errors
    /// [`ScheduleQueryError`] with Temporal's text.
    pub fn for_schedules(
        namespace: &Namespace,
        query: &str,
        dialect: Dialect,
    ) -> Result<Self, ScheduleQueryError> {
        if let Some(name) = ordered_by(query)? {
            check_name(namespace, &name, &name)?;
        }
        let statement = Statement::parse_in(query, dialect)?;
        let order_by = statement.order_by.iter().map(|(name, _)| name);
        for name in statement.group_by.iter().chain(order_by) {
            check_name(namespace, name, name)?;
        }
        if let Some(condition) = &statement.condition {
            check_condition(namespace, condition)?;
        }
        Ok(Self::new(ExecutionKind::Schedule, namespace, &statement)?)
    }
}

/// Returns the column after ORDER BY. Temporal checks it before it refuses that clause.
fn ordered_by(query: &str) -> Result<Option<String>, QueryError> {
    let tokens = tokens(query)?;
    let is = |token: &Token, word: &str| matches!(token, Token::Word(found) if found.eq_ignore_ascii_case(word));
    let clause = tokens
        .windows(3)
        .find(|found| is(&found[0].token, "order") && is(&found[1].token, "by"));
    Ok(clause.and_then(|found| match &found[2].token {
        Token::Word(name) | Token::Name(name) => Some(name.clone()),
        Token::Text(_) | Token::Number(_) | Token::Symbol(_) | Token::End => None,
    }))
}

fn check_condition(namespace: &Namespace, condition: &Expr) -> Result<(), ScheduleQueryError> {
    match condition {
        Expr::And(terms) | Expr::Or(terms) => terms
            .iter()
            .try_for_each(|term| check_condition(namespace, term)),
        Expr::Not(inner) => check_condition(namespace, inner),
        Expr::Compare {
            column,
            operator,
            value,
        } => {
            let shown = format!("{column} {} {}", operator.shown(), value.shown());
            check_name(namespace, column, &shown)
        }
        Expr::Between { column, .. }
        | Expr::In { column, .. }
        | Expr::StartsWith { column, .. }
        | Expr::Like { column, .. }
        | Expr::IsNull { column, .. } => check_name(namespace, column, column),
    }
}

fn check_name(namespace: &Namespace, name: &str, shown: &str) -> Result<(), ScheduleQueryError> {
    let is_own = SCHEDULE_ATTRIBUTES.iter().any(|(own, _)| *own == name);
    if is_own || namespace.search_attributes.contains_key(name) || ALLOWED.contains(&name) {
        return Ok(());
    }
    let mut known = SYSTEM_ATTRIBUTES.iter().chain(PREDEFINED_ATTRIBUTES);
    if !known.any(|(known, _)| *known == name) {
        let text = format!(
            "unable to convert filter expression: unable to convert left side of \"{shown}\": \
             invalid search attribute: {name}"
        );
        return Err(QueryError(text).into());
    }
    if name.starts_with("Batcher") {
        // Clients may set these for any execution.
        return Ok(());
    }
    Err(ScheduleQueryError::Attribute(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_attributes_of_schedules_are_allowed() {
        let namespace = crate::namespace::new_with_defaults("shop", String::new());
        let text = |query: &str| match Filter::for_schedules(&namespace, query, Dialect::Extended) {
            Ok(_) => String::new(),
            Err(error) => error.to_string(),
        };
        assert_eq!(
            text("ScheduleId = 'a' AND TemporalSchedulePaused = true"),
            ""
        );
        let refused = "invalid query filter for schedules: cannot filter on ";
        assert_eq!(
            text("ORDER BY StartTime"),
            format!("{refused}\"StartTime\"")
        );
        let status = format!("{refused}\"ExecutionStatus\"");
        assert_eq!(text("GROUP BY ExecutionStatus"), status);
        assert_eq!(
            text("Nope = 'x'"),
            "invalid query: unable to convert filter expression: unable to convert left side of \
             \"Nope = 'x'\": invalid search attribute: Nope"
        );
    }
}
