//! The slots of a worker. Each task needs one, and so does each poll, because it may return a task.

use super::WorkerOptions;
use super::meter::Kind;
use super::tuner::{ResourceBasedSlotOptions, ResourceBasedTuner, Resources};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

/// The pause before a poll that was held back looks for memory and CPU again.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);

/// The slots for tasks of one kind: a fixed number, or as many as the machine has memory and CPU for.
#[derive(Debug)]
pub(crate) struct Slots {
    maximum: usize,
    free: Arc<Semaphore>,
    limit: Option<Arc<ResourceLimit>>,
}

/// A slot for one task, which is free again when this is dropped.
#[derive(Debug)]
pub(crate) struct Slot {
    _issued: Option<Issued>,
    _room: OwnedSemaphorePermit,
    _share: Option<OwnedSemaphorePermit>,
}

/// Returns the slots for workflow tasks, activities and local activities.
pub(super) fn of_worker(
    options: &WorkerOptions,
    tuner: Option<(&ResourceBasedTuner, &Arc<Resources>)>,
) -> [Slots; 3] {
    let limit = |choose: fn(&ResourceBasedTuner) -> ResourceBasedSlotOptions| {
        tuner.map(|(tuner, resources)| ResourceLimit::new(choose(tuner), Arc::clone(resources)))
    };
    [
        Slots::new(
            options.max_concurrent_workflow_tasks,
            limit(|tuner| tuner.workflow_slots),
        ),
        Slots::new(
            options.max_concurrent_activities,
            limit(|tuner| tuner.activity_slots),
        ),
        Slots::new(
            options.max_concurrent_local_activities,
            limit(|tuner| tuner.local_activity_slots),
        ),
    ]
}

impl Slots {
    /// Makes a fixed number of slots.
    pub(super) fn fixed(maximum: usize) -> Self {
        Self::new(maximum, None)
    }

    fn new(maximum: usize, limit: Option<ResourceLimit>) -> Self {
        Self {
            maximum,
            free: Arc::new(Semaphore::new(maximum)),
            limit: limit.map(Arc::new),
        }
    }

    /// Waits for a slot in the share of one queue, if there is a share, and then for one of all slots.
    pub(crate) async fn wait(&self, kind: Kind, share: Option<Arc<Semaphore>>) -> Option<Slot> {
        let share = match share {
            Some(share) => Some(share.acquire_owned().await.ok()?),
            None => None,
        };
        let room = Arc::clone(&self.free).acquire_owned().await.ok()?;
        let issued = match &self.limit {
            Some(limit) => Some(limit.issue(kind).await),
            None => None,
        };
        Some(Slot {
            _issued: issued,
            _room: room,
            _share: share,
        })
    }

    /// Returns a slot if one is free now.
    pub(crate) fn try_take(&self, kind: Kind) -> Option<Slot> {
        let room = Arc::clone(&self.free).try_acquire_owned().ok()?;
        let issued = match &self.limit {
            Some(limit) => Some(limit.try_issue(kind)?),
            None => None,
        };
        Some(Slot {
            _issued: issued,
            _room: room,
            _share: None,
        })
    }

    /// Returns the largest number of slots.
    pub(crate) fn maximum(&self) -> usize {
        self.maximum
    }

    /// Returns the number of slots that are in use, by tasks and polls.
    pub(crate) fn used(&self) -> usize {
        match &self.limit {
            Some(limit) => limit.issued.lock().count(),
            None => self.maximum.saturating_sub(self.free.available_permits()),
        }
    }

    /// Returns the number of slots that are not in use.
    pub(crate) fn available(&self) -> usize {
        self.maximum.saturating_sub(self.used())
    }

    /// Returns the counter of polls that wait for memory and CPU.
    pub(crate) fn held_back(&self) -> Arc<AtomicUsize> {
        let limit = self.limit.as_ref();
        limit.map_or_else(Arc::default, |limit| Arc::clone(&limit.held_back))
    }

    /// Returns how Temporal calls this way to limit slots.
    pub(crate) fn supplier_kind(&self) -> &'static str {
        match &self.limit {
            Some(_) => "ResourceBased",
            None => "Fixed",
        }
    }
}

/// Issues slots while the machine has memory and CPU.
#[derive(Debug)]
struct ResourceLimit {
    options: ResourceBasedSlotOptions,
    resources: Arc<Resources>,
    issued: Mutex<IssuedSlots>,
    held_back: Arc<AtomicUsize>,
}

#[derive(Debug, Default)]
struct IssuedSlots {
    sticky: usize,
    other: usize,
    /// When the last slot was issued.
    last: Option<Instant>,
}

impl IssuedSlots {
    fn count(&self) -> usize {
        self.sticky + self.other
    }

    fn of(&mut self, kind: Kind) -> &mut usize {
        match kind {
            Kind::Sticky => &mut self.sticky,
            Kind::Workflow | Kind::Activity | Kind::LocalActivity | Kind::Nexus => &mut self.other,
        }
    }
}

