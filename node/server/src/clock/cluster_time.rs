//! Cluster time: the leader stamps proposals with this time, and timers fire by this time.
//!
//! Cluster time starts at the last applied stamp and advances with the leader's monotonic clock. The
//! *reference* is the latest time that the wall clocks of a majority of voters have reached. Cluster time runs
//! up to a tenth faster or slower to approach the reference, and jumps forward when the reference is more than
//! a second ahead. So a single node with a wrong clock can neither fire timers early nor stop them.

use super::{Clock, nanos};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use steadfast_engine::Timestamp;
use steadfast_planted::{Bug, planted};

/// Steering changes the speed of cluster time by at most one part in this many.
const STEER_PART: i64 = 10;
/// Cluster time jumps forward when the reference is ahead by more than this.
const STEP_NANOS: i64 = 1_000_000_000;
/// A peer's wall clock is used for this long after its last message. Nodes send one each second.
const PEER_CLOCK_MAX_AGE: Duration = Duration::from_secs(10);
/// A node whose clock differs more from the reference logs a warning, and lets another node lead if possible.
const OFFSET_WARNING_NANOS: i64 = 5_000_000_000;

/// Cluster time, as this node would stamp proposals. Only the leader may use [`ClusterTime::now`].
#[derive(Debug)]
pub struct ClusterTime {
    clock: Arc<dyn Clock>,
    node_id: u64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The last computed cluster time.
    cluster: i64,
    /// The monotonic clock at that time.
    at: Duration,
    voters: BTreeSet<u64>,
    /// The wall clock of each peer, and this node's monotonic clock when the peer sent it.
    heard: BTreeMap<u64, (i64, Duration)>,
    told_offset: bool,
    /// The latest stamp applied here, and this node's monotonic clock at that time.
    applied: (i64, Duration),
}

impl ClusterTime {
    /// Creates the clock. Cluster time begins with [`ClusterTime::begin`].
    #[must_use]
    pub fn new(clock: Arc<dyn Clock>, node_id: u64) -> Self {
        Self {
            clock,
            node_id,
            state: Mutex::default(),
        }
    }

    #[must_use]
    pub fn clock(&self) -> &Arc<dyn Clock> {
        &self.clock
    }

    /// Sets the voters. The reference comes from a majority of them.
    pub fn set_voters(&self, voters: &BTreeSet<u64>) {
        let mut state = self.state();
        if state.voters != *voters {
            state.voters.clone_from(voters);
        }
    }

    /// Records the wall clock that a peer has just sent.
    pub fn record_peer_clock(&self, peer: u64, wall: Timestamp) {
        let at = self.clock.monotonic();
        self.state().heard.insert(peer, (wall.0, at));
    }

    /// Returns whether the wall clocks of a majority are known.
    #[must_use]
    pub fn has_reference(&self) -> bool {
        let (mono, wall) = (self.clock.monotonic(), self.clock.wall());
        reference(&self.state(), self.node_id, wall.0, mono).is_some()
    }

    /// Records the stamp of an entry that was applied here.
    pub fn applied(&self, stamp: Timestamp) {
        let at = self.clock.monotonic();
        let mut state = self.state();
        if stamp.0 > state.applied.0 {
            state.applied = (stamp.0, at);
        }
    }

    /// Begins a leadership. Cluster time continues from the last applied stamp plus the time since
    /// its apply, or from the reference when that is later. So time also passes while there is no
    /// leader. Otherwise it would jump forward later, and new timers would fire too early.
    /// The first leader of a cluster has no stamp, and without a reference uses its own wall clock.
    pub fn begin(&self, applied_at: Timestamp) {
        let (mono, wall) = (self.clock.monotonic(), self.clock.wall().0);
        let mut state = self.state();
        let reference = reference(&state, self.node_id, wall, mono);
        let first = applied_at == Timestamp::default();
        let known = reference.unwrap_or(if first { wall } else { 0 });
        let (stamp, at) = state.applied;
        let steady = stamp.saturating_add(nanos(mono.saturating_sub(at)));
        state.cluster = state.cluster.max(applied_at.0).max(known).max(steady);
        state.at = mono;
    }

    /// Returns cluster time, which never runs backwards.
    pub fn now(&self) -> Timestamp {
        let mut state = self.state();
        // Read under the lock. Otherwise a slow caller could set `at` back.
        let (mono, wall) = (self.clock.monotonic(), self.clock.wall().0);
        let elapsed = nanos(mono.saturating_sub(state.at));
        let steady = state.cluster.saturating_add(elapsed);
        let reference = match planted(Bug::TimerFiresByWallClock) {
            true => Some(wall),
            false => reference(&state, self.node_id, wall, mono),
        };
        state.at = mono;
        state.cluster = match reference {
            None => steady,
            Some(reference) if reference > steady.saturating_add(STEP_NANOS) => reference,
            Some(reference) => {
                let most = elapsed / STEER_PART;
                steady + reference.saturating_sub(steady).clamp(-most, most)
            }
        };
        Timestamp(state.cluster)
    }

