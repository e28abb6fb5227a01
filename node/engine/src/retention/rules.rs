//! The value of `steadfast.retention`.

use crate::close_status::CloseStatus;
use crate::limits::Object;
use crate::read::namespace::with_config;
use crate::reply::{Refusal, Stop};
use crate::rules::Rule;
use crate::tables::WriteSet;
use crate::time::Span;
use std::collections::BTreeMap;

const KEY: &str = "steadfast.retention";
/// Limits the types of one namespace. Each change of the configuration reads all of them.
const TYPES_MAX: usize = 1_000;

type ByStatus = BTreeMap<CloseStatus, Span>;

#[derive(Debug, Default, PartialEq)]
pub(crate) struct RetentionRules {
    by_status: ByStatus,
    by_type: BTreeMap<String, ByStatus>,
}

impl RetentionRules {
    pub(crate) fn parse(object: Object<'_>) -> Result<Self, String> {
        let object = object.only(&["status", "type"])?;
        let mut rules = Self::default();
        if let Some(statuses) = object.object("status")? {
            rules.by_status = parse_statuses(statuses)?;
        }
        if let Some(types) = object.object("type")? {
            for (name, statuses) in types.objects(TYPES_MAX)? {
                let spans = parse_statuses(statuses)?;
                rules.by_type.insert(name.to_owned(), spans);
            }
        }
        Ok(rules)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.by_status.is_empty() && self.by_type.is_empty()
    }

    pub(super) fn get(&self, type_name: &str, status: CloseStatus) -> Option<Span> {
        let of_type = self.by_type.get(type_name).and_then(|it| it.get(&status));
        of_type.or(self.by_status.get(&status)).copied()
    }

    /// Returns the first field whose value is below `least`.
    fn find_shorter(&self, least: Span) -> Option<String> {
        let shorter = |spans: &ByStatus| {
            let (status, _) = spans.iter().find(|(_, span)| **span < least)?;
            Some(status.name())
        };
        let of_status = shorter(&self.by_status).map(|status| format!("status.{status}"));
        let mut types = self.by_type.iter();
        of_status.or_else(|| {
            types.find_map(|(name, spans)| Some(format!("type.{name:.64}.{}", shorter(spans)?)))
        })
    }
}

fn parse_statuses(object: Object<'_>) -> Result<ByStatus, String> {
    let object = object.only(&CloseStatus::NAMES)?;
    let mut spans = ByStatus::new();
    for status in object.names().filter_map(CloseStatus::parse) {
        let name = status.name();
        let span = object.required(name, object.span(name))?;
        if span.is_zero() {
            return Err(object.problem(name, "a retention must be longer than 0"));
        }
        spans.insert(status, span);
    }
    Ok(spans)
}

/// Refuses rules that this mutation has set, if a namespace could not have one of their values. Other
/// keys are not refused, so that the minimum can be raised first.
pub(crate) fn check_minimum(set: &WriteSet<'_>, changed_keys: &[&str]) -> Result<(), Stop> {
    let is_changed = changed_keys.iter().any(|key| key.eq_ignore_ascii_case(KEY));
    if !is_changed || !set.follows(Rule::RetentionByStatus) {
        return Ok(());
    }
    let problem = with_config(set, |config| {
        let resolved = config.resolved();
        let least = resolved.unconstrained.retention_min;
        let mut all = resolved
            .namespaces
            .values()
            .chain([&resolved.unconstrained]);
        let field = all.find_map(|limits| limits.features.retention.find_shorter(least));
        Ok(field.map(|field| (field, least.to_proto())))
    })?;
    problem.map_or(Ok(()), |(field, least)| {
        Err(Stop::Refused(Refusal::InvalidArgument(format!(
            "{KEY}: {field}: the shortest retention is {least}; to allow less, lower \
             system.namespaceMinRetentionLocal"
        ))))
    })
}
