//! The backlog of a Nexus queue. Its tasks have no list in the state, and no priority.

use super::{Api, BACKLOG_MAX};
use std::collections::BTreeMap;
use steadfast_engine::deployment::{VersionId, queue_routing, ramp_hash};
use steadfast_engine::id::QueueKey;
use steadfast_engine::priority::KEY_DEFAULT;
use steadfast_engine::read::nexus_backlog;
use steadfast_engine::read::queue::Backlog;
use steadfast_engine::routing::Route;
use steadfast_engine::{Fault, Tables};

pub(super) fn backlog(
    api: &Api,
    tables: &dyn Tables,
    queue: &QueueKey,
) -> Result<BTreeMap<i32, Backlog>, Fault> {
    let ready = nexus_backlog::ready(tables, queue, BACKLOG_MAX)?;
    let shard = &api.shard;
    let count = shard.as_leader(|leader| leader.nexus_tasks.waiting(queue, ready.count));
    Ok([(KEY_DEFAULT, part(ready, count.unwrap_or(ready.count)))].into())
}

/// A task gets its version by chance when it is offered. So a ramp gets its share of the tasks.
pub(super) fn backlog_of_version(
    api: &Api,
    tables: &dyn Tables,
    queue: &QueueKey,
    version: Option<&VersionId>,
) -> Result<BTreeMap<i32, Backlog>, Fault> {
    let (mut backlogs, routing) = (backlog(api, tables, queue)?, queue_routing(tables, queue)?);
    for backlog in backlogs.values_mut() {
        let routes = (0..backlog.count).map(|it| Route::Target(ramp_hash(&it.to_string())));
        let own = routes.filter(|route| route.version(&routing) == version);
        *backlog = part(*backlog, own.count());
    }
    Ok(backlogs)
}

fn part(whole: Backlog, count: usize) -> Backlog {
    let oldest = whole.oldest.filter(|_| count > 0);
    Backlog { count, oldest }
}