    /// Returns cluster time on any node: the last applied stamp plus the time since its apply.
    #[must_use]
    pub fn estimate_now(&self) -> Timestamp {
        let mono = self.clock.monotonic();
        let (stamp, at) = self.state().applied;
        Timestamp(stamp.saturating_add(nanos(mono.saturating_sub(at))))
    }

    /// Returns the time of the majority's clocks, or of this node's clock while it hears no majority.
    /// Cluster time follows it. Unlike [`ClusterTime::estimate_now`], it is also right on a node that
    /// has applied only old entries since its start.
    pub(crate) fn agreed_now(&self) -> Timestamp {
        let (mono, wall) = (self.clock.monotonic(), self.clock.wall().0);
        Timestamp(reference(&self.state(), self.node_id, wall, mono).unwrap_or(wall))
    }

    /// Returns whether a voter's wall clock differs from the reference by more than five seconds. Returns false
    /// when this is unknown, because a node is new here or sent nothing for ten seconds.
    #[must_use]
    pub fn has_wrong_clock(&self, node: u64) -> bool {
        let (mono, wall) = (self.clock.monotonic(), self.clock.wall().0);
        let state = self.state();
        let reference = reference(&state, self.node_id, wall, mono);
        let clock = clock_of(&state, node, self.node_id, wall, mono);
        reference.zip(clock).is_some_and(|(reference, clock)| {
            clock.saturating_sub(reference).saturating_abs() > OFFSET_WARNING_NANOS
        })
    }

