//! For `sdk/testing` and the test server, which embed a node: counts the calls that wait, and renews
//! the office.

use super::{Office, Shard};
use std::sync::atomic::{AtomicUsize, Ordering};

/// Counts calls that wait for something to change.
#[derive(Debug, Default)]
pub(super) struct WaitingCalls(AtomicUsize);

/// Counts a waiting call until it is dropped.
#[derive(Debug)]
pub(crate) struct WaitingCall<'a>(&'a WaitingCalls);

impl WaitingCalls {
    pub(super) fn enter(&self) -> WaitingCall<'_> {
        self.0.fetch_add(1, Ordering::Relaxed);
        WaitingCall(self)
    }
}

impl Drop for WaitingCall<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Shard {
    /// Leaves office and takes it again, as a new leader would. Polls, queries and pending proposals
    /// end, and everything else is derived from the state again. Returns false if this node does not
    /// lead.
    pub async fn renew_office(&self) -> bool {
        let core = &self.core;
        let renewed = core.with_office(|office| {
            office.renewal.notify_one();
            office.id
        });
        let Some(before) = renewed else { return false };
        let is_next = |office: &Office| office.id != before;
        let mut serves = core.serves.subscribe();
        let renewed = serves.wait_for(|serves| *serves && core.with_office(is_next) == Some(true));
        renewed.await.is_ok()
    }

    /// Waits until this node leads and serves.
    pub(crate) async fn begins_to_serve(&self) {
        // The core owns the sender, so the wait cannot fail.
        drop(self.core.serves.subscribe().wait_for(|it| *it).await);
    }

    pub(crate) fn waiting_calls(&self) -> usize {
        self.core.standing.0.load(Ordering::Relaxed)
    }

    /// Counts a waiting call until the returned value is dropped.
    pub(crate) fn count_waiting_call(&self) -> WaitingCall<'_> {
        self.core.standing.enter()
    }
}
