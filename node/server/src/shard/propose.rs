//! Turns mutations into log entries. One loop stamps them, adds reservations and builds batches, in
//! order.

use super::admission::Admitted;
use super::brake::Brake;
use super::item::{BatchWriter, ENTRY_BYTES, ENTRY_MUTATIONS, encode_mark, encode_mutation};
use super::pending::{Outcome, Waiting};
use super::{Claimed, Class, Core, Office, Unavailable};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::collections::BTreeSet;
use std::time::Duration;
use steadfast_engine::Mutation;
use steadfast_engine::id::{PollId, QueueKey, Reservation};
use steadfast_engine::mutation::ProposalId;
use steadfast_planted::{Bug, planted};
use steadfast_raft::ProposeError;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

/// Limit of entries in progress. One on the disk, one on the network and one in apply keep
/// everything busy; more of them would only make batches smaller.
const ENTRIES_IN_FLIGHT: usize = 4;
/// Number of queued items that justify another entry while others are in progress.
const GATHERED_ITEMS_MIN: usize = ENTRY_MUTATIONS / 2;
/// How long an item waits at most for more items, or for the previous entry.
const GATHERING_TIME_MAX: Duration = Duration::from_millis(5);
/// An entry with this many items shows that more calls are on their way.
const BUSY_ITEMS_MIN: usize = 4;
/// How often the runtime may read its connections before a busy node builds an entry.
const BUSY_TURNS: usize = 8;
/// No further turn begins after this time, which adds to [`GATHERING_TIME_MAX`].
const BUSY_TIME_MAX: Duration = Duration::from_millis(5);

/// Delay before a refusal is reported. Without it polls would claim the same tasks again at once,
/// and be refused again at once, for as long as this node leads without a majority.
const REFUSED_PAUSE: Duration = Duration::from_millis(10);

/// An item in the proposer's queue.
#[derive(Debug)]
pub(super) enum Queued {
    Mutation {
        /// The mutation's number among the pending proposals.
        sequence: u64,
        /// The encoded mutation.
        bytes: Vec<u8>,
        /// Queues to which the mutation may add tasks.
        wanted: Vec<QueueKey>,
    },
    /// Waiting polls may find tasks in this queue.
    Look(QueueKey),
}

impl Core {
    /// Admits a mutation and queues it.
    pub(crate) fn propose(
        &self,
        office: &Office,
        class: Class,
        mutation: Mutation,
    ) -> Result<oneshot::Receiver<Outcome>, Unavailable> {
        if self.is_split() {
            return Err(Unavailable::StatesDiffer);
        }
        if office.is_resigning() {
            return Err(Unavailable::NotLeader);
        }
        if self.is_held(office) && !mutation.passes_hold() {
            return Err(Unavailable::Held);
        }
        let (bytes, wanted) = self.prepare(&mutation)?;
        let Some(admitted) = office.admission.enter(class, bytes.len()) else {
            self.telemetry.overloaded.add(1);
            return Err(Unavailable::Overloaded);
        };
        let (answer, answered) = oneshot::channel();
        self.enqueue(office, bytes, wanted, Some(answer), Some(admitted));
        Ok(answered)
    }

    /// Proposes without waiting and without admission. The number of waiting polls limits these
    /// proposals.
    pub(crate) fn propose_detached(&self, office: &Office, mutation: Mutation) {
        if self.proposes_nothing(office) {
            return;
        }
        match self.prepare(&mutation) {
            Ok((bytes, wanted)) => self.enqueue(office, bytes, wanted, None, None),
            Err(error) => {
                tracing::error!(%error, kind = mutation.name(), "not proposed")
            }
        }
    }

    /// Encodes a claim for a held poll, and adds it to the pending proposals. Returns its sequence
    /// number and its bytes, or gives `claimed` back.
    pub(crate) fn add_claim(
        &self,
        office: &Office,
        mutation: &Mutation,
        poll: PollId,
        claimed: Claimed,
    ) -> Result<(u64, Vec<u8>), Claimed> {
        let encoded = encode_mutation(mutation);
        let encoded =
            encoded.inspect_err(|error| tracing::error!(%error, "a claim was not proposed"));
        let Ok(bytes) = encoded else {
            return Err(claimed);
        };
        self.telemetry.claims.add(1);
        self.telemetry.proposals.add(1);
        let sequence = self.next_sequence();
        let waiting = Waiting {
            answer: None,
            _admitted: None,
            polls: vec![poll],
            claim: Some(claimed),
        };
        office.pending.insert(sequence, waiting);
        Ok((sequence, bytes))
    }

