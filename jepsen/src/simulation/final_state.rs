//! Reads the final state of a simulation: all replicas and all runs.

use super::nemesis::Nemesis;
use super::situation;
use crate::evidence::{Evidence, FinalRun, Replica, Violation};
use crate::workload::{self, Caller, NAMESPACE, Row, archived};
use futures::future::join_all;
use std::time::Duration;
use steadfast_engine::check::check_state;
use steadfast_server::shard::View;
use tokio::time::{Instant, timeout};

/// All replicas must have applied the same entries within this time.
const CONVERGE: Duration = Duration::from_secs(60);
/// A healthy object store must return a history within this time.
const FETCHED: Duration = Duration::from_secs(120);
/// Limits the tries to list the runs of a cluster that keeps changing.
const LISTS: usize = 20;

/// Waits until the replicas are the same, and reads everything. All workflows must have finished.
pub(super) async fn read(
    nemesis: &mut Nemesis,
    caller: &Caller,
    evidence: &mut Evidence,
) -> Result<(), Violation> {
    for (replica, view) in converged(nemesis).await? {
        // Equal states need only one check.
        let mut before = evidence.replicas.iter();
        if !before.any(|before| before.records == replica.records) {
            unsound(replica.node, &view, evidence)?;
        }
        evidence.replicas.push(replica);
    }
    for (id, shard) in nemesis.cluster().nodes().shards_by_id() {
        // A removed node may still run. Its state must be sound, too, unless its disk is damaged.
        if evidence.replicas.iter().all(|replica| replica.node != id) && !nemesis.is_damaged(id) {
            unsound(id, &shard.view(), evidence)?;
        }
    }
    evidence.situations = nemesis.met.clone();
    situation::count_situations(&evidence.journal, &mut evidence.situations);
    let mut shards = nemesis.cluster().nodes().shards_by_id().into_iter();
    let Some((_, shard)) = shards.find(|(id, _)| !nemesis.is_damaged(*id)) else {
        return Err(Violation::new("nodes_run", "no node runs"));
    };
    let view = shard.view();
    runs(&view, caller, workload::all_rows(caller).await?, evidence).await?;
    evidence.logs = std::mem::take(&mut nemesis.logs);
    Ok(())
}

/// Reads the state of the most advanced node when some workflows did not finish, so that the checkers
/// can say more about the error. Reads only while the state does not change. Returns `false` if the
/// state kept changing or no node lists the runs. The journal was copied before, so the state includes
/// all calls that it calls acknowledged.
pub(super) async fn read_unended(
    nemesis: &Nemesis,
    caller: &Caller,
    evidence: &mut Evidence,
) -> Result<bool, Violation> {
    let furthest = || {
        let nodes = nemesis.cluster().nodes().shards_by_id().into_iter();
        let intact = nodes.filter(|(id, _)| !nemesis.is_damaged(*id));
        let views = intact.map(|(id, shard)| (id, shard.view()));
        views.max_by_key(|(_, view)| view.applied())
    };
    for _ in 0..LISTS {
        let before = furthest().map(|(_, view)| view.applied());
        let Ok(rows) = workload::all_rows(caller).await else {
            return Ok(false);
        };
        if let Some((id, view)) = furthest()
            && before == Some(view.applied())
        {
            unsound(id, &view, evidence)?;
            runs(&view, caller, rows, evidence).await?;
            return Ok(true);
        }
    }
    Ok(false)
}

fn unsound(id: u64, view: &View, evidence: &mut Evidence) -> Result<(), Violation> {
    let found = check_state(view);
    let found = found.map_err(|fault| Violation::new("state_is_sound", fault.to_string()))?;
    let found = found.into_iter().map(|what| (id, what));
    evidence.unsound.extend(found);
    Ok(())
}

async fn runs(
    view: &View,
    caller: &Caller,
    rows: Vec<Row>,
    evidence: &mut Evidence,
) -> Result<(), Violation> {
    let mut moved = Vec::new();
    for row in rows {
        match FinalRun::read(view, &row.0.0, &row.0.1, row.1)? {
            Some(run) => evidence.runs.push(run),
            None => moved.push(moved_run(caller, row)),
        }
    }
    if let Some(archive) = &mut evidence.archive {
        archive.moved_runs = moved.len();
    }
    for run in join_all(moved).await {
        evidence.runs.push(run?);
    }
    Ok(())
}

/// Reads a moved run as a client does. It is closed, so it is the same as at the time of the view.
async fn moved_run(caller: &Caller, row: Row) -> Result<FinalRun, Violation> {
    let ((workflow_id, run_id), status) = row;
    let read = archived::history(caller, NAMESPACE, &workflow_id, &run_id);
    match timeout(FETCHED, read).await {
        Ok(Ok(events)) => Ok(FinalRun {
            workflow_id,
            run_id,
            status,
            events,
        }),
        failed => {
            let what = format!("{workflow_id} {run_id}: {failed:?}");
            Err(Violation::new("listed_runs_are_readable", what))
        }
    }
}

/// Reads all records of each view. Returns `None` if a read finds the damage of a disk:
/// that node must stop and heal.
fn read_replicas(
    nemesis: &Nemesis,
    views: &[(u64, View)],
) -> Result<Option<Vec<(Replica, View)>>, Violation> {
    let mut replicas = Vec::new();
    for (id, view) in views {
        match Replica::read(*id, view) {
            Err(_) if nemesis.is_damaged(*id) => return Ok(None),
            replica => replicas.push((replica?, view.clone())),
        }
    }
    // Of equal states only the first is read again, so it should be on an intact disk.
    replicas.sort_by_key(|(replica, _)| nemesis.is_damaged(replica.node));
    Ok(Some(replicas))
}

/// Waits until all replicas have applied the same entries, and returns their states.
async fn converged(nemesis: &mut Nemesis) -> Result<Vec<(Replica, View)>, Violation> {
    let until = Instant::now() + CONVERGE;
    loop {
        nemesis
            .watch(Instant::now() + Duration::from_secs(1))
            .await?;
        let directory = nemesis.cluster().nodes();
        let members = nemesis.cluster().members();
        let views = members
            .iter()
            .filter_map(|id| Some((*id, directory.get(*id)?.shard.view())));
        let views: Vec<_> = views.collect();
        let all = views.len() == members.len();
        if all
            && !nemesis.is_changing()
            && views
                .windows(2)
                .all(|two| two[0].1.applied() == two[1].1.applied())
            && let Some(replicas) = read_replicas(nemesis, &views)?
        {
            return Ok(replicas);
        }
        if Instant::now() >= until {
            let applied: Vec<_> = views
                .iter()
                .map(|(id, view)| (id, view.applied()))
                .collect();
            return Err(Violation::new("replicas_converge", format!("{applied:?}")));
        }
    }
}
