//! AddSearchAttributes of the operator service.

use super::handler::{Handler, Source};
use super::settings_size;
use crate::execution::namespace_of;
use crate::namespace;
use crate::places::WAITS_FOR;
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{Tables, WriteSet};

pub(super) struct AddSearchAttributes<'a> {
    pub(super) namespace: &'a str,
    pub(super) attributes: &'a [(String, i32)],
}

impl Handler for AddSearchAttributes<'_> {
    const SOURCE: Source = Source::Shell;

    fn check(&self, tables: &dyn Tables) -> Result<(), Stop> {
        settings_size::check(tables, self, "the namespace")
    }

    /// Adds all attributes, or none if one is refused.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self {
            namespace,
            attributes,
        } = *self;
        if attributes.is_empty() {
            let text = "SearchAttributes are not set on request.";
            return Err(Refusal::InvalidArgument(text.to_owned()).into());
        }
        if attributes.iter().any(|(name, _)| name == WAITS_FOR) && set.follows(Rule::WorkflowLimits)
        {
            let text = format!("Search attribute {WAITS_FOR} is reserved by system.");
            return Err(Refusal::InvalidArgument(text).into());
        }
        let mut namespace = namespace_of(set, namespace)?;
        namespace::add_search_attributes(&mut namespace, attributes)?;
        namespace::write(set, namespace);
        Ok(Reply::Done)
    }
}