    /// Returns whether this node must not propose. The next leader proposes the skipped mutations.
    pub(crate) fn proposes_nothing(&self, office: &Office) -> bool {
        self.is_split() || office.is_resigning() || self.is_held(office)
    }

    fn prepare(&self, mutation: &Mutation) -> Result<(Vec<u8>, Vec<QueueKey>), Unavailable> {
        let bytes = encode_mutation(mutation).map_err(|error| {
            tracing::warn!(%error, kind = mutation.name(), "a mutation is too large");
            Unavailable::Overloaded
        })?;
        let wanted = match mutation.queues(&self.view()) {
            Ok(wanted) => wanted,
            Err(fault) => {
                // Reservations are optional. If the state is broken, apply reports the same fault.
                tracing::warn!(%fault, "no reservations for a proposal");
                Vec::new()
            }
        };
        Ok((bytes, wanted))
    }

    fn enqueue(
        &self,
        office: &Office,
        bytes: Vec<u8>,
        wanted: Vec<QueueKey>,
        answer: Option<oneshot::Sender<Outcome>>,
        admitted: Option<Admitted>,
    ) {
        let sequence = self.next_sequence();
        office.pending.insert(
            sequence,
            Waiting {
                answer,
                _admitted: admitted,
                polls: Vec::new(),
                claim: None,
            },
        );
        // Check again: a hand-over that began after the first check waits only for the proposals it
        // sees here.
        if office.is_resigning() {
            let refused = Err(Unavailable::NotLeader);
            return self.settle(office, sequence, refused, &BTreeSet::new());
        }
        self.telemetry.proposals.add(1);
        let queued = Queued::Mutation {
            sequence,
            bytes,
            wanted,
        };
        if office.queue.send(queued).is_err() {
            // The proposer has ended, because this node loses the office or stops.
            let refused = match self.stopped.is_cancelled() {
                true => Unavailable::Stopping,
                false => Unavailable::NotLeader,
            };
            self.settle(office, sequence, Err(refused), &BTreeSet::new());
        }
    }

    /// Ends a proposal: sends the outcome to its caller, and frees unused reservations.
    pub(super) fn settle(
        &self,
        office: &Office,
        sequence: u64,
        outcome: Outcome,
        used: &BTreeSet<PollId>,
    ) {
        let Some(mut waiting) = office.pending.take(sequence) else {
            return;
        };
        if outcome == Err(Unavailable::Unknown) {
            self.telemetry.unknown.add(1);
        }
        let (claimed, has_failed) = (waiting.claim.take(), outcome.is_err());
        let mut unused = waiting.finish(outcome);
        unused.retain(|poll| !used.contains(poll));
        self.duties.settle(office, claimed, has_failed, unused);
    }
}

impl Office {
    /// Proposes a mark, even while writes are refused: its digests show whether writes may
    /// continue.
    pub(super) fn propose_mark(&self) {
        self.mark_wanted.notify_one();
    }
}

/// The proposer loop. An entry costs each replica much, and a mutation in an entry costs little. So
/// while an entry is in progress, the next one collects items for [`GATHERING_TIME_MAX`], or until
/// it has [`GATHERED_ITEMS_MIN`]. A busy node then also waits for [`let_calls_in`].
pub(super) async fn run(core: &Core, office: &Office, mut queue: mpsc::UnboundedReceiver<Queued>) {
    let mut entries = FuturesUnordered::new();
    let mut queued = Vec::with_capacity(ENTRY_MUTATIONS);
    let mut gathers_until = Instant::now();
    let mut brake = Brake::new(core.sizes.mark_bytes);
    let (mut wants_mark, mut is_busy) = (false, false);
    loop {
        let free = ENTRY_MUTATIONS - queued.len();
        tokio::select! {
            biased;
            Some((sequences, result)) = entries.next(), if !entries.is_empty() => {
                settle_entry(core, office, sequences, result);
            }
            () = office.mark_wanted.notified() => wants_mark = true,
            count = queue.recv_many(&mut queued, free), if free > 0 => {
                if count == 0 {
                    return;
                }
                if queued.len() == count {
                    gathers_until = Instant::now() + GATHERING_TIME_MAX;
                }
            }
            () = sleep_until(gathers_until), if is_gathering(&entries, &queued) => {}
        }
        // A mark goes before the queue, because only a mark releases the brake.
        if wants_mark && entries.len() < ENTRIES_IN_FLIGHT {
            wants_mark = false;
            match encode_mark() {
                Ok(content) => entries.extend(propose_entry(core, office, (Vec::new(), content))),
                Err(error) => tracing::error!(%error, "a mark was not proposed"),
            }
        }
        let is_due = entries.is_empty()
            || queued.len() >= GATHERED_ITEMS_MIN
            || is_gathering(&entries, &queued) && gathers_until <= Instant::now();
        if queued.is_empty() || !is_due || entries.len() >= ENTRIES_IN_FLIGHT {
            continue;
        }
        if brake.holds(core.store.active_bytes()) {
            core.telemetry.write_pauses.add(1);
            gathers_until = Instant::now() + GATHERING_TIME_MAX;
            continue;
        }
        if is_busy {
            let_calls_in(&mut queue, &mut queued).await;
        }
        is_busy = queued.len() >= BUSY_ITEMS_MIN;
        for entry in build_entries(core, office, queued.drain(..)) {
            entries.extend(propose_entry(core, office, entry));
        }
    }
}

