//! Decides which notification of a rule is sent next, and when.
//!
//! A lane has two *lines*. The first sends each new notification once, in order. The second walks in
//! *rounds* over those that are left behind. Each line slows down by its own failures. So notifications
//! that the receiver always refuses do not delay new ones, and a receiver that is down gets two
//! requests in each pause, however many notifications wait.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;
use steadfast_engine::read::namespace::span_setting;
use steadfast_engine::{Fault, Tables};
use tokio::time::Instant;

/// Limits the requests of one line that are in flight.
const WINDOW: usize = 32;
/// After this many failures in a row, a line sends one request at a time, with pauses.
const FAILURES_MAX: u32 = 5;
/// Keeps a configured pause of zero from flooding the receiver.
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
/// A lane writes at most one line to the log in this time.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(super) struct Pauses {
    first: Duration,
    longest: Duration,
}

impl Pauses {
    pub(super) fn read(tables: &dyn Tables) -> Self {
        let pause = |key, default_seconds| {
            let span = span_setting(tables, key, "").ok().flatten();
            let given = span.map(|span| Duration::from_nanos(span.0.unsigned_abs()));
            let pause = given.unwrap_or(Duration::from_secs(default_seconds));
            pause.max(SHORTEST_PAUSE)
        };
        Self {
            first: pause("component.callbacks.retryPolicy.initialInterval", 1),
            longest: pause("component.callbacks.retryPolicy.maxInterval", 60),
        }
    }

    fn after(self, rounds: u32) -> Duration {
        let doubled = self.first.saturating_mul(2_u32.saturating_pow(rounds));
        doubled.min(self.longest)
    }
}

#[derive(Debug, Default)]
struct Line {
    /// The sequence number from which the line reads on.
    from: u64,
    in_flight: usize,
    failures: u32,
    paused_until: Option<Instant>,
}

impl Line {
    fn may_begin(&self, now: Instant, is_crowded: bool) -> bool {
        let is_slow = is_crowded || self.failures >= FAILURES_MAX;
        self.in_flight < if is_slow { 1 } else { WINDOW }
            && self.paused_until.is_none_or(|until| until <= now)
    }

    fn recover(&mut self) {
        (self.failures, self.paused_until) = (0, None);
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Attempt {
    First,
    Retry,
}

#[derive(Debug, Default)]
pub(super) struct Lane {
    /// A mutation that drops notifications is on its way.
    pub(super) is_dropping: bool,
    /// The URL that the failures are about.
    url: String,
    new: Line,
    old: Line,
    in_flight: BTreeMap<u64, Attempt>,
    /// The sequence number before which the running round ends.
    round_end: Option<u64>,
    /// Set by each failure, so that a round which begins later meets the notification.
    next_round_at: Option<Instant>,
    /// The rounds since the last retry that succeeded.
    rounds: u32,
    warned_at: Option<Instant>,
}

impl Lane {
    /// Returns a lane that retries the notifications below `first_new` at once.
    pub(super) fn resumed(first_new: u64, now: Instant) -> Self {
        let mut lane = Self::default();
        (lane.new.from, lane.next_round_at) = (first_new, Some(now));
        lane
    }

    pub(super) fn is_idle(&self) -> bool {
        self.in_flight.is_empty() && !self.is_dropping
    }

    /// Forgets the failures of an earlier URL.
    pub(super) fn follow(&mut self, url: &str, now: Instant) {
        if self.url != url {
            url.clone_into(&mut self.url);
            self.new.recover();
            self.old.recover();
            (self.rounds, self.warned_at) = (0, None);
            self.next_round_at = self.next_round_at.map(|_| now);
        }
    }

    /// Returns the notification to send now. `read` returns the first waiting ones within a range.
    pub(super) fn begin(
        &mut self,
        now: Instant,
        is_crowded: bool,
        read: impl Fn(Range<u64>, usize) -> Result<Vec<u64>, Fault>,
    ) -> Result<Option<u64>, Fault> {
        if self.new.may_begin(now, is_crowded)
            && let Some(sequence) = read(self.new.from..u64::MAX, 1)?.pop()
        {
            return Ok(Some(self.take(sequence, Attempt::First)));
        }
        if self.round_end.is_none() && self.next_round_at.take_if(|at| *at <= now).is_some() {
            (self.old.from, self.round_end) = (0, Some(self.new.from));
            self.rounds = self.rounds.saturating_add(1);
        }
        let may_retry = self.old.may_begin(now, is_crowded);
        let Some(end) = self.round_end.filter(|_| may_retry) else {
            return Ok(None);
        };
        let rest = self.old.from..end;
        let skipped = self.in_flight.keys().filter(|it| rest.contains(it)).count();
        let mut waiting = read(rest, skipped + 1)?.into_iter();
        let found = waiting.find(|sequence| !self.in_flight.contains_key(sequence));
        self.round_end = found.map(|_| end);
        Ok(found.map(|sequence| self.take(sequence, Attempt::Retry)))
    }

    fn line(&mut self, attempt: Attempt) -> &mut Line {
        match attempt {
            Attempt::First => &mut self.new,
            Attempt::Retry => &mut self.old,
        }
    }

    fn take(&mut self, sequence: u64, attempt: Attempt) -> u64 {
        self.in_flight.insert(sequence, attempt);
        let line = self.line(attempt);
        (line.from, line.in_flight) = (sequence + 1, line.in_flight + 1);
        sequence
    }

    fn end(&mut self, sequence: u64) -> Attempt {
        let attempt = self.in_flight.remove(&sequence);
        let attempt = attempt.expect("only `begin` starts an attempt");
        self.line(attempt).in_flight -= 1;
        attempt
    }

    pub(super) fn succeed(&mut self, sequence: u64) {
        let attempt = self.end(sequence);
        self.line(attempt).recover();
        if attempt == Attempt::Retry {
            self.rounds = 0;
        }
    }

    pub(super) fn fail(&mut self, sequence: u64, now: Instant, pauses: Pauses) {
        let attempt = self.end(sequence);
        let line = self.line(attempt);
        line.failures = line.failures.saturating_add(1);
        if line.failures >= FAILURES_MAX {
            line.paused_until = Some(now + pauses.after(0));
        }
        let at = now + pauses.after(self.rounds);
        self.next_round_at.get_or_insert(at);
    }

    /// Returns when a pause ends. The end of an attempt needs no alarm.
    pub(super) fn alarm(&self, now: Instant) -> Option<Instant> {
        let pauses = [self.new.paused_until, self.old.paused_until];
        let pauses = pauses.into_iter().flatten().filter(|until| *until > now);
        let round = self.next_round_at.filter(|_| self.round_end.is_none());
        pauses.chain(round).min()
    }

    pub(super) fn may_warn(&mut self, now: Instant) -> bool {
        let may = self.warned_at.is_none_or(|at| at + WARNING_INTERVAL <= now);
        if may {
            self.warned_at = Some(now);
        }
        may
    }
}
