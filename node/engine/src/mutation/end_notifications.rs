//! Removes notifications that their receiver has taken, or whose rule is gone.

use super::handler::{Handler, Source};
use crate::notification::{self, ENDED_MAX, NotificationEnd};
use crate::reply::{Refusal, Reply, Stop};
use crate::rules::Rule;
use crate::tables::{NotificationRuleRef, WriteSet, keys};

pub(super) struct EndNotifications<'a> {
    pub(super) rule: &'a NotificationRuleRef,
    pub(super) sequences: &'a [u64],
    pub(super) end: &'a NotificationEnd,
}

impl Handler for EndNotifications<'_> {
    const SOURCE: Source = Source::Shell;

    /// Ends all or none, so that the leader can count them.
    fn apply(&self, set: &mut WriteSet<'_>) -> Result<Reply, Stop> {
        set.require(Rule::Notifications, "A notification")?;
        let rule = self.rule;
        if self.sequences.len() > ENDED_MAX {
            let text = format!("a mutation ends at most {ENDED_MAX} notifications");
            return Err(Refusal::InvalidArgument(text).into());
        }
        // The rule can have come back since the leader looked.
        if *self.end == NotificationEnd::Dropped && notification::receiver(set, rule)?.is_some() {
            return Err(Refusal::FailedPrecondition("the rule exists".to_owned()).into());
        }
        let mut waiting = notification::waiting(set, rule)?;
        for &sequence in self.sequences {
            let only = sequence..sequence.saturating_add(1);
            if notification::sequences(set, rule, only, 1)?.is_empty() {
                return Err(Refusal::NotFound("the notification has ended".to_owned()).into());
            }
            set.delete(keys::notification_key(rule, sequence));
            debug_assert!(waiting > 0, "each notification is counted");
            waiting = waiting.saturating_sub(1);
        }
        notification::set_waiting(set, rule, waiting);
        Ok(Reply::Done)
    }
}