/// Lets the runtime work on the calls that have already arrived, so that they share the next entry.
/// Never sleeps: without such calls, this takes microseconds.
async fn let_calls_in(queue: &mut mpsc::UnboundedReceiver<Queued>, queued: &mut Vec<Queued>) {
    let until = Instant::now() + BUSY_TIME_MAX;
    for _ in 0..BUSY_TURNS {
        let free = ENTRY_MUTATIONS - queued.len();
        if free == 0 || until <= Instant::now() {
            return;
        }
        tokio::task::yield_now().await;
        queued.extend(std::iter::from_fn(|| queue.try_recv().ok()).take(free));
    }
}

/// Gives an entry to Raft. The future returns the entry's sequences with the result.
fn propose_entry(
    core: &Core,
    office: &Office,
    (sequences, content): (Vec<u64>, Vec<u8>),
) -> Option<impl Future<Output = (Vec<u64>, Result<u64, ProposeError>)> + use<>> {
    let raft = core.raft()?;
    core.telemetry.entries.add(1);
    if planted(Bug::EffectsBeforeCommit) {
        core.release_before_commit(office, &content);
    }
    let proposed = raft.propose(&content);
    Some(async move {
        let result = proposed.await;
        if was_refused(&result) {
            sleep(REFUSED_PAUSE).await;
        }
        (sequences, result)
    })
}

/// Returns whether queued items are held back only by the time limit.
fn is_gathering<F>(entries: &FuturesUnordered<F>, queued: &[Queued]) -> bool {
    !queued.is_empty() && entries.len() < ENTRIES_IN_FLIGHT
}

/// Returns whether nothing was appended and the next attempt would probably fail as well.
fn was_refused(result: &Result<u64, ProposeError>) -> bool {
    match result {
        Err(ProposeError::NotLeader { .. } | ProposeError::Full | ProposeError::Stopped) => true,
        Ok(_) | Err(ProposeError::TooLarge(_) | ProposeError::Unknown) => false,
    }
}

/// Splits queued items into entries.
fn build_entries(
    core: &Core,
    office: &Office,
    queued: impl Iterator<Item = Queued>,
) -> Vec<(Vec<u64>, Vec<u8>)> {
    let mut entries = Vec::new();
    let mut batch = Batch::default();
    let mut looks = BTreeSet::new();
    for item in queued {
        match item {
            Queued::Look(queue) => {
                looks.insert(queue);
            }
            Queued::Mutation {
                sequence,
                bytes,
                wanted,
            } => {
                batch.make_room(core, office, bytes.len(), &mut entries);
                batch.push(core, office, sequence, &bytes, &wanted);
            }
        }
    }
    for queue in looks {
        core.duties
            .claim(core, office, &queue, &mut |sequence, bytes| {
                batch.make_room(core, office, bytes.len(), &mut entries);
                batch.push(core, office, sequence, bytes, &[]);
            });
    }
    batch.finish(core, office, &mut entries);
    entries
}

#[derive(Debug, Default)]
struct Batch {
    sequences: Vec<u64>,
    bytes: usize,
    writer: BatchWriter,
}

impl Batch {
    /// Ends this entry if a mutation of this many bytes does not fit any more.
    fn make_room(
        &mut self,
        core: &Core,
        office: &Office,
        bytes: usize,
        entries: &mut Vec<(Vec<u64>, Vec<u8>)>,
    ) {
        if self.bytes + bytes > ENTRY_BYTES || self.sequences.len() >= ENTRY_MUTATIONS {
            self.finish(core, office, entries);
        }
    }

