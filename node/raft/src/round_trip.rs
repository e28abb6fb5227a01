//! Measures the round trip to each peer, and checks that the heartbeat interval is long enough.
//!
//! openraft drops an answer to a heartbeat that takes longer than one interval. If the answers of a
//! majority are dropped, an idle leader loses its lease and refuses all requests.

use crate::config::Timing;
use crate::peer::NodeId;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// Number of measurements per peer. Their minimum counts, because a busy machine is slow only at
/// times, but a distant machine is always slow.
const SAMPLES: usize = 8;
/// Recommended intervals are multiples of this.
const STEP: Duration = Duration::from_millis(25);

/// The round trips to all peers.
#[derive(Debug)]
pub(crate) struct RoundTrips {
    samples: BTreeMap<NodeId, VecDeque<Duration>>,
    /// The heartbeat interval in use, or the longest interval recommended since.
    enough: Duration,
}

impl RoundTrips {
    pub(crate) fn new(timing: Timing) -> RoundTrips {
        RoundTrips {
            samples: BTreeMap::new(),
            enough: timing.heartbeat,
        }
    }

    /// Drops the measurements of all peers except `peers`.
    pub(crate) fn keep(&mut self, peers: &[NodeId]) {
        self.samples.retain(|peer, _| peers.contains(peer));
    }

    /// Stores a measurement. Returns a heartbeat interval that is long enough for the peer, if the
    /// peer needs a longer one than is in use or was returned before.
    pub(crate) fn measured(&mut self, peer: NodeId, took: Duration) -> Option<Duration> {
        let samples = self.samples.entry(peer).or_default();
        samples.push_back(took);
        if samples.len() <= SAMPLES {
            return None;
        }
        samples.pop_front();
        let round_trip = least(samples)?;
        if fits(round_trip, self.enough) {
            return None;
        }
        self.enough = heartbeat_for(round_trip);
        Some(self.enough)
    }

    /// Returns the round trip to each peer that has answered.
    pub(crate) fn all(&self) -> BTreeMap<NodeId, Duration> {
        let peers = self.samples.iter();
        peers
            .filter_map(|(peer, samples)| Some((*peer, least(samples)?)))
            .collect()
    }
}

fn least(samples: &VecDeque<Duration>) -> Option<Duration> {
    samples.iter().min().copied()
}

/// Returns whether the round trip fits into the interval. Leaves a third of the interval for the
/// follower's disk and for jitter.
fn fits(round_trip: Duration, heartbeat: Duration) -> bool {
    round_trip * 3 <= heartbeat * 2
}

/// Returns twice the round trip, rounded up to a multiple of [`STEP`].
fn heartbeat_for(round_trip: Duration) -> Duration {
    let steps = (2 * round_trip).as_nanos().div_ceil(STEP.as_nanos());
    STEP * u32::try_from(steps).unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    /// Returns the recommendations for a peer that always answers after `took`.
    fn recommended(trips: &mut RoundTrips, peer: NodeId, took: Duration) -> Vec<Duration> {
        let measured = (0..100).map(|_| trips.measured(peer, took));
        measured.flatten().collect()
    }

    #[test]
    fn a_distant_peer_is_reported_once_with_an_interval_that_fits() {
        let mut trips = RoundTrips::new(Timing::default());
        assert!(recommended(&mut trips, 2, ms(50)).is_empty());
        assert_eq!(recommended(&mut trips, 3, ms(80)), [ms(175)]);
        assert!(recommended(&mut trips, 2, ms(80)).is_empty());
        let mut fitting = RoundTrips::new(Timing::of_heartbeat(ms(175)));
        assert!(recommended(&mut fitting, 3, ms(80)).is_empty());
        assert_eq!(trips.all(), BTreeMap::from([(2, ms(80)), (3, ms(80))]));
    }

    #[test]
    fn a_peer_that_is_busy_now_and_then_is_not_reported() {
        let mut trips = RoundTrips::new(Timing::default());
        for number in 0..100 {
            let took = ms(if number % SAMPLES == 0 { 1 } else { 500 });
            assert_eq!(trips.measured(2, took), None);
        }
    }
}