impl ResourceLimit {
    fn new(options: ResourceBasedSlotOptions, resources: Arc<Resources>) -> Self {
        Self {
            options,
            resources,
            issued: Mutex::default(),
            held_back: Arc::default(),
        }
    }

    async fn issue(self: &Arc<Self>, kind: Kind) -> Issued {
        if let Some(issued) = self.try_issue(kind) {
            return issued;
        }
        let _held_back = HeldBack::new(&self.held_back);
        loop {
            tokio::time::sleep(LOOK_INTERVAL).await;
            if let Some(issued) = self.try_issue(kind) {
                return issued;
            }
        }
    }

    fn try_issue(self: &Arc<Self>, kind: Kind) -> Option<Issued> {
        let mut issued = self.issued.lock();
        // The normal and the sticky queue share the slots. Each always gets one, so that neither waits for the
        // long polls of the other.
        let guaranteed = issued.count() < self.options.minimum_slots || *issued.of(kind) == 0;
        let throttle = self.options.ramp_throttle;
        let throttled = issued.last.is_some_and(|last| last.elapsed() < throttle);
        if !guaranteed && (throttled || !self.resources.are_free()) {
            return None;
        }
        *issued.of(kind) += 1;
        issued.last = Some(Instant::now());
        Some(Issued {
            limit: Arc::clone(self),
            kind,
        })
    }
}

/// Counts a slot as issued until it is dropped.
#[derive(Debug)]
struct Issued {
    limit: Arc<ResourceLimit>,
    kind: Kind,
}

impl Drop for Issued {
    fn drop(&mut self) {
        *self.limit.issued.lock().of(self.kind) -= 1;
    }
}

/// Counts a poll as held back until it is dropped.
struct HeldBack<'a>(&'a AtomicUsize);

impl<'a> HeldBack<'a> {
    fn new(count: &'a AtomicUsize) -> Self {
        count.fetch_add(1, Ordering::SeqCst);
        Self(count)
    }
}

impl Drop for HeldBack<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::timeout;

    const THROTTLE: Duration = Duration::from_millis(50);

    /// Returns 2 to 4 slots, and the machine that limits them.
    fn slots() -> (Slots, Arc<Resources>) {
        let tuner = ResourceBasedTuner::new(0.8, 0.9);
        let resources = Arc::new(Resources::new(&tuner));
        resources.set_usage(0.1, 0.1);
        let options = ResourceBasedSlotOptions {
            minimum_slots: 2,
            maximum_slots: 4,
            ramp_throttle: THROTTLE,
        };
        let limit = ResourceLimit::new(options, Arc::clone(&resources));
        (Slots::new(4, Some(limit)), resources)
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_machine_gets_the_minimum_and_a_free_one_the_maximum() {
        let (slots, resources) = slots();
        for (memory, cpu) in [(0.9, 0.1), (0.1, 1.0)] {
            resources.set_usage(memory, cpu);
            let taken = [(); 2].map(|()| slots.try_take(Kind::Activity).unwrap());
            tokio::time::advance(THROTTLE).await;
            assert!(slots.try_take(Kind::Activity).is_none());
            assert_eq!((slots.used(), slots.available()), (2, 2));
            drop(taken);
            assert_eq!(slots.used(), 0);
        }
        resources.set_usage(0.8, 0.9);
        let mut taken = Vec::new();
        while let Ok(slot) = timeout(THROTTLE * 10, slots.wait(Kind::Activity, None)).await {
            taken.extend(slot);
        }
        assert_eq!(taken.len(), 4);
    }

    #[tokio::test(start_paused = true)]
    async fn slots_above_the_minimum_come_one_after_the_other() {
        let (slots, _resources) = slots();
        let begin = Instant::now();
        let mut taken = Vec::from([(); 2].map(|()| slots.try_take(Kind::Activity).unwrap()));
        for number in 1..=2 {
            assert!(slots.try_take(Kind::Activity).is_none());
            let held_back = slots.held_back();
            let slot = slots.wait(Kind::Activity, None);
            tokio::pin!(slot);
            assert!(timeout(THROTTLE / 2, &mut slot).await.is_err());
            assert_eq!(held_back.load(Ordering::SeqCst), 1);
            taken.extend(slot.await);
            assert_eq!(held_back.load(Ordering::SeqCst), 0);
            assert!(begin.elapsed() >= THROTTLE * number);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn neither_workflow_queue_takes_all_slots() {
        let (slots, resources) = slots();
        resources.set_usage(1.0, 1.0);
        let _sticky = [(); 2].map(|()| slots.try_take(Kind::Sticky).unwrap());
        assert!(slots.try_take(Kind::Sticky).is_none());
        let normal = slots.try_take(Kind::Workflow);
        assert!(normal.is_some());
        assert!(slots.try_take(Kind::Workflow).is_none());
    }
}
