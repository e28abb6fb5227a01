//! Offers queries and Nexus tasks to the polls of the version that must get them. `view` returns the
//! newest state at each call.

use super::{DirectTask, Leader};
use crate::shard::{Unavailable, View};
use steadfast_engine::deployment::{QueueRouting, queue_routing};
use steadfast_engine::id::QueueKey;

impl Leader {
    /// Gives a direct task to the next poll of its version, or keeps it until such a poll comes.
    pub(super) fn offer_direct(
        &self,
        view: &dyn Fn() -> View,
        queue: &QueueKey,
        task: DirectTask,
    ) -> Result<(), Unavailable> {
        let routing = read_routing(&view(), queue).ok_or(Unavailable::Stopping)?;
        self.matching.offer_direct(queue, task, routing)?;
        // The offer may have overwritten a newer routing.
        self.route_direct(view, queue);
        Ok(())
    }

    /// Lets the waiting direct tasks of a queue follow its routing. Reads again after each change,
    /// because another thread may have set a newer routing in between.
    pub(super) fn route_direct(&self, view: &dyn Fn() -> View, queue: &QueueKey) {
        while let Some(routing) = read_routing(&view(), queue)
            && self.matching.set_routing(queue, routing)
        {}
    }
}

fn read_routing(view: &View, queue: &QueueKey) -> Option<QueueRouting> {
    queue_routing(view, queue)
        .inspect_err(|fault| tracing::error!(%fault, "the routing of a queue cannot be read"))
        .ok()
}
