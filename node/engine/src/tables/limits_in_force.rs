//! The limits that a mutation uses: those of the cluster, of a namespace, or of a task queue.

use super::{Limits, WriteSet};
use crate::id::{NamespaceNumber, QueueKey};
use crate::limits::{NamespaceLimits, Scope};
use crate::read::namespace;
use crate::reply::Fault;
use crate::rules::Rule;
use crate::time::Span;
use std::sync::Arc;

impl WriteSet<'_> {
    /// Returns the unconstrained limits. Use them only for keys that hold for the whole cluster.
    #[must_use]
    pub fn limits(&self) -> &Limits {
        &self.config().limits
    }

    /// Returns the limits of the namespace with this name.
    pub(crate) fn limits_in(&self, namespace: &str) -> &Arc<NamespaceLimits> {
        let resolved = self.config().resolved();
        if self.follows(Rule::ScopedConfig) {
            resolved.limits_in(namespace)
        } else {
            &resolved.older
        }
    }

    /// Returns the limits of a namespace. Reads its name only if some namespace has its own limits.
    pub(crate) fn limits_by_number(
        &self,
        number: NamespaceNumber,
    ) -> Result<&Arc<NamespaceLimits>, Fault> {
        if self.config().resolved().namespaces.is_empty() {
            return Ok(self.limits_in(""));
        }
        let found = namespace::by_number(self, number)?;
        Ok(self.limits_in(found.as_ref().map_or("", |found| &found.name)))
    }

    /// Returns `matching.backlogNegligibleAge` of a queue.
    pub(crate) fn backlog_negligible_age(&self, queue: &QueueKey) -> Result<Span, Fault> {
        let resolved = self.config().resolved();
        if !self.follows(Rule::ScopedConfig) || !resolved.has_backlog_ages() {
            return Ok(self.limits_in("").backlog_negligible_age);
        }
        let found = namespace::by_number(self, queue.namespace)?;
        Ok(resolved.backlog_age(&Scope {
            namespace: found.as_ref().map_or("", |found| &found.name),
            queue: Some((&queue.name, queue.kind)),
        }))
    }
}
