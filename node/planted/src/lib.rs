//! Deliberate bugs, which test the tests: does the simulator find the mistakes that engineers make?
//!
//! A hook is one line, `planted(Bug::…)`, at the place of the mistake. One build contains all bugs.
//! [`plant`] chooses one of them for the whole process, and only the simulator calls it. Without
//! the feature `planted-bugs`, every hook is `false` at compile time. A build without debug
//! assertions (a release) refuses the feature.

#[cfg(all(feature = "planted-bugs", not(debug_assertions)))]
compile_error!("planted bugs are for tests: a build without debug assertions must not have them");

/// Whether the engine supports one version more than new clusters begin with. Only the feature
/// `next-engine-version` of Jepsen's builds makes this true.
pub const NEXT_ENGINE_VERSION: bool = cfg!(feature = "next-engine-version");

macro_rules! bugs {
    ($($bug:ident $name:literal $room:literal $what:literal;)*) => {
        /// A mistake that can be planted.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum Bug {
            $(#[doc = $what] $bug,)*
        }

        /// All bugs, in the order of their directories.
        pub const ALL: &[Bug] = &[$(Bug::$bug),*];

        impl Bug {
            /// Returns the name by which the bug is chosen.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Bug::$bug => $name,)*
                }
            }

            /// Returns the directory that has the bug's hook.
            #[must_use]
            pub const fn room(self) -> &'static str {
                match self {
                    $(Bug::$bug => $room,)*
                }
            }

            /// Returns a description of the mistake.
            #[must_use]
            pub const fn what(self) -> &'static str {
                match self {
                    $(Bug::$bug => $what,)*
                }
            }
        }
    };
}

bugs! {
    AcknowledgeBeforeFsync "acknowledge_before_fsync" "node/storage"
        "The log calls entries durable that it has only written.";
    FailedFsyncIgnored "failed_fsync_ignored" "node/storage"
        "The log goes on after a failed sync as if it had succeeded.";
    TruncationNotWritten "truncation_not_written" "node/storage"
        "Conflicting entries are removed in memory, but not in the file.";
    ChecksumNotCompared "checksum_not_compared" "node/storage"
        "A torn record at the end of the log passes for a whole one.";
    DamageTakenForTornTail "damage_taken_for_torn_tail" "node/storage"
        "Damage in the middle of the log is taken for a write that a crash interrupted, and cut off.";
    DeltaNotSynced "delta_not_synced" "node/storage"
        "The manifest names a delta file that was not synced.";
    RecordDroppedAtMark "record_dropped_at_mark" "node/storage"
        "A delta lacks the last record of each piece that it is written in.";
    NewestFileSkippedAtStart "newest_file_skipped_at_start" "node/storage"
        "At a start, the newest state file counts as read although it was not.";
    FilterLacksFirstKey "filter_lacks_first_key" "node/storage"
        "A filter lacks the first key of its pages, so reads skip that record.";
    LastBlockNotIndexed "last_block_not_indexed" "node/storage"
        "A full index page lacks the last of its blocks.";
    TombstoneDroppedEarly "tombstone_dropped_early" "node/storage"
        "A merge drops tombstones although an older layer has their keys.";
    RecordLostBetweenFiles "record_lost_between_files" "node/storage"
        "A merge skips the record at which it begins its next file.";
    DeadRangeTooLong "dead_range_too_long" "node/storage"
        "A range of deleted records includes the live record after it.";
    VoteNotPersisted "vote_not_persisted" "node/raft"
        "Only the first vote is kept; later ones are forgotten at the next start.";
    ReadWithoutReadIndex "read_without_read_index" "node"
        "A leader answers reads without asking a majority whether it still leads.";
    SignalAcknowledgedBeforeCommit "signal_acknowledged_before_commit" "node"
        "A signal is acknowledged when it is proposed.";
    EffectsBeforeCommit "effects_before_commit" "node"
        "A worker gets a task while its entry is still on its way.";
    ApplyReadsOwnClock "apply_reads_own_clock" "node"
        "Apply takes the time from the node's own clock, not from the entry.";
    ApplyDrawsOwnChance "apply_draws_own_chance" "node"
        "Apply draws its random bits itself, instead of taking the entry's.";
    TimerFiresByWallClock "timer_fires_by_wall_clock" "node"
        "Cluster time follows the leader's own wall clock.";
    TimersLostWithLeader "timers_lost_with_leader" "node"
        "What fell due while nobody led is never fired.";
    OutboxLostWithLeader "outbox_lost_with_leader" "node"
        "Messages that were sent under a former leader are not delivered.";
    RequestIdsNotInFiles "request_ids_not_in_files" "node"
        "Request ids of runs are not found any more once a mark has put them into files.";
    ClaimByReadThenWrite "claim_by_read_then_write" "node/engine"
        "Two claims of one attempt of an activity both win.";
    CompletionWithoutFencing "completion_without_fencing" "node/engine"
        "A completion of an earlier attempt is accepted.";
    SignalRequestIdIgnored "signal_request_id_ignored" "node/engine"
        "A repeated signal counts again.";
    StartRequestIdIgnored "start_request_id_ignored" "node/engine"
        "A repeated start is a new one.";
    StartIgnoresOpenRun "start_ignores_open_run" "node/engine"
        "A workflow id gets a second run while the first is open.";
    SignalAfterClose "signal_after_close" "node/engine"
        "A closed run takes signals.";
    EventIdSkippedAfterBuffer "event_id_skipped_after_buffer" "node/engine"
        "After buffered events were written, an event id is left out.";
    RetryWithoutTimeout "retry_without_timeout" "node/engine"
        "The time-outs of an activity are armed for its first attempt only.";
    MessageDeliveredTwice "message_delivered_twice" "node/engine"
        "A message sometimes stays in the outbox although it was delivered, and the receiver does not notice.";
    ClosedRunStaysListed "closed_run_stays_listed" "node/engine"
        "A run that closes keeps the row of an open one.";
    ClaimIgnoresPin "claim_ignores_pin" "node/engine"
        "The current version may claim the workflow task of a run that is pinned to another one.";
    ActivityClaimIgnoresPin "activity_claim_ignores_pin" "node/engine"
        "The current version may claim an activity of a run that is pinned to another one.";
    MissedTimesForgotten "missed_times_forgotten" "node/engine"
        "A schedule takes only the first of several times that are due.";
    BatchOperationDropped "batch_operation_dropped" "node/engine"
        "A batch job counts operations that it does not apply.";
    EndedOperationStays "ended_operation_stays" "node/engine"
        "A Nexus operation that has ended still takes the answer to its call.";
    PlaceBeyondLimit "place_beyond_limit" "node/engine"
        "One run more than the limit is admitted.";
    FreedPlaceStaysEmpty "freed_place_stays_empty" "node/engine"
        "A terminated or cancelled run frees its place, but admits nobody.";
    AttemptBeyondLimit "attempt_beyond_limit" "node/engine"
        "A claim that rides with a mutation or is eager ignores the limit of activities.";
    NotificationIsLost "notification_is_lost" "node"
        "A notification is dropped after a failed attempt.";
    HistoryDroppedBeforeUpload "history_dropped_before_upload" "node"
        "The leader records a pack whose upload has failed, so the nodes drop histories that no object has.";
    RetentionIgnoresArchive "retention_ignores_archive" "node/engine"
        "The retention deletes a run that still waits for its pack.";
    DeadFramesCopied "dead_frames_copied" "node"
        "A pack that is written again keeps the bytes of deleted runs.";
}

