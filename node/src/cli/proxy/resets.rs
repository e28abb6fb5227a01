//! Decides when the connections to a node are reset. A reset fails all calls in flight, so it must
//! lead the clients to a node that serves them better.
//!
//! No time-out causes a reset. Only the answers of another node do, which serves while this one does
//! not. So a slow proxy resets nothing, and neither does a cluster that is slow as a whole.

use super::backend::Health;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::Instant;

/// The interval of probes to one node.
const PROBE_EVERY: Duration = Duration::from_millis(200);
/// The interval while a reset may be near, so that clients follow a new leader at once.
const HURRIED_PROBE_EVERY: Duration = Duration::from_millis(25);
/// Another node must serve this long in place of a node. Late answers raise the time.
pub(super) const PATIENCE_MIN: Duration = Duration::from_millis(500);
pub(super) const PATIENCE_MAX: Duration = Duration::from_secs(3);
/// An answer is late if it takes this much longer than the node's fastest.
const LATE: Duration = Duration::from_millis(100);
/// The patience is this many times the delay of late answers.
const PATIENCE_FACTOR: u32 = 5;
/// A late answer counts this long.
const LATE_REMEMBERED: Duration = Duration::from_secs(10);

/// The recent probes of all nodes.
#[derive(Debug)]
pub(super) struct Resets(Vec<Probes>);

#[derive(Debug, Clone, Default)]
struct Probes {
    /// When the first probe after the last "ready" began.
    doubted_since: Option<Instant>,
    /// How long each other node has served since then, without a break.
    others_served: Vec<Duration>,
    /// Whether the node answered "not ready" at its last probe.
    said_not_ready: bool,
    /// Whether the node led at its last "ready".
    led: bool,
    /// When the last finished probe was due.
    last_due: Option<Instant>,
    fastest: Option<Duration>,
    /// Times and delays of late answers.
    late: VecDeque<(Instant, Duration)>,
}

impl Probes {
    fn note_duration(&mut self, took: Duration, now: Instant) {
        let fastest = *self.fastest.insert(self.fastest.unwrap_or(took).min(took));
        if took > fastest + LATE {
            self.late.push_back((now, took - fastest));
        }
    }

    /// Returns the second longest recent delay. A single one may be a pause, and no overload.
    fn usual_delay(&mut self, now: Instant) -> Duration {
        self.late.retain(|(at, _)| now - *at < LATE_REMEMBERED);
        let mut delays: Vec<Duration> = self.late.iter().map(|(_, delay)| *delay).collect();
        delays.sort_unstable();
        delays.into_iter().nth_back(1).unwrap_or_default()
    }
}

impl Resets {
    pub(super) fn new(nodes: usize) -> Self {
        let mut all = Self(Vec::new());
        (0..nodes).for_each(|_| all.add_node());
        all
    }

    pub(super) fn add_node(&mut self) {
        self.0.push(Probes::default());
        let nodes = self.0.len();
        for probes in &mut self.0 {
            probes.others_served.resize(nodes, Duration::ZERO);
        }
    }

    /// Notes that a probe begins.
    pub(super) fn asked(&mut self, node: usize, now: Instant) {
        self.0[node].doubted_since.get_or_insert(now);
    }

    /// Notes the result of the probe that was `due`. Returns the nodes whose connections to reset.
    pub(super) fn answered(
        &mut self,
        node: usize,
        health: Health,
        due: Instant,
        now: Instant,
    ) -> Vec<usize> {
        let own = &mut self.0[node];
        let before = own.last_due.replace(due).unwrap_or(due);
        if health < Health::Serves {
            own.said_not_ready = health == Health::Waiting;
            for other in &mut self.0 {
                other.others_served[node] = Duration::ZERO;
            }
            return Vec::new();
        }
        own.doubted_since = None;
        own.others_served.fill(Duration::ZERO);
        own.said_not_ready = false;
        own.led = health == Health::Leads;
        own.note_duration(now - due, now);
        let patience = self.patience(now);
        let mut reset = Vec::new();
        for (index, other) in self.0.iter_mut().enumerate() {
            let Some(since) = other.doubted_since else {
                continue;
            };
            // An answer vouches for one interval only: in a longer gap, the proxy may have stood still.
            other.others_served[node] += (due - before.max(since)).min(PROBE_EVERY);
            let needed = match (other.led, health == Health::Leads) {
                // The cluster has replaced this leader.
                (true, true) if !other.said_not_ready => Duration::ZERO,
                // A former leader that answers may serve as a follower in a moment.
                (true, true) => patience / 2,
                // A follower forwards to this leader, which helps only if the proxy's link is cut.
                (true, false) => PATIENCE_MAX,
                (false, _) => patience,
            };
            if due - since >= patience && other.others_served[node] >= needed {
                reset.push(index);
            }
        }
        reset
    }

