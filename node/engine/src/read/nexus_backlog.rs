//! Counts the calls that wait in the state for the workers of a Nexus queue.

use super::queue::Backlog;
use crate::id::QueueKey;
use crate::nexus::call::{find, find_target};
use crate::outgoing::{CallKind, Target, next_destination, ready_calls};
use crate::reply::Fault;
use crate::tables::Tables;

/// Limits the destinations with ready calls that a count looks at.
const DESTINATIONS_MAX: usize = 2_000;

/// Counts up to `limit` ready calls. Those that a worker has taken are among them.
pub fn ready(tables: &dyn Tables, queue: &QueueKey, limit: usize) -> Result<Backlog, Fault> {
    let wanted = Target::Worker {
        namespace: queue.namespace,
        queue: queue.name.clone(),
    };
    let (mut backlog, mut after) = (Backlog::default(), None);
    for _ in 0..DESTINATIONS_MAX {
        after = next_destination(tables, after)?;
        let Some(destination) = after else { break };
        if destination.kind != CallKind::Callback
            && let Some(first) = ready_calls(tables, destination, None, 1)?.pop()
            && let Some((operation, ..)) = find(tables, &first.call)?
            && find_target(tables, &operation)?.1 == wanted
        {
            backlog.count += ready_calls(tables, destination, None, limit - backlog.count)?.len();
            let times = backlog.oldest.into_iter().chain([operation.scheduled_at]);
            backlog.oldest = times.min();
        }
    }
    Ok(backlog)
}
