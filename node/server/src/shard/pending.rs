//! Proposals that wait for their outcome.

use super::admission::Admitted;
use super::{Claimed, Unavailable};
use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use steadfast_engine::id::PollId;
use steadfast_engine::{Refusal, Reply};
use tokio::sync::oneshot;

/// The outcome of a proposal.
pub(crate) type Outcome = Result<Result<Reply, Refusal>, Unavailable>;

/// A proposal that waits for its outcome.
#[derive(Debug)]
pub(super) struct Waiting {
    /// Receives the outcome; `None` if no call waits for this proposal.
    pub(super) answer: Option<oneshot::Sender<Outcome>>,
    /// The proposal's room in the admission, which is freed when this value is dropped.
    pub(super) _admitted: Option<Admitted>,
    /// Polls that are reserved for this proposal.
    pub(super) polls: Vec<PollId>,
    pub(super) claim: Option<Claimed>,
}

/// All proposals of an office without an outcome yet. Admission and the number of polls limit them.
/// Dropping this value leaves their outcomes unknown.
#[derive(Debug, Default)]
pub(super) struct Pending(Mutex<BTreeMap<u64, Waiting>>);

impl Pending {
    pub(super) fn insert(&self, sequence: u64, waiting: Waiting) {
        self.lock().insert(sequence, waiting);
    }

    /// Adds polls that are reserved for a proposal.
    pub(super) fn reserve(&self, sequence: u64, polls: Vec<PollId>) {
        if let Some(waiting) = self.lock().get_mut(&sequence) {
            waiting.polls.extend(polls);
        }
    }

    /// Removes a proposal, because its outcome is known.
    pub(super) fn take(&self, sequence: u64) -> Option<Waiting> {
        self.lock().remove(&sequence)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.lock().len()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<u64, Waiting>> {
        self.0.lock()
    }
}

impl Waiting {
    /// Sends the outcome to the caller. Returns the polls that were reserved.
    pub(super) fn finish(self, outcome: Outcome) -> Vec<PollId> {
        if let Some(answer) = self.answer {
            // The caller may have left.
            drop(answer.send(outcome));
        }
        self.polls
    }
}
