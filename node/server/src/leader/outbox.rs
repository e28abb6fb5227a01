//! The leader's loop that delivers the messages from one run to another.
//!
//! The loop walks through all messages and then begins again, so that a message that must wait does not block
//! the others. Within one walk, the messages of one source are proposed in the order in which they were sent.

use super::Leader;
use crate::shard::{Class, Core, Office};
use futures::future::join_all;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use steadfast_engine::tables::MessageRef;
use steadfast_engine::{Mutation, Refusal, resume};
use steadfast_planted::{Bug, planted};
use tokio::sync::Notify;
use tokio::time::sleep;

/// Limits the messages proposed at once, so that users' proposals can come between.
const DELIVERED_MAX: usize = 256;
/// The pause after a walk without a delivery, and after a fault.
const PAUSE: Duration = Duration::from_millis(100);

/// Wakes the loop when there is a new message.
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    woken: Notify,
    /// The number of proposals at the time when all messages were last refused.
    refused_at: AtomicU64,
}

impl Outbox {
    /// Wakes the loop after a message was added.
    pub(crate) fn wake(&self) {
        self.woken.notify_one();
    }

    /// Returns whether all messages must wait: each was refused, and nothing was proposed since.
    pub(crate) fn is_blocked(&self, proposals: u64) -> bool {
        self.refused_at.load(Ordering::Acquire) == proposals
    }
}

/// The results of one walk.
#[derive(Debug, Default)]
struct Walk {
    /// Whether there was any message.
    found: bool,
    delivered: bool,
    /// The number of messages that were refused and must wait.
    refused: u64,
}

/// Delivers messages until cancelled.
pub(super) async fn run(core: &Core, office: &Office) {
    let outbox = &Leader::of(office).outbox;
    let mut after = None;
    let lost = match planted(Bug::OutboxLostWithLeader) {
        true => resume::outbox(&core.view(), None, DELIVERED_MAX).unwrap_or_default(),
        false => Vec::new(),
    };
    let mut walk = Walk::default();
    let mut began_at = core.telemetry.proposals.get();
    loop {
        let mut messages =
            match resume::outbox(&core.view(), after, core.sizes.batch(DELIVERED_MAX)) {
                Ok(messages) => messages,
                Err(fault) => {
                    tracing::error!(%fault, "the outbox cannot be read");
                    sleep(PAUSE).await;
                    continue;
                }
            };
        if planted(Bug::OutboxLostWithLeader) {
            messages.retain(|message| !lost.contains(message));
        }
        if messages.is_empty() {
            match (walk.found, walk.delivered) {
                // Returns at once if a message was added since the last look.
                (false, _) => outbox.woken.notified().await,
                (true, false) => {
                    // If another proposal came in the meantime, this number is too low, and `is_blocked`
                    // returns false.
                    let proposals = began_at + walk.refused;
                    outbox.refused_at.store(proposals, Ordering::Release);
                    sleep(PAUSE).await;
                }
                (true, true) => {}
            }
            (after, walk) = (None, Walk::default());
            began_at = core.telemetry.proposals.get();
            continue;
        }
        walk.found = true;
        let proposed = propose(core, office, &messages, &mut walk).await;
        match proposed.checked_sub(1).and_then(|last| messages.get(last)) {
            // Messages that could not be proposed come next, so that the order is kept.
            Some(last) => after = Some(*last),
            None => sleep(PAUSE).await,
        }
    }
}

/// Proposes messages in order until a proposal fails, and records the results. Returns the number
/// of proposed messages.
async fn propose(core: &Core, office: &Office, messages: &[MessageRef], walk: &mut Walk) -> usize {
    let mut replies = Vec::new();
    for message in messages {
        match core.propose(office, Class::Drains, Mutation::DeliverMessage(*message)) {
            Ok(reply) => replies.push(reply),
            Err(_) => break,
        }
    }
    let proposed = replies.len();
    for outcome in join_all(replies).await {
        match outcome {
            Ok(Ok(Ok(_))) => walk.delivered = true,
            Ok(Ok(Err(refusal))) => {
                walk.refused += 1;
                if let Refusal::Moved(runs) = refusal {
                    Leader::of(office).packs.recall_soon(runs);
                }
            }
            // The outcome is unknown.
            Ok(Err(_)) | Err(_) => {}
        }
    }
    proposed
}