    fn push(
        &mut self,
        core: &Core,
        office: &Office,
        sequence: u64,
        bytes: &[u8],
        wanted: &[QueueKey],
    ) {
        let reservations: Vec<Reservation> = wanted
            .iter()
            .flat_map(|queue| core.duties.reserve(office, queue))
            .collect();
        if !reservations.is_empty() {
            core.telemetry.reservations.add(reservations.len() as u64);
            office.pending.reserve(
                sequence,
                reservations.iter().map(|held| held.poll).collect(),
            );
        }
        let proposal = ProposalId {
            boot: core.boot,
            sequence,
        };
        let (now, entropy) = (core.time.now(), core.entropy.draw());
        match self
            .writer
            .push(proposal, now, entropy, &reservations, bytes)
        {
            Ok(()) => {
                self.sequences.push(sequence);
                self.bytes += bytes.len();
            }
            Err(error) => {
                tracing::error!(%error, "a mutation was not proposed");
                let refused = Err(Unavailable::Overloaded);
                core.settle(office, sequence, refused, &BTreeSet::new());
            }
        }
    }

    fn finish(&mut self, core: &Core, office: &Office, entries: &mut Vec<(Vec<u64>, Vec<u8>)>) {
        let batch = std::mem::take(self);
        if batch.sequences.is_empty() {
            return;
        }
        match batch.writer.done() {
            Ok(content) => entries.push((batch.sequences, content)),
            Err(error) => {
                tracing::error!(%error, "an entry was not proposed");
                for sequence in batch.sequences {
                    let refused = Err(Unavailable::Overloaded);
                    core.settle(office, sequence, refused, &BTreeSet::new());
                }
            }
        }
    }
}

/// Ends the proposals of an entry. Apply has already ended those that were applied.
fn settle_entry(
    core: &Core,
    office: &Office,
    sequences: Vec<u64>,
    result: Result<u64, ProposeError>,
) {
    let outcome = match result {
        Err(ProposeError::NotLeader { .. }) => Unavailable::NotLeader,
        Err(ProposeError::Full | ProposeError::TooLarge(_)) => Unavailable::Overloaded,
        Err(ProposeError::Stopped) => Unavailable::Stopping,
        Ok(_) | Err(ProposeError::Unknown) => Unavailable::Unknown,
    };
    for sequence in sequences {
        core.settle(office, sequence, Err(outcome.clone()), &BTreeSet::new());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::pin::pin;

    fn item(sequence: u64) -> Queued {
        Queued::Mutation {
            sequence,
            bytes: Vec::new(),
            wanted: Vec::new(),
        }
    }

    /// Runs `let_calls_in` while each turn brings `arriving` items and takes `turn_time`. Returns how
    /// many items it took. Checks that the others stay in the queue, in order.
    async fn taken(arriving: usize, turn_time: Duration) -> usize {
        let (sender, mut queue) = mpsc::unbounded_channel();
        let (mut queued, mut sent) = (Vec::new(), 0);
        {
            let mut letting = pin!(let_calls_in(&mut queue, &mut queued));
            while futures::poll!(&mut letting).is_pending() {
                for _ in 0..arriving {
                    sender.send(item(sent)).unwrap();
                    sent += 1;
                }
                tokio::time::advance(turn_time).await;
            }
        }
        let count = queued.len();
        queued.extend(std::iter::from_fn(|| queue.try_recv().ok()));
        let sequences = queued.iter().map(|item| match item {
            Queued::Mutation { sequence, .. } => *sequence,
            Queued::Look(_) => unreachable!("the test sends mutations only"),
        });
        assert!(sequences.eq(0..sent));
        count
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_never_end_do_not_hold_an_entry_back() {
        assert_eq!(taken(1, Duration::ZERO).await, BUSY_TURNS);
        assert_eq!(taken(1, BUSY_TIME_MAX / 2).await, 2);
        assert_eq!(taken(1, BUSY_TIME_MAX).await, 1);
    }

    #[tokio::test(start_paused = true)]
    async fn calls_beyond_a_full_entry_stay_queued() {
        for arriving in [ENTRY_MUTATIONS, ENTRY_MUTATIONS + 1] {
            assert_eq!(taken(arriving, Duration::ZERO).await, ENTRY_MUTATIONS);
        }
    }
}
