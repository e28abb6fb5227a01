//! Moves the tasks of a sticky queue without a worker to their normal queues. The tasks stay the
//! same, and no event is written.

use super::handler::{Handler, Source};
use super::target;
use crate::effect::Effect;
use crate::execution::Execution;
use crate::id::QueueKey;
use crate::read;
use crate::reply::{Fault, Reply, Stop};
use crate::tables::{Record, Tables, WriteSet, keys, wrong_record};

/// Limits the tasks that one mutation moves. The next mutation moves more.
const TASKS_MAX: usize = 100;

pub(super) struct AbandonStickyQueue<'a>(pub(super) &'a QueueKey);

impl Handler for AbandonStickyQueue<'_> {
    const SOURCE: Source = Source::Shell;

    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        let Self(queue) = *self;
        let entries = set.scan_prefix(&keys::queue_prefix(queue), TASKS_MAX + 1, false)?;
        for (moved, (key, record)) in entries.into_iter().enumerate() {
            if moved == TASKS_MAX || moved > 0 && set.must_pause() {
                // Makes the leader look at this queue again.
                set.effects.push(Effect::TaskQueued {
                    queue: queue.clone(),
                    version: None,
                });
                break;
            }
            let Record::QueueTask(entry) = record.as_ref() else {
                return Err(wrong_record(&record).into());
            };
            let Some(mut execution) = Execution::load(set, &entry.run)? else {
                set.delete(key);
                continue;
            };
            if !execution.is_claimable(entry) {
                // The run's task has changed since this entry was written.
                set.delete(key);
                continue;
            }
            if execution.move_to_normal_queue()? {
                execution.finish()?;
            }
        }
        Ok(Reply::Done)
    }

    fn queues(&self, tables: &dyn Tables) -> Result<Vec<QueueKey>, Fault> {
        let first = read::queue::first_run(tables, self.0)?;
        Ok(target::normal_queue(first))
    }
}