    /// Logs one warning each time this machine's clock begins to differ too much from the reference.
    pub fn warn_of_offset(&self) {
        let (mono, wall) = (self.clock.monotonic(), self.clock.wall().0);
        let mut state = self.state();
        let Some(reference) = reference(&state, self.node_id, wall, mono) else {
            return;
        };
        let offset = wall.saturating_sub(reference);
        let off = offset.saturating_abs() > OFFSET_WARNING_NANOS;
        if off && !state.told_offset {
            let seconds = offset / 1_000_000_000;
            tracing::warn!(
                seconds,
                "this machine's clock is off those of the other nodes; set it right"
            );
        }
        state.told_offset = off;
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// Returns the latest time that the clocks of a majority of voters have reached. A voter without a
/// recent message does not count towards the majority.
fn reference(state: &State, node_id: u64, wall: i64, mono: Duration) -> Option<i64> {
    let alone = BTreeSet::from([node_id]);
    let voters = if state.voters.is_empty() {
        &alone
    } else {
        &state.voters
    };
    let mut clocks: Vec<i64> = voters
        .iter()
        .filter_map(|voter| clock_of(state, *voter, node_id, wall, mono))
        .collect();
    clocks.sort_unstable_by(|one, other| other.cmp(one));
    clocks.get(voters.len() / 2).copied()
}

/// Returns the current time of a node's wall clock, or `None` without a recent message.
fn clock_of(state: &State, node: u64, node_id: u64, wall: i64, mono: Duration) -> Option<i64> {
    if node == node_id {
        return Some(wall);
    }
    let (told, at) = state.heard.get(&node)?;
    let ago = mono.saturating_sub(*at);
    (ago <= PEER_CLOCK_MAX_AGE).then(|| told.saturating_add(nanos(ago)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicI64, Ordering};

    const SECOND: i64 = 1_000_000_000;
    const HOUR: i64 = 3_600 * SECOND;
    const START: i64 = 1_700_000_000 * SECOND;

    #[derive(Debug, Default)]
    struct HandClock {
        mono: AtomicI64,
        wrong_by: AtomicI64,
    }

    impl Clock for HandClock {
        fn monotonic(&self) -> Duration {
            Duration::from_nanos(self.mono.load(Ordering::Relaxed).cast_unsigned())
        }
        fn wall(&self) -> Timestamp {
            let wrong_by = self.wrong_by.load(Ordering::Relaxed);
            Timestamp(START + wrong_by + self.mono.load(Ordering::Relaxed))
        }
    }

    /// A leader of three nodes. Its own clock is wrong, and the clocks of its peers are right.
    struct Leader {
        clock: Arc<HandClock>,
        time: ClusterTime,
    }

    impl Leader {
        fn new(wrong_by: i64) -> Leader {
            let clock = Arc::new(HandClock::default());
            clock.wrong_by.store(wrong_by, Ordering::Relaxed);
            let time = ClusterTime::new(clock.clone(), 1);
            time.set_voters(&BTreeSet::from([1, 2, 3]));
            Leader { clock, time }
        }

        /// Advances true time in steps, with a message from each peer per step. Returns the true time.
        fn pass(&self, span: i64, step: i64) -> i64 {
            for _ in 0..span / step {
                self.clock.mono.fetch_add(step, Ordering::Relaxed);
                self.hear();
                self.time.now();
            }
            START + self.clock.mono.load(Ordering::Relaxed)
        }

        fn hear(&self) {
            let right = Timestamp(START + self.clock.mono.load(Ordering::Relaxed));
            self.time.record_peer_clock(2, right);
            self.time.record_peer_clock(3, right);
        }
    }

    #[test]
    fn a_leader_with_a_clock_an_hour_wrong_keeps_true_time() {
        for wrong_by in [HOUR, -HOUR] {
            let leader = Leader::new(wrong_by);
            leader.hear();
            leader.time.begin(Timestamp(START));
            let truth = leader.pass(60 * SECOND, SECOND / 10);
            assert!(
                (leader.time.now().0 - truth).abs() < SECOND / 1_000,
                "wrong by {wrong_by}"
            );
        }
    }

    #[test]
    fn alone_against_unheard_peers_the_wall_clock_moves_nothing() {
        for wrong_by in [HOUR, -HOUR] {
            let leader = Leader::new(wrong_by);
            leader.time.begin(Timestamp(START));
            leader.clock.mono.store(10 * SECOND, Ordering::Relaxed);
            assert_eq!(leader.time.now().0, START + 10 * SECOND);
            assert!(!leader.time.has_reference());
        }
    }

    #[test]
    fn a_jump_of_a_single_node_never_takes_time_back() {
        let clock = Arc::new(HandClock::default());
        let time = ClusterTime::new(clock.clone(), 1);
        time.begin(Timestamp::default());
        let before = time.now();
        assert_eq!(before.0, START);
        clock.wrong_by.store(-HOUR, Ordering::Relaxed);
        clock.mono.store(10 * SECOND, Ordering::Relaxed);
        // Steering slows cluster time to nine tenths, but does not stop it.
        assert_eq!(time.now().0, before.0 + 9 * SECOND);
    }

    #[test]
    fn after_an_outage_a_majority_lets_time_step_forward() {
        let leader = Leader::new(0);
        leader.time.begin(Timestamp(START - HOUR));
        assert_eq!(
            leader.time.now().0,
            START - HOUR,
            "the peers are not heard yet"
        );
        leader.hear();
        assert_eq!(leader.time.now().0, START);
    }

    /// If time stood still between two leaders and then jumped forward, a timer of 800 ms could
    /// fire after half that time.
    #[test]
    fn time_goes_on_between_two_leaderships_though_no_peer_is_heard() {
        let leader = Leader::new(0);
        leader.time.applied(Timestamp(START));
        leader.clock.mono.store(5 * SECOND, Ordering::Relaxed);
        assert_eq!(leader.time.estimate_now().0, START + 5 * SECOND);
        leader.time.begin(Timestamp(START));
        assert_eq!(leader.time.now().0, START + 5 * SECOND);
        leader.hear();
        assert_eq!(leader.time.now().0, START + 5 * SECOND, "no step");
    }

    #[test]
    fn a_clock_is_off_when_the_majority_says_so() {
        let leader = Leader::new(6 * SECOND);
        assert!(!leader.time.has_wrong_clock(1), "nobody else was heard");
        leader.hear();
        assert!(leader.time.has_wrong_clock(1));
        assert!(!leader.time.has_wrong_clock(2));
        assert!(!leader.time.has_wrong_clock(4), "unknown here");
        leader
            .time
            .record_peer_clock(3, Timestamp(START - 6 * SECOND));
        assert!(leader.time.has_wrong_clock(1) && leader.time.has_wrong_clock(3));
        leader.clock.wrong_by.store(4 * SECOND, Ordering::Relaxed);
        assert!(!leader.time.has_wrong_clock(1));
    }

    #[test]
    fn small_differences_are_steered_away_at_a_tenth() {
        let leader = Leader::new(0);
        leader.time.begin(Timestamp(START - SECOND / 2));
        leader.hear();
        leader.clock.mono.store(SECOND, Ordering::Relaxed);
        leader.hear();
        assert_eq!(
            leader.time.now().0,
            START - SECOND / 2 + SECOND + SECOND / 10
        );
        let truth = leader.pass(10 * SECOND, SECOND / 10);
        assert!((leader.time.now().0 - truth).abs() < SECOND / 1_000);
    }
}
