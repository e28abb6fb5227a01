//! The one way from the shard to the code that stands above it.

use super::{Core, Office};
use crate::telemetry::Page;
use futures::future::BoxFuture;
use std::any::Any;
use std::fmt::Debug;
use steadfast_engine::Effect;
use steadfast_engine::deployment::VersionId;
use steadfast_engine::id::{PollId, QueueKey, Reservation};

/// What the duties keep in an office. The shard only drops it.
pub(crate) type Work = Box<dyn Any + Send + Sync>;

/// The queue and the version of the list in which a proposal claims a task.
pub(crate) type Claimed = (QueueKey, Option<VersionId>);

/// What a node does with its office, and with the effects of mutations. No method may wait: the
/// proposer and the apply thread call them.
pub(crate) trait Duties: Any + Debug + Send + Sync {
    /// Returns the work of a new office, which has this random id.
    fn take_office(&self, core: &Core, id: u64) -> Work;

    /// Prepares an office for its clients, and returns the loops that run until the office ends.
    fn loops<'a>(&self, core: &'a Core, office: &'a Office) -> BoxFuture<'a, ()>;

    /// Continues after a hand-over that failed. The office has proposed nothing meanwhile.
    fn resume(&self, office: &Office);

    /// Carries out the effects of an applied mutation, on every node.
    fn release(&self, core: &Core, office: Option<&Office>, effects: Vec<Effect>);

    /// Holds waiting polls for a mutation that may add tasks to this queue.
    fn reserve(&self, office: &Office, queue: &QueueKey) -> Vec<Reservation>;

    /// Answers [`Office::look_at`]: gives `push` each result of [`Core::add_claim`].
    fn claim(
        &self,
        core: &Core,
        office: &Office,
        queue: &QueueKey,
        push: &mut dyn FnMut(u64, &[u8]),
    );

    /// Takes back what an ended proposal held: its claim, and the polls that got no task.
    fn settle(
        &self,
        office: &Office,
        claimed: Option<Claimed>,
        has_failed: bool,
        unused: Vec<PollId>,
    );

    /// Returns the polls that proposals hold.
    fn held_polls(&self, office: &Office) -> Vec<PollId>;

    /// Writes the gauges of the loops, on every node.
    fn render(&self, core: &Core, page: &mut Page);
}
