//! Logs when a peer or the majority goes and returns, and what a new cluster waits for.

use crate::reach::Reach;

/// A node that cannot serve repeats the reason after this many rounds of a second.
const REPEAT_ROUNDS: u64 = 10;
/// The nodes of a new cluster never start at the same moment, so the first rounds are not logged.
const QUIET_ROUNDS: u64 = 3;

/// Remembers what was logged.
#[derive(Debug, Default)]
pub(crate) struct ReachLog {
    before: Reach,
    rounds_waited: u64,
    rounds_without_majority: u64,
}

impl ReachLog {
    /// Logs the result of one round of exchanges. `is_member` says whether a node is still a member.
    pub(crate) fn round(&mut self, now: Reach, is_member: impl Fn(&u64) -> bool) {
        if !now.has_begun() {
            if self.rounds_waited % REPEAT_ROUNDS == QUIET_ROUNDS {
                for problem in now.problems() {
                    tracing::warn!("{problem}");
                }
            }
            self.rounds_waited += 1;
            return;
        }
        if std::mem::take(&mut self.rounds_waited) > QUIET_ROUNDS {
            tracing::info!("this node is a member of the cluster now");
        }
        for (peer, unreachable) in &now.unreachable {
            if !self.before.unreachable.contains_key(peer) {
                tracing::warn!(peer, "{unreachable}");
            }
        }
        for peer in self.before.unreachable.keys() {
            if !now.unreachable.contains_key(peer) && is_member(peer) {
                tracing::info!(peer, "node {peer} is reachable again");
            }
        }
        if let (None, Some(moved)) = (&self.before.moved, &now.moved) {
            tracing::warn!("{moved}");
        }
        self.log_majority(&now);
        self.before = now;
    }

    fn log_majority(&mut self, now: &Reach) {
        if now.has_majority() {
            if std::mem::take(&mut self.rounds_without_majority) > 0 {
                tracing::info!("this node reaches a majority again");
            }
            return;
        }
        if self.rounds_without_majority.is_multiple_of(REPEAT_ROUNDS) {
            let unreachable = now.unreachable.keys();
            tracing::warn!(?unreachable, "{}", now.describe_lost_majority());
        }
        self.rounds_without_majority += 1;
    }
}
