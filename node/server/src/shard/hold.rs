//! The leader of a cluster that `steadfast restore --hold` has made. See [`steadfast_engine::hold`].

use super::{Core, Office, Shard, mark};
use std::sync::atomic::Ordering;
use std::time::Duration;
use steadfast_engine::hold;

/// Interval between two checks for the release.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl Core {
    /// Returns whether the cluster is held. A hold never begins in a running cluster, so an office
    /// that has seen the state without one does not look again.
    pub(crate) fn is_held(&self, office: &Office) -> bool {
        if office.is_free.load(Ordering::Acquire) {
            return false;
        }
        // A state that cannot be read must not start the work.
        let is_free = matches!(hold::find(&self.view()), Ok(None));
        office.is_free.fetch_or(is_free, Ordering::AcqRel);
        !is_free
    }
}

impl Shard {
    /// Returns whether this node leads a held cluster.
    pub(crate) fn leads_held_cluster(&self) -> bool {
        self.core.with_office(|office| self.core.is_held(office)) == Some(true)
    }
}

/// Runs the leader's loops when the cluster is not held, or not held any more. Marks go on meanwhile,
/// because they limit the log.
pub(crate) async fn after_hold(core: &Core, office: &Office, loops: impl Future<Output = ()>) {
    if core.is_held(office) {
        tracing::warn!("{}", hold::TEXT);
        tokio::select! {
            biased;
            () = wait_for_release(core, office) => {}
            () = mark::propose(core, office) => return,
        }
        tracing::info!("the hold is released, and the work goes on");
    }
    loops.await;
}

async fn wait_for_release(core: &Core, office: &Office) {
    while core.is_held(office) {
        core.beat(CHECK_INTERVAL).await;
    }
}
