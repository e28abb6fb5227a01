//! The leader's loops. They stand above the shard, which calls them only through `Duties`.
//!
//! A new loop needs a module here, its state in `Leader`, a line in `LeaderDuties::loops`, and an arm
//! in `effect` for each effect that wakes it.

pub(crate) mod batch;
mod claim;
mod direct;
mod effect;
mod load;
pub(crate) mod matching;
pub(crate) mod nexus_tasks;
mod notifications;
mod outbox;
pub mod outgoing;
mod packs;
mod poll;
pub mod queries;
mod queues;
pub mod time_skipping;
mod timers;
pub mod updates;
pub(crate) mod version_pollers;
pub(crate) mod workers;

pub use load::{LeaderLoad, look_twice};
pub(crate) use matching::DirectTask;
pub(crate) use poll::Found;
pub use poll::Polled;

use crate::notification::Secrets;
use crate::packs::Packs;
use crate::shard::{
    self, Claimed, Core, Duties, Machine, Office, Shard, ShardLoops, ShardParts, Work,
};
use crate::telemetry::Page;
use arc_swap::ArcSwapOption;
use futures::future::BoxFuture;
use std::any::Any;
use std::sync::{Arc, OnceLock};
use steadfast_engine::Effect;
use steadfast_engine::id::{PollId, QueueKey, Reservation};

/// The state of the loops. It begins and ends with the office.
#[derive(Debug)]
pub(crate) struct Leader {
    pub(crate) matching: matching::Matching,
    pub(crate) queries: queries::Queries,
    alarm: timers::Alarm,
    outbox: outbox::Outbox,
    calls: outgoing::Calls,
    notifications: notifications::Notifications,
    pub(crate) nexus_tasks: nexus_tasks::NexusTasks,
    batch_jobs: batch::BatchJobs,
    packs: packs::PackWork,
    pub(crate) workers: workers::Workers,
    pub(crate) version_pollers: version_pollers::VersionPollers,
}

impl Leader {
    fn of(office: &Office) -> &Self {
        let leader = office.work.downcast_ref();
        leader.expect("`LeaderDuties` makes the work of each office")
    }
}

/// What the loops keep from one office to the next.
#[derive(Debug, Default)]
struct LeaderDuties {
    /// These calls outlive the office: every node applies what they wait for.
    updates: updates::Updates,
    outbound: OnceLock<Arc<dyn outgoing::Outbound>>,
    notification_secrets: ArcSwapOption<Secrets>,
    packs: Packs,
    /// Only a test server has this.
    time_skipping: OnceLock<time_skipping::TimeSkipping>,
}

impl LeaderDuties {
    fn of(core: &Core) -> &Self {
        let duties: &dyn Any = &*core.duties;
        duties
            .downcast_ref()
            .expect("`Shard::new` makes each shard")
    }
}

impl Duties for LeaderDuties {
    fn take_office(&self, core: &Core, id: u64) -> Work {
        Box::new(Leader {
            matching: matching::Matching::new(),
            queries: queries::Queries::new(id, core.sizes.query_bytes),
            alarm: timers::Alarm::default(),
            outbox: outbox::Outbox::default(),
            calls: outgoing::Calls::default(),
            notifications: notifications::Notifications::default(),
            nexus_tasks: nexus_tasks::NexusTasks::new(core.sizes.request_bytes()),
            batch_jobs: batch::BatchJobs::default(),
            packs: packs::PackWork::default(),
            workers: workers::Workers::new(core.sizes.worker_bytes),
            version_pollers: version_pollers::VersionPollers::new(),
        })
    }

    fn loops<'a>(&self, core: &'a Core, office: &'a Office) -> BoxFuture<'a, ()> {
        queues::prepare(core, Leader::of(office));
        let loops = shard::run_all([
            Box::pin(timers::run(core, office)),
            Box::pin(outbox::run(core, office)),
            Box::pin(outgoing::run(core, office)),
            Box::pin(notifications::run(core, office)),
            Box::pin(batch::run(core, office)),
            Box::pin(packs::run(core, office)),
            Box::pin(shard::propose_marks(core, office)),
            Box::pin(shard::watch_lost_tasks(core, office)),
            Box::pin(queues::watch(core, office)),
        ]);
        Box::pin(shard::after_hold(core, office, loops))
    }

