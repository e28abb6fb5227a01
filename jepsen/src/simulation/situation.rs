//! Rare situations. A long series of seeds must meet all of them, or it proves too little.

use crate::operation::{ANSWER_LOST, CallRequest, DeliveredTask, Journal, Outcome};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Situation {
    /// A mark became durable on some node.
    Mark,
    /// State files were merged.
    Merge,
    /// The beginning of a log was purged.
    Purge,
    /// A node installed a snapshot of another node.
    SnapshotInstall,
    /// A timer or time-out was due while there was no leader.
    DueWithoutLeader,
    /// Two nodes believed at the same time that they were the leader.
    TwoLeaders,
    /// The cluster was in a joint configuration, half-way through a change of membership.
    JointMembership,
    MembershipChange,
    /// A caller repeated a request that had been carried out, because the answer was lost.
    RetryOfDone,
    /// A worker completed an attempt after a later attempt had been handed out.
    AnswerForSuperseded,
    /// A node has healed a damaged file.
    DamageFound,
    /// The cluster refused new work because a disk was nearly full.
    DiskLow,
    /// The engine version of the cluster was raised.
    EngineVersionRaised,
    /// The object store took seconds for a call.
    StoreSlow,
    /// The object store refused a call.
    StoreDown,
    /// The object store carried out a call, and its answer was lost.
    StoreAnswerLost,
    /// The object store carried out a call seconds after the node had given up.
    StoreCallLate,
}

pub const SITUATIONS: [Situation; 17] = [
    Situation::Mark,
    Situation::Merge,
    Situation::Purge,
    Situation::SnapshotInstall,
    Situation::DueWithoutLeader,
    Situation::TwoLeaders,
    Situation::JointMembership,
    Situation::MembershipChange,
    Situation::RetryOfDone,
    Situation::AnswerForSuperseded,
    Situation::DamageFound,
    Situation::DiskLow,
    Situation::EngineVersionRaised,
    Situation::StoreSlow,
    Situation::StoreDown,
    Situation::StoreAnswerLost,
    Situation::StoreCallLate,
];

/// How often each situation occurred.
pub type Met = BTreeMap<Situation, u32>;

/// Finds rare situations in the records of clients and workers.
pub(super) fn count_situations(journal: &Journal, met: &mut Met) {
    let mut done: BTreeSet<String> = BTreeSet::new();
    let mut handed_out: BTreeMap<(&str, &str), (i32, Duration)> = BTreeMap::new();
    for delivery in &journal.deliveries {
        if let DeliveredTask::Activity { activity_id } = &delivery.task {
            let newest = handed_out
                .entry((&delivery.run_id, activity_id))
                .or_default();
            *newest = (*newest).max((delivery.attempt, delivery.at));
        }
    }
    let mut meet = |situation| *met.entry(situation).or_default() += 1;
    for operation in &journal.operations {
        let asked = format!("{:?}", operation.asked);
        match &operation.outcome {
            Outcome::Unknown(why) if why == ANSWER_LOST => {
                done.insert(asked);
            }
            Outcome::Unknown(_) => {}
            Outcome::Refused(why) if why.contains("disk is nearly full") => {
                meet(Situation::DiskLow);
            }
            Outcome::Acknowledged(_) | Outcome::Refused(_) => {
                if done.contains(&asked) {
                    meet(Situation::RetryOfDone);
                }
            }
        }
        if let CallRequest::CompleteActivity {
            run_id,
            activity_id,
            attempt,
        } = &operation.asked
            && let Some((newest, at)) = handed_out.get(&(run_id.as_str(), activity_id.as_str()))
            && newest > attempt
            && *at < operation.invoked
        {
            meet(Situation::AnswerForSuperseded);
        }
    }
}
