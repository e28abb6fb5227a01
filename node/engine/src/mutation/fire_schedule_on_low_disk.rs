//! Fires a due item of a schedule while the leader's disk is nearly full. The schedule acts at its
//! regular times, but its backfills and its catching up wait.

use super::fire_due::FireDue;
use super::handler::{Handler, Source};
use crate::id::{QueueKey, RunRef};
use crate::reply::{Fault, Reply, Stop};
use crate::schedule::Disk;
use crate::tables::{Key, Tables, WriteSet};

pub(super) struct FireScheduleOnLowDisk<'a>(pub(super) &'a Key);

impl Handler for FireScheduleOnLowDisk<'_> {
    const SOURCE: Source = Source::Duty;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        FireDue(self.0).fire(set, Disk::Low)
    }

    fn run(&self, tables: &dyn Tables) -> Result<Option<RunRef>, Fault> {
        FireDue(self.0).run(tables)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        FireDue(self.0).queues(tables)
    }
}
