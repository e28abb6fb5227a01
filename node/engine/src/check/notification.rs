//! Checks that the leader can find each notification, and that the backlogs count them.

use super::{Report, count, for_each};
use crate::notification::{backlogs, sequences};
use crate::read::namespace::meta;
use crate::reply::Fault;
use crate::tables::{Record, Tables, keys};

pub(super) fn check(tables: &dyn Tables, report: &mut Report) -> Result<(), Fault> {
    let (next, mut counted) = (meta(tables)?.next_task, 0);
    for backlog in backlogs(tables) {
        let backlog = backlog?;
        let found = sequences(tables, &backlog.rule, 0..next, usize::MAX)?.len() as u64;
        report.require(found > 0 && found == backlog.waiting, || {
            format!("{backlog:?} has {found} notifications")
        });
        counted += found;
    }
    let stored = count(tables, &keys::notifications_prefix())?;
    report.require(stored == counted, || {
        format!("{stored} notifications wait, but the backlogs have {counted}")
    });
    for_each(tables, &keys::notifications_prefix(), |key, record| {
        let is_whole = matches!(record, Record::Notification(it)
            if it.workflow.close_time.is_some() && it.workflow.memo.is_none());
        report.require(is_whole, || {
            format!("{key:?} is no notification of a closed run")
        });
    })
}