    fn resume(&self, office: &Office) {
        for queue in Leader::of(office).matching.waiting().1 {
            claim::request(office, &queue);
        }
    }

    fn release(&self, core: &Core, office: Option<&Office>, effects: Vec<Effect>) {
        effect::release(core, &self.updates, office, effects);
    }

    fn reserve(&self, office: &Office, queue: &QueueKey) -> Vec<Reservation> {
        Leader::of(office).matching.reserve(queue)
    }

    fn claim(
        &self,
        core: &Core,
        office: &Office,
        queue: &QueueKey,
        push: &mut dyn FnMut(u64, &[u8]),
    ) {
        for found in claim::look(core, office, queue) {
            if let Some((sequence, bytes)) = claim::add(core, office, found) {
                push(sequence, &bytes);
            }
        }
    }

    fn settle(
        &self,
        office: &Office,
        claimed: Option<Claimed>,
        has_failed: bool,
        unused: Vec<PollId>,
    ) {
        let matching = &Leader::of(office).matching;
        if let Some((queue, _)) = claimed.as_ref().filter(|_| has_failed) {
            matching.read_again(queue);
        }
        let again = claimed.filter(|(queue, of)| matching.end_claim(queue.list(of.as_ref())));
        let queues = unused
            .into_iter()
            .filter_map(|poll| matching.give_back(poll));
        for queue in queues.chain(again.map(|(queue, _)| queue)) {
            claim::request(office, &queue);
        }
    }

    fn held_polls(&self, office: &Office) -> Vec<PollId> {
        Leader::of(office).matching.held()
    }

    fn render(&self, core: &Core, page: &mut Page) {
        let counts = core.with_office(|office| {
            let leader = Leader::of(office);
            let direct = (leader.queries.count(), leader.nexus_tasks.count());
            (leader.matching.counts(), direct, leader.calls.counts())
        });
        // A node that does not lead has none of these.
        let ((waiting, held), (queries, tasks), calls) = counts.unwrap_or_default();
        page.gauge("polls_waiting", waiting as u64);
        page.gauge("polls_held", held as u64);
        page.gauge("queries_waiting", queries as u64);
        page.gauge("nexus_tasks", tasks as u64);
        page.gauge("nexus_queues_without_worker", calls.unserved_queues as u64);
        page.gauge("outgoing_calls_in_flight", calls.in_flight as u64);
        page.gauge("outgoing_breakers_open", calls.open_breakers as u64);
        notifications::render(core, page);
        packs::render(core, page);
    }
}

impl Core {
    pub(crate) fn packs(&self) -> &Packs {
        &LeaderDuties::of(self).packs
    }
}

impl Shard {
    /// Creates a shard without Raft; [`ShardLoops::run`] adds it. Raft drives the returned machine.
    #[must_use]
    pub fn new(parts: ShardParts) -> (Shard, Machine, ShardLoops) {
        Self::with_duties(parts, Box::<LeaderDuties>::default())
    }

    /// Runs a step that only a leader may do. Returns `None` if this node does not lead.
    pub(crate) fn as_leader<R>(&self, step: impl FnOnce(&Leader) -> R) -> Option<R> {
        self.core.with_office(|office| step(Leader::of(office)))
    }

    /// The calls that wait for updates.
    #[must_use]
    pub fn updates(&self) -> &updates::Updates {
        &LeaderDuties::of(&self.core).updates
    }

    /// Sets what makes the calls to URLs outside the cluster. Without it, those calls fail.
    pub fn set_outbound(&self, outbound: Arc<dyn outgoing::Outbound>) {
        let is_first = LeaderDuties::of(&self.core).outbound.set(outbound).is_ok();
        assert!(is_first, "a node has one way out");
    }

    pub(crate) fn notification_secrets(&self) -> &ArcSwapOption<Secrets> {
        &LeaderDuties::of(&self.core).notification_secrets
    }

    pub(crate) fn time_skipping(&self) -> Option<&time_skipping::TimeSkipping> {
        LeaderDuties::of(&self.core).time_skipping.get()
    }
}
