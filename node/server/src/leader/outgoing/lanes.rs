//! Shares the room for calls in flight between their destinations.
//!
//! A lane may begin a call while it holds less than a quarter of what is still free, in calls and in
//! bytes. So one lane gets at most a fifth of the room. The last quarter of the room is only for lanes
//! without a call in flight. When their first calls have used that too, the lanes take turns as calls
//! end.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use steadfast_engine::id::QueueKey;
use steadfast_engine::outgoing::{Destination, ReadyCall};
use steadfast_engine::{Fault, Key};
use tokio::time::Instant;

const SHARE_DIVISOR: usize = 4;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Load {
    pub(super) calls: usize,
    pub(super) bytes: usize,
}

/// The destinations that may have ready calls.
#[derive(Debug)]
pub(super) struct Lanes {
    most: Load,
    used: Load,
    lanes: BTreeMap<Destination, Lane>,
    /// The lanes to read, in turn.
    turns: VecDeque<Destination>,
    sleeping: BTreeSet<(Instant, Destination)>,
}

#[derive(Debug, Default)]
struct Lane {
    /// The bytes of each call in flight.
    in_flight: BTreeMap<Key, usize>,
    bytes: usize,
    /// The last call that was read. The next comes after it, so that no call waits for ever.
    cursor: Option<Key>,
    has_turn: bool,
    sleeps_until: Option<Instant>,
    /// The queue for whose worker the lane sleeps.
    unserved: Option<QueueKey>,
}

impl Lanes {
    pub(super) fn new(most: Load) -> Self {
        Self {
            most,
            used: Load::default(),
            lanes: BTreeMap::new(),
            turns: VecDeque::new(),
            sleeping: BTreeSet::new(),
        }
    }

    /// Gives a lane a turn, unless it sleeps.
    pub(super) fn wake(&mut self, destination: Destination) {
        let lane = self.lanes.entry(destination).or_default();
        if !lane.has_turn && lane.sleeps_until.is_none() {
            lane.has_turn = true;
            self.turns.push_back(destination);
        }
    }

    /// Ends a lane's sleep, and lets it begin with its oldest call.
    pub(super) fn restart(&mut self, destination: Destination) {
        let lane = self.lanes.entry(destination).or_default();
        (lane.cursor, lane.unserved) = (None, None);
        if let Some(until) = lane.sleeps_until.take() {
            self.sleeping.remove(&(until, destination));
        }
        self.wake(destination);
    }

    /// Lets the lane whose turn it is sleep.
    pub(super) fn sleep(&mut self, destination: Destination, until: Instant) {
        self.lanes.entry(destination).or_default().sleeps_until = Some(until);
        self.sleeping.insert((until, destination));
    }

    /// As [`Lanes::sleep`], and notes the queue that has no worker.
    pub(super) fn wait_for_worker(
        &mut self,
        destination: Destination,
        queue: QueueKey,
        until: Instant,
    ) {
        self.lanes.entry(destination).or_default().unserved = Some(queue);
        self.sleep(destination, until);
    }

    /// Returns when the first sleep ends.
    pub(super) fn alarm(&self) -> Option<Instant> {
        self.sleeping.first().map(|(at, _)| *at)
    }

    /// Wakes the lanes whose time has come. Returns those that have waited for a worker.
    pub(super) fn end_sleeps(&mut self, now: Instant) -> Vec<(Destination, QueueKey)> {
        let mut unserved = Vec::new();
        while self.alarm().is_some_and(|at| at <= now)
            && let Some((_, destination)) = self.sleeping.pop_first()
        {
            let lane = self.lanes.entry(destination).or_default();
            lane.sleeps_until = None;
            unserved.extend(lane.unserved.take().map(|queue| (destination, queue)));
            self.wake(destination);
        }
        unserved
    }

    pub(super) fn has_next(&self) -> bool {
        let has_room = self.used.calls < self.most.calls && self.used.bytes < self.most.bytes;
        has_room && !self.turns.is_empty()
    }

    /// Returns the next lane that has room for a call. A lane without room loses its turn, until one of
    /// its calls ends.
    pub(super) fn next(&mut self) -> Option<Destination> {
        while self.has_next() {
            let destination = self.turns.pop_front()?;
            let lane = self.lanes.entry(destination).or_default();
            lane.has_turn = false;
            let fits = |own: usize, used: usize, most: usize| {
                (most - used) > (own * SHARE_DIVISOR).max(most / SHARE_DIVISOR)
            };
            if lane.in_flight.is_empty()
                || fits(lane.in_flight.len(), self.used.calls, self.most.calls)
                    && fits(lane.bytes, self.used.bytes, self.most.bytes)
            {
                return Some(destination);
            }
        }
        None
    }

    pub(super) fn is_calling(&self, destination: Destination) -> bool {
        let lane = self.lanes.get(&destination);
        lane.is_some_and(|lane| !lane.in_flight.is_empty())
    }

