//! The office: everything that only a leader has. It exists while this node leads. Code that only a
//! leader may run takes a reference to it.
//!
//! * Only the leader's loops hold the office while they wait, and they end first. All other code
//!   borrows it for one step, by [`Core::with_office`]. So the office is dropped at once when the
//!   node leaves it.
//! * The office owns the senders of all answers that its calls wait for. So dropping the office
//!   ends these calls: proposals with an unknown outcome, and the others because this node does
//!   not lead.
//! * These calls have ids that no later office uses again. So a late log entry or
//!   a late answer never ends a call of a later office.

use super::admission::{Admission, MUTATIONS_MAX};
use super::pending::Pending;
use super::propose::Queued;
use super::{Core, Work};
use crate::sizes::Sizes;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use steadfast_engine::Mutation;
use steadfast_engine::id::QueueKey;
use tokio::sync::{Notify, mpsc};

/// What only a leader has.
#[derive(Debug)]
pub(crate) struct Office {
    /// A random number, different for each office.
    pub(super) id: u64,
    pub(super) admission: Admission,
    pub(super) pending: Pending,
    /// The proposer's queue. It needs no limit: admission limits calls, and waiting polls limit
    /// claims.
    pub(super) queue: mpsc::UnboundedSender<Queued>,
    pub(crate) work: Work,
    /// False while the first leader sets up the cluster. Clients must wait then.
    serves: AtomicBool,
    /// True while this node hands over the leadership. It proposes nothing new then.
    resigning: AtomicBool,
    /// True once this office has seen that the cluster is not held.
    pub(super) is_free: AtomicBool,
    /// Makes the leader leave this office and take the next one.
    pub(super) renewal: Notify,
    /// Makes the proposer add a mark to the log.
    pub(super) mark_wanted: Notify,
}

impl Office {
    /// Creates an office and the receiver of its proposer's queue.
    pub(super) fn new(
        id: u64,
        sizes: &Sizes,
        work: Work,
    ) -> (Self, mpsc::UnboundedReceiver<Queued>) {
        let (queue, queued) = mpsc::unbounded_channel();
        let office = Self {
            id,
            admission: Admission::new(sizes.mutation_bytes(), MUTATIONS_MAX),
            pending: Pending::default(),
            queue,
            work,
            serves: AtomicBool::new(false),
            resigning: AtomicBool::new(false),
            is_free: AtomicBool::new(false),
            renewal: Notify::new(),
            mark_wanted: Notify::new(),
        };
        (office, queued)
    }

    /// Requests a look at a queue's backlog. The proposer looks when it builds its next entries.
    pub(crate) fn look_at(&self, queue: QueueKey) {
        // The send fails only after the proposer loop has ended, and then the office ends.
        drop(self.queue.send(Queued::Look(queue)));
    }

    pub(crate) fn has_proposals(&self) -> bool {
        !self.pending.is_empty()
    }

    pub(crate) fn serves(&self) -> bool {
        self.serves.load(Ordering::Acquire)
    }

    pub(super) fn is_resigning(&self) -> bool {
        self.resigning.load(Ordering::Acquire)
    }

    pub(super) fn set_resigning(&self, resigning: bool) {
        self.resigning.store(resigning, Ordering::Release);
    }
}

impl Core {
    /// Runs a step that only a leader may do. Returns `None` if this node does not lead.
    pub(crate) fn with_office<R>(&self, step: impl FnOnce(&Office) -> R) -> Option<R> {
        self.office.load().as_deref().map(step)
    }

    /// Returns whether this node leads and serves clients.
    pub(crate) fn in_office(&self) -> bool {
        self.with_office(Office::serves) == Some(true)
    }

    /// Begins an office. The leader's loops must read the state only after this call: the state has
    /// all open work of earlier entries, whose effects reached no office. The state does not show
    /// which tasks never reached their workers, so this call returns those tasks to their queues.
    pub(super) fn take_office(&self) -> (Arc<Office>, mpsc::UnboundedReceiver<Queued>) {
        let id = self.entropy.number();
        let (office, queued) = Office::new(id, &self.sizes, self.duties.take_office(self, id));
        let office = Arc::new(office);
        self.office.store(Some(office.clone()));
        for token in self.tasks.deliveries.returned() {
            self.propose_detached(&office, Mutation::ReturnTask(token));
        }
        (office, queued)
    }

    /// Lets clients use the office.
    pub(super) fn open_office(&self, office: &Office) {
        office.serves.store(true, Ordering::Release);
        self.serves.send_replace(true);
        tracing::info!("this node leads");
    }

    /// Ends the office, if there is one. The leader's loops must have ended.
    pub(super) fn leave_office(&self) {
        let Some(office) = self.office.load_full() else {
            return;
        };
        // The next leader may still commit the claim for a held poll. Apply then learns here that
        // the poll has left, and returns the task to its queue. No other poll becomes held, because
        // the proposer has ended.
        for poll in self.duties.held_polls(&office) {
            if self.is_own(poll) {
                self.tasks.deliveries.leave(poll);
            }
        }
        let unknown = office.pending.len() as u64;
        self.telemetry.unknown.add(unknown);
        let served = office.serves();
        // The office is removed before its calls end, so that no call tries again here.
        self.office.store(None);
        drop(office);
        self.serves.send_replace(false);
        if served {
            tracing::info!("this node no longer leads");
        }
    }
}

#[cfg(test)]
mod tests;
