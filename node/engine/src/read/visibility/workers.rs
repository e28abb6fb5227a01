//! Filters for lists of workers.

use super::QueryError;
use super::parser::{Expr, Literal, Operator, condition};
use super::value::parse_time;
use crate::time::Timestamp;
use steadfast_proto::temporal::enums::v1::WorkerStatus;
use steadfast_proto::temporal::worker::v1::WorkerHeartbeat;

/// Selects workers by their last heartbeat.
#[derive(Debug, Clone, PartialEq)]
pub struct WorkerFilter(Option<Expr>);

impl WorkerFilter {
    /// Parses a filter. An empty one takes all workers.
    ///
    /// # Errors
    /// [`QueryError`] with Temporal's text.
    pub fn parse(query: &str) -> Result<Self, QueryError> {
        condition(query).map(Self)
    }

    /// Returns whether the filter takes a worker. A condition that has no meaning for workers, such as an
    /// unknown field, takes none.
    #[must_use]
    pub fn matches(&self, worker: &WorkerHeartbeat) -> bool {
        self.0
            .as_ref()
            .is_none_or(|condition| holds(condition, worker).unwrap_or(false))
    }
}

/// A field of a worker.
enum Field<'worker> {
    Text(&'worker str),
    Time(i64),
}

fn field<'worker>(name: &str, worker: &'worker WorkerHeartbeat) -> Option<Field<'worker>> {
    let deployment = worker.deployment_version.as_ref();
    let time = |at: Option<prost_types::Timestamp>| {
        let at = at.unwrap_or_default();
        Field::Time(Timestamp::from_proto(&at).0)
    };
    let text = match name {
        "WorkerInstanceKey" => &worker.worker_instance_key,
        "WorkerIdentity" => &worker.worker_identity,
        "HostName" => worker.host_info.as_ref().map_or("", |host| &host.host_name),
        "TaskQueue" => &worker.task_queue,
        "DeploymentName" => deployment.map_or("", |version| &version.deployment_name),
        "BuildId" => deployment.map_or("", |version| &version.build_id),
        "SdkName" => &worker.sdk_name,
        "SdkVersion" => &worker.sdk_version,
        "WorkerStatus" | "Status" => status(worker.status()),
        "StartTime" => return Some(time(worker.start_time)),
        "HeartbeatTime" => return Some(time(worker.heartbeat_time)),
        _ => return None,
    };
    Some(Field::Text(text))
}

fn status(status: WorkerStatus) -> &'static str {
    match status {
        WorkerStatus::Unspecified => "Unspecified",
        WorkerStatus::Running => "Running",
        WorkerStatus::ShuttingDown => "ShuttingDown",
        WorkerStatus::Shutdown => "Shutdown",
    }
}

/// Returns whether a condition holds, or nothing if it has no meaning for workers.
fn holds(condition: &Expr, worker: &WorkerHeartbeat) -> Option<bool> {
    match condition {
        Expr::And(parts) => {
            for part in parts {
                if !holds(part, worker)? {
                    return Some(false);
                }
            }
            Some(true)
        }
        Expr::Or(parts) => {
            for part in parts {
                if holds(part, worker)? {
                    return Some(true);
                }
            }
            Some(false)
        }
        Expr::Compare {
            column,
            operator,
            value,
        } => compare(field(column, worker)?, *operator, value),
        Expr::Between {
            column,
            low,
            high,
            negated,
        } => {
            let Field::Time(at) = field(column, worker)? else {
                return None;
            };
            Some((time(low)?..=time(high)?).contains(&at) != *negated)
        }
        Expr::StartsWith {
            column,
            prefix,
            negated,
        } => {
            let Field::Text(found) = field(column, worker)? else {
                return None;
            };
            Some(found.starts_with(text(prefix)?) != *negated)
        }
        Expr::IsNull { column, negated } => {
            let Field::Text(found) = field(column, worker)? else {
                return None;
            };
            Some(found.is_empty() != *negated)
        }
        // Temporal evaluates neither for workers.
        Expr::Not(_) | Expr::In { .. } => None,
        // The parser refuses it for workers.
        Expr::Like { .. } => None,
    }
}

fn compare(field: Field<'_>, operator: Operator, value: &Literal) -> Option<bool> {
    match field {
        Field::Text(found) => match operator {
            Operator::Equal | Operator::NotEqual => Some(operator.accepts(found.cmp(text(value)?))),
            Operator::Less
            | Operator::LessOrEqual
            | Operator::Greater
            | Operator::GreaterOrEqual => None,
        },
        Field::Time(at) => Some(operator.accepts(at.cmp(&time(value)?))),
    }
}

fn text(literal: &Literal) -> Option<&str> {
    match literal {
        Literal::Text(text) if !text.is_empty() => Some(text),
        Literal::Text(_) | Literal::Number(_) | Literal::Bool(_) => None,
    }
}

fn time(literal: &Literal) -> Option<i64> {
    text(literal).and_then(parse_time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use steadfast_proto::temporal::worker::v1::WorkerHostInfo;

    fn found(query: &str) -> bool {
        let worker = WorkerHeartbeat {
            worker_instance_key: "key".to_owned(),
            host_info: Some(WorkerHostInfo {
                host_name: "host".to_owned(),
                ..WorkerHostInfo::default()
            }),
            task_queue: "orders".to_owned(),
            status: WorkerStatus::Running.into(),
            start_time: "2024-01-01T00:00:00Z".parse().ok(),
            ..WorkerHeartbeat::default()
        };
        WorkerFilter::parse(query).is_ok_and(|filter| filter.matches(&worker))
    }

    #[test]
    fn workers_are_found_by_their_last_heartbeat() {
        for query in [
            "",
            "WorkerInstanceKey = 'key' AND HostName = 'host'",
            "TaskQueue = 'nope' OR TaskQueue STARTS_WITH 'ord'",
            "TaskQueue NOT STARTS_WITH 'x'",
            "Status = 'Running'",
            "BuildId IS NULL AND TaskQueue IS NOT NULL",
            "StartTime > '2023-01-01T00:00:00Z'",
            "StartTime BETWEEN '2023-01-01T00:00:00Z' AND '2025-01-01T00:00:00Z'",
        ] {
            assert!(found(query), "{query}");
        }
        for query in [
            "TaskQueue = 'nope'",
            "Status = 'ShuttingDown'",
            "StartTime < '2023-01-01T00:00:00Z'",
        ] {
            assert!(!found(query), "{query}");
        }
    }

    /// Such a filter is valid, but takes no worker.
    #[test]
    fn what_temporal_does_not_evaluate_finds_nothing() {
        for query in [
            "TaskQueue IN ('orders')",
            "NOT TaskQueue = 'nope'",
            "Nope != 'x'",
            "TaskQueue != ''",
        ] {
            assert!(WorkerFilter::parse(query).is_ok(), "{query}");
            assert!(!found(query), "{query}");
        }
    }

    #[test]
    fn a_query_that_is_no_condition_is_refused() {
        for (query, position) in [
            ("this is not", "position 39"),
            ("ORDER BY TaskQueue", "position 33 near 'order'"),
        ] {
            let error = WorkerFilter::parse(query).map_err(|error| error.0);
            assert!(error.is_err_and(|text| text.ends_with(position)), "{query}");
        }
        assert!(WorkerFilter::parse("Status = 'Running' LIMIT 1").is_err());
    }
}