    /// Returns the time from one probe of a node to the next.
    pub(super) fn interval(&self, now: Instant) -> Duration {
        let mut doubts = self.0.iter().filter_map(|node| node.doubted_since);
        if doubts.any(|since| (PROBE_EVERY..PATIENCE_MAX).contains(&(now - since))) {
            HURRIED_PROBE_EVERY
        } else {
            PROBE_EVERY
        }
    }

    fn patience(&mut self, now: Instant) -> Duration {
        let delay = self.0.iter_mut().map(|node| node.usual_delay(now)).max();
        (delay.unwrap_or_default() * PATIENCE_FACTOR).clamp(PATIENCE_MIN, PATIENCE_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Health::{Leads, Serves, Waiting};
    use std::ops::Range;

    const NEVER: u64 = 1_000_000;
    const ROLES: [Health; 3] = [Leads, Serves, Serves];

    /// Plays 20 s in steps of a millisecond, without those in which the proxy is `stopped`. From
    /// 1,000 ms on, `answer` gives result and duration of a node's probe. Returns the node and the
    /// time of the first reset.
    fn first_reset(
        stopped: Range<u64>,
        answer: impl Fn(usize, u64) -> (Health, u64),
    ) -> Option<(usize, u64)> {
        let (start, mut resets) = (Instant::now(), Resets::new(3));
        let mut probes = [(start, None); 3];
        for ms in (0..20_000).filter(|ms| !stopped.contains(ms)) {
            let now = start + Duration::from_millis(ms);
            for (node, (due, open)) in probes.iter_mut().enumerate() {
                if open.is_none() && *due <= now {
                    resets.asked(node, now);
                    let (health, takes) = if ms < 1_000 {
                        (ROLES[node], 1)
                    } else {
                        answer(node, ms)
                    };
                    *open = Some((health, ms + takes));
                }
                if let Some((health, _)) = open.take_if(|(_, ends)| *ends <= ms) {
                    if let Some(reset) = resets.answered(node, health, *due, now).first() {
                        return Some((*reset, ms));
                    }
                    *due = now.max(*due + resets.interval(now));
                }
            }
        }
        None
    }

    #[test]
    fn a_paused_leader_is_reset_as_soon_as_another_leads() {
        let reset = first_reset(0..0, |node, ms| match node {
            0 => (Leads, NEVER),
            _ if ms < 1_700 => (Waiting, 1),
            _ => (ROLES[node - 1], 1),
        });
        assert_eq!(reset, Some((0, 1_701)));
    }

    #[test]
    fn a_follower_that_is_paused_or_cut_off_is_reset() {
        for fault in [(Serves, NEVER), (Waiting, 200)] {
            let reset = first_reset(0..0, |node, _| [(Leads, 1), (Serves, 1), fault][node]);
            assert_eq!(reset, Some((2, 1_501)));
        }
    }

    #[test]
    fn a_slow_leader_is_kept_and_one_that_only_the_proxy_cannot_reach_is_not() {
        let reset = |takes| first_reset(0..0, |node, _| (ROLES[node], [takes, 1, 1][node]));
        assert_eq!(reset(2_500), None);
        assert_eq!(reset(NEVER), Some((0, 4_001)));
    }

    #[test]
    fn nothing_is_reset_while_no_other_node_serves() {
        assert_eq!(
            first_reset(0..0, |node, _| (Waiting, [NEVER, 1, 1][node])),
            None
        );
    }

    #[test]
    fn an_election_resets_no_node_that_serves_again() {
        let reset = first_reset(0..0, |node, ms| match ms < [3_100, 3_000, 3_200][node] {
            true => (Waiting, 1),
            false => ([Serves, Leads, Serves][node], 1),
        });
        assert_eq!(reset, None);
    }

    #[test]
    fn a_machine_that_stood_still_resets_nothing() {
        let reset = first_reset(1_001..9_000, |node, ms| match (node, ms) {
            (2, 1_000) => (Serves, 8_200),
            _ => (ROLES[node], 1),
        });
        assert_eq!(reset, None);
    }

    #[test]
    fn an_overloaded_machine_resets_nothing() {
        let reset = first_reset(0..0, |node, ms| {
            let chance = u64::from(crc32fast::hash(format!("{node} {ms}").as_bytes()));
            let health = if chance.is_multiple_of(7) {
                Waiting
            } else {
                ROLES[node]
            };
            (health, chance % 1_200)
        });
        assert_eq!(reset, None);
    }
}
