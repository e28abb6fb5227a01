//! Takes office and leaves it. A leader takes office once it has applied all earlier entries and
//! knows cluster time. It serves clients once the cluster is set up.

use super::{Class, Core, Office, Unavailable};
use super::{propose, soundness};
use std::collections::BTreeSet;
use std::time::Duration;
use steadfast_engine::read::namespace;
use steadfast_engine::tables::Meta;
use steadfast_engine::{Mutation, Timestamp};
use tokio::time::{Instant, sleep, timeout};

/// How long a new leader waits for the clocks of a majority. Nodes send theirs once a second.
const CLOCKS_WAIT: Duration = Duration::from_secs(3);
const CLOCKS_CHECK_INTERVAL: Duration = Duration::from_millis(20);
/// How long the first leader waits for the engine versions of all members, which arrive within a
/// second.
const VERSIONS_WAIT: Duration = Duration::from_secs(5);
/// How long pending proposals may take to finish before the leadership is handed over.
const SETTLE: Duration = Duration::from_secs(1);
const SETTLE_CHECK_INTERVAL: Duration = Duration::from_millis(2);
/// Number of the first run of a cluster.
const FIRST_RUN: u64 = 1;
/// The namespace that every cluster has.
const DEFAULT_NAMESPACE: &str = "default";

/// Why a leader does not serve any more.
enum LeaveReason {
    /// The node lost the leadership, or could not begin to serve.
    Lost,
    /// The node's state differs from the majority's.
    Minority,
    /// The node takes office again at once.
    ToReturn,
}

/// Takes office and leaves it as the leadership changes, until the node stops.
pub(super) async fn run(core: &Core) {
    let Some(raft) = core.raft() else { return };
    let mut leadership = raft.leadership();
    loop {
        let Ok(term) = leadership
            .wait_for(|now| now.ready)
            .await
            .map(|now| now.term)
        else {
            return;
        };
        let mut lost = raft.leadership();
        let left = tokio::select! {
            biased;
            _ = lost.wait_for(|now| !now.ready || now.term != term) => LeaveReason::Lost,
            () = soundness::wait_for_minority(core) => LeaveReason::Minority,
            left = serve(core) => left,
        };
        // The loops of the office have ended, because `serve` is dropped.
        core.leave_office();
        match left {
            LeaveReason::Lost => {}
            LeaveReason::ToReturn => continue,
            LeaveReason::Minority => {
                soundness::hand_over(core).await;
                if !core.in_minority() {
                    continue;
                }
            }
        }
        // The loss must be visible here before the loop waits for the next leadership.
        if leadership
            .wait_for(|now| !now.ready || now.term != term)
            .await
            .is_err()
        {
            return;
        }
    }
}

/// Waits until pending proposals are finished, then hands the leadership to another node.
pub(super) async fn hand_over(core: &Core, to: Option<u64>, within: Duration) -> bool {
    let Some(raft) = core.raft() else {
        return true;
    };
    core.with_office(|office| office.set_resigning(true));
    let settled = async {
        // New proposals are refused at once from here on, so the number of pending ones falls.
        while core.with_office(|office| office.pending.is_empty()) == Some(false) {
            sleep(SETTLE_CHECK_INTERVAL).await;
        }
    };
    if timeout(SETTLE, settled).await.is_err() {
        tracing::info!("some proposals have no outcome before the leadership goes on");
    }
    let successor = to.or_else(|| super::candidacy::successor(core));
    let mut serves = core.serves.subscribe();
    let served = *serves.borrow_and_update();
    let gone = raft.transfer_leader(successor, within).await;
    if gone && served {
        // A proposal that is admitted before this node leaves office ends with an unknown outcome.
        drop(timeout(within, serves.changed()).await);
    }
    core.with_office(|office| {
        office.set_resigning(false);
        core.duties.resume(office);
    });
    gone
}

