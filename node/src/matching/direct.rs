//! Direct tasks: queries and Nexus tasks. They go from a waiting caller to a poll, and are never in
//! the log.

use crate::queries::QueryTask;

/// A task that needs no claim.
#[derive(Debug)]
pub enum DirectTask {
    /// A query that comes without a workflow task.
    Query(QueryTask),
    /// The id of a Nexus task. The office has its request.
    Nexus(String),
}

impl DirectTask {
    pub(super) fn id(&self) -> &str {
        match self {
            Self::Query(query) => &query.id,
            Self::Nexus(id) => id,
        }
    }
}