impl Bug {
    /// Returns the bug with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Bug> {
        ALL.iter().copied().find(|bug| bug.name() == name)
    }
}

/// The error of a build without planted bugs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NoneHere;

#[cfg(feature = "planted-bugs")]
mod chosen {
    use super::{ALL, Bug, NoneHere};
    use std::sync::atomic::{AtomicU8, Ordering};

    const NONE: u8 = u8::MAX;
    static CHOSEN: AtomicU8 = AtomicU8::new(NONE);
    const _: () = assert!(ALL.len() < NONE as usize);

    /// Returns whether this bug was chosen.
    #[must_use]
    pub fn planted(bug: Bug) -> bool {
        CHOSEN.load(Ordering::Relaxed) == bug as u8
    }

    /// Chooses one bug for the whole process, or none.
    ///
    /// # Errors
    /// Never in a build that has the bugs.
    pub fn plant(bug: Option<Bug>) -> Result<(), NoneHere> {
        CHOSEN.store(bug.map_or(NONE, |bug| bug as u8), Ordering::Relaxed);
        Ok(())
    }
}

#[cfg(not(feature = "planted-bugs"))]
mod chosen {
    use super::{Bug, NoneHere};

    /// Returns whether this bug was chosen. This build has no bugs.
    #[must_use]
    #[inline(always)]
    pub const fn planted(_bug: Bug) -> bool {
        false
    }

    /// Chooses a bug for the whole process, or none.
    ///
    /// # Errors
    /// [`NoneHere`] if a bug is chosen, because this build has none.
    pub const fn plant(bug: Option<Bug>) -> Result<(), NoneHere> {
        match bug {
            None => Ok(()),
            Some(_) => Err(NoneHere),
        }
    }
}

pub use chosen::{plant, planted};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bug_has_a_name_of_its_own_and_only_the_chosen_one_is_there() {
        for bug in ALL {
            assert_eq!(Bug::named(bug.name()), Some(*bug));
            assert!(!planted(*bug), "nothing was chosen");
        }
        let chosen = plant(Some(Bug::VoteNotPersisted));
        assert_eq!(chosen.is_ok(), cfg!(feature = "planted-bugs"));
        for bug in ALL {
            let is_it = chosen.is_ok() && *bug == Bug::VoteNotPersisted;
            assert_eq!(planted(*bug), is_it);
        }
        assert_eq!(plant(None), Ok(()));
        assert!(!planted(Bug::VoteNotPersisted));
    }
}