/// Serves as leader until cancelled. Returns early if that is impossible, or if the office is to be
/// renewed.
async fn serve(core: &Core) -> LeaveReason {
    let meta = match namespace::meta(&core.view()) {
        Ok(meta) => meta,
        Err(fault) => {
            tracing::error!(%fault, "this node cannot lead");
            return LeaveReason::Lost;
        }
    };
    set_time(core, meta.applied_at).await;
    let (office, queue) = core.take_office();
    tokio::select! {
        biased;
        () = office.renewal.notified() => LeaveReason::ToReturn,
        () = lead(core, &office, &meta) => LeaveReason::Lost,
        () = propose::run(core, &office, queue) => LeaveReason::Lost,
    }
}

/// Does the leader's work until cancelled. Returns early if the cluster cannot be set up.
async fn lead(core: &Core, office: &Office, meta: &Meta) {
    if let Err(error) = bootstrap(core, office, meta).await {
        tracing::warn!(%error, "this node could not begin to lead");
        return;
    }
    let loops = core.duties.loops(core, office);
    core.open_office(office);
    loops.await;
}

/// Starts cluster time. Waits up to [`CLOCKS_WAIT`] for the clocks of a majority: without them
/// cluster time would lag after an outage.
async fn set_time(core: &Core, applied_at: Timestamp) {
    core.time.set_voters(&core.voters());
    let until = Instant::now() + CLOCKS_WAIT;
    while !core.time.has_reference() && Instant::now() < until {
        sleep(CLOCKS_CHECK_INTERVAL).await;
    }
    core.time.begin(applied_at);
}

/// The first leader of a cluster sets its id and its initial settings.
async fn bootstrap(core: &Core, office: &Office, meta: &Meta) -> Result<(), Unavailable> {
    if !meta.cluster_id.is_empty() {
        if let Err(fault) = core.seed.warn_if_ignored(&core.view(), DEFAULT_NAMESPACE) {
            tracing::error!(%fault, "the settings of the cluster cannot be read");
        }
        let is_old = meta.engine_version < core.engine_version;
        if is_old && meta.next_run == FIRST_RUN {
            raise_engine_version_at_start(core, office, false).await?;
        }
        return Ok(());
    }
    let mut namespaces: BTreeSet<String> = core.seed.namespaces.iter().cloned().collect();
    namespaces.insert(DEFAULT_NAMESPACE.to_owned());
    let mutation = Mutation::Bootstrap {
        cluster_id: core.entropy.uuid(),
        namespaces: namespaces.into_iter().collect(),
        config: core.seed.config.clone(),
        search_attributes: core.seed.search_attributes.clone(),
    };
    let reply = core
        .propose(office, Class::Drains, mutation)?
        .await
        .unwrap_or(Err(Unavailable::Unknown))?;
    if let Err(refusal) = reply {
        // An option of the first start was wrong. The cluster works without it.
        tracing::error!(%refusal, "the new cluster was not set up as asked");
    }
    raise_engine_version_at_start(core, office, true).await
}

/// Raises the engine version of a cluster without runs to the newest that all members know: such a
/// cluster never needs to return to an older program. A new cluster waits for its members' versions.
async fn raise_engine_version_at_start(
    core: &Core,
    office: &Office,
    is_new: bool,
) -> Result<(), Unavailable> {
    let wait = if is_new {
        VERSIONS_WAIT
    } else {
        Duration::ZERO
    };
    let until = Instant::now() + wait;
    let newest = loop {
        match core.newest_common_engine_version(0) {
            Ok(newest) => break newest,
            Err(error) if Instant::now() >= until => {
                let raise = "steadfast cluster raise-engine-version";
                tracing::info!(%error, raise, "the engine version stays the oldest for now");
                return Ok(());
            }
            Err(_) => sleep(CLOCKS_CHECK_INTERVAL).await,
        }
    };
    let raise = Mutation::RaiseEngineVersion(newest);
    let raised = core.propose(office, Class::Drains, raise)?;
    raised.await.unwrap_or(Err(Unavailable::Unknown)).map(drop)
}