    /// Finds the next call that is not in flight. `read` returns a number of calls after a key. Removes
    /// a lane that has no calls at all.
    pub(super) fn find(
        &mut self,
        destination: Destination,
        read: impl Fn(Option<&Key>, usize) -> Result<Vec<ReadyCall>, Fault>,
    ) -> Result<Option<ReadyCall>, Fault> {
        let lane = self.lanes.entry(destination).or_default();
        let last = lane.cursor.clone();
        let (cursor, all) = (last.as_ref(), lane.in_flight.len() + 1);
        // Mostly the very next call is free.
        let mut reads = vec![(cursor, 1), (cursor, all), (None, all)];
        reads.dedup();
        for (after, limit) in reads {
            let mut calls = read(after, limit)?.into_iter();
            if let Some(ready) = calls.find(|it| !lane.in_flight.contains_key(&it.key())) {
                lane.cursor = Some(ready.key());
                return Ok(Some(ready));
            }
        }
        if lane.in_flight.is_empty() {
            self.lanes.remove(&destination);
        }
        Ok(None)
    }

    pub(super) fn begin(&mut self, destination: Destination, key: Key, bytes: usize) {
        let lane = self.lanes.entry(destination).or_default();
        lane.in_flight.insert(key, bytes);
        lane.bytes += bytes;
        self.used.calls += 1;
        self.used.bytes += bytes;
        self.wake(destination);
    }

    pub(super) fn finish(&mut self, destination: Destination, key: &Key) {
        let lane = self.lanes.entry(destination).or_default();
        if let Some(bytes) = lane.in_flight.remove(key) {
            lane.bytes -= bytes;
            self.used.calls -= 1;
            self.used.bytes -= bytes;
        }
        self.wake(destination);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use std::time::Duration;
    use steadfast_engine::id::{NamespaceNumber, RunRef};
    use steadfast_engine::outgoing::{CallKind, CallRef};

    const ROOM: Load = Load {
        calls: 100,
        bytes: 10_000,
    };

    pub(in crate::leader::outgoing) fn destination(hash: u64) -> Destination {
        Destination {
            namespace: NamespaceNumber(1),
            kind: CallKind::Callback,
            hash,
        }
    }

    fn call(destination: Destination, subject: i64) -> ReadyCall {
        let run = RunRef::workflow(destination.namespace, "w".to_owned(), 1);
        let kind = destination.kind;
        let call = CallRef { run, kind, subject };
        ReadyCall { destination, call }
    }

    /// Begins calls until no lane can. Each destination has `stored` calls.
    fn fill(lanes: &mut Lanes, stored: i64, bytes: usize) -> Vec<ReadyCall> {
        let mut begun = Vec::new();
        while let Some(destination) = lanes.next() {
            let read = |after: Option<&Key>, limit| {
                let all = (0..stored).map(|subject| call(destination, subject));
                Ok(all
                    .filter(|it| Some(&it.key()) > after)
                    .take(limit)
                    .collect())
            };
            if let Some(ready) = lanes.find(destination, read).unwrap() {
                lanes.begin(destination, ready.key(), bytes);
                begun.push(ready);
            }
        }
        begun
    }

    #[test]
    fn destinations_that_do_not_answer_leave_room_for_the_next() {
        for (bytes, share) in [(1, 20), (500, 4)] {
            let mut lanes = Lanes::new(ROOM);
            lanes.wake(destination(0));
            assert_eq!(fill(&mut lanes, 1_000, bytes).len(), share);
            for hash in 1..8 {
                lanes.wake(destination(hash));
                assert!(!fill(&mut lanes, 1_000, bytes).is_empty());
            }
        }
    }

    #[test]
    fn many_busy_destinations_leave_room_for_the_first_calls_of_others() {
        for bytes in [1, 100] {
            let mut lanes = Lanes::new(ROOM);
            (0..40).for_each(|hash| lanes.wake(destination(hash)));
            assert_eq!(fill(&mut lanes, 1_000, bytes).len(), 75);
            (40..65).for_each(|hash| lanes.wake(destination(hash)));
            assert_eq!(fill(&mut lanes, 1_000, bytes).len(), 25);
        }
    }

    #[test]
    fn one_destination_too_many_gets_the_room_of_the_first_call_that_ends() {
        let mut lanes = Lanes::new(ROOM);
        (0..=100).for_each(|hash| lanes.wake(destination(hash)));
        let begun = fill(&mut lanes, 2, 1);
        assert_eq!(begun.len(), ROOM.calls);
        lanes.finish(destination(0), &begun[0].key());
        assert_eq!(fill(&mut lanes, 2, 1), [call(destination(100), 0)]);
    }

    #[test]
    fn a_call_is_in_flight_once_and_an_empty_lane_is_forgotten() {
        let (mut lanes, to) = (Lanes::new(ROOM), destination(0));
        lanes.wake(to);
        assert_eq!(fill(&mut lanes, 3, 1).len(), 3);
        lanes.finish(to, &call(to, 1).key());
        assert_eq!(fill(&mut lanes, 3, 1), [call(to, 1)]);
        (0..3).for_each(|subject| lanes.finish(to, &call(to, subject).key()));
        assert_eq!(fill(&mut lanes, 0, 1), []);
        assert_eq!((lanes.lanes.len(), lanes.used), (0, Load::default()));
    }

    #[test]
    fn new_calls_do_not_wake_a_sleeping_lane() {
        let (mut lanes, to) = (Lanes::new(ROOM), destination(0));
        let until = Instant::now() + Duration::from_secs(60);
        lanes.sleep(to, until);
        lanes.wake(to);
        assert_eq!((lanes.next(), lanes.alarm()), (None, Some(until)));
        lanes.end_sleeps(until);
        assert_eq!((lanes.next(), lanes.alarm()), (Some(to), None));
    }
}
