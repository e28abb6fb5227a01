//! Applies a filter to the archive: first to the records of packs, then to their rows.

use super::attribute::Attribute;
use super::expression::{Condition, Filter};
use super::parser::Operator;
use super::value::Value;
use super::{Candidate, RECORD_STEPS};
use crate::budget::Budget;
use crate::packs::{Frame, Overlay, Pack};
use crate::reply::Fault;
use crate::tables::{Record, Tables};
use std::sync::Arc;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;

/// What is known about the runs of a pack without its rows.
struct Outline<'a> {
    pack: &'a Pack,
    may_have_id: &'a dyn Fn(&str) -> bool,
    budget: &'a Budget,
}

impl Filter {
    /// Returns false only if no run of a pack matches. `may_have_id` rules out workflow ids.
    pub fn may_match_in(
        &self,
        pack: &Pack,
        may_have_id: &dyn Fn(&str) -> bool,
        budget: &Budget,
    ) -> bool {
        let outline = Outline {
            pack,
            may_have_id,
            budget,
        };
        self.condition.as_ref().is_none_or(|it| outline.allows(it))
    }

    /// Returns the entry of a packed run, if the run matches.
    pub fn entry_of(
        &self,
        tables: &dyn Tables,
        listed: &Frame,
        budget: &Budget,
    ) -> Result<Option<WorkflowExecutionInfo>, Fault> {
        let overlay = Overlay::new(tables, listed)?;
        let (key, row) = listed.row();
        let row = Arc::new(Record::Visibility(row.clone()));
        let candidate = Candidate::new(&overlay, key.clone(), row)?;
        let entry = match self.matches(&candidate)? {
            true => candidate.info()?,
            false => None,
        };
        budget.spend(RECORD_STEPS + listed.bytes() / 256 + candidate.work.used());
        Ok(entry)
    }
}

impl Outline<'_> {
    fn allows(&self, condition: &Condition) -> bool {
        self.budget.spend(1);
        match condition {
            Condition::And(terms) => terms.iter().all(|term| self.allows(term)),
            Condition::Or(terms) => terms.iter().any(|term| self.allows(term)),
            Condition::In { attribute, values } => {
                values.iter().any(|value| self.may_equal(attribute, value))
            }
            Condition::Between {
                attribute,
                low,
                high,
            } => self.may_reach(attribute, low) && self.may_stay_below(attribute, high),
            Condition::Compare {
                attribute,
                operator,
                value,
            } => match operator {
                Operator::Equal => self.may_equal(attribute, value),
                // The exact bound lets a caller get past a pack that is lost.
                Operator::Less if *value == Value::Int(self.pack.first_close.0) => {
                    !attribute.is_close_time()
                }
                Operator::Less | Operator::LessOrEqual => self.may_stay_below(attribute, value),
                Operator::Greater | Operator::GreaterOrEqual => self.may_reach(attribute, value),
                Operator::NotEqual => true,
            },
            Condition::Not(_)
            | Condition::StartsWith { .. }
            | Condition::Like { .. }
            | Condition::IsNull { .. } => true,
        }
    }

    fn may_equal(&self, attribute: &Attribute, value: &Value) -> bool {
        self.budget.spend(1 + value.bytes() as u64 / 64);
        match value {
            Value::Keyword(id) if attribute.is_id() => (self.may_have_id)(id),
            Value::Keyword(id) if attribute.is_run_id() => self.pack.may_hold(id),
            Value::Int(_) => {
                self.may_reach(attribute, value) && self.may_stay_below(attribute, value)
            }
            Value::Keyword(_) | Value::Double(_) | Value::Bool(_) | Value::List(_) => true,
        }
    }

    fn may_reach(&self, attribute: &Attribute, low: &Value) -> bool {
        // A run starts before it closes.
        let is_time = attribute.is_close_time() || attribute.is_start_time();
        !(is_time && matches!(low, Value::Int(at) if *at > self.pack.last_close.0))
    }

    fn may_stay_below(&self, attribute: &Attribute, high: &Value) -> bool {
        !(attribute.is_close_time()
            && matches!(high, Value::Int(at) if *at < self.pack.first_close.0))
    }
}
