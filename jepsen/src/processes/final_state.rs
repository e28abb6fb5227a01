//! Compares the final state of all nodes: every history byte for byte, the digests, and the files after
//! an orderly stop.

use super::cluster::Cluster;
use super::nemesis::Failure;
use super::{TestMachineError, io, tool, watch};
use crate::evidence::{FinalRun, Violation};
use crate::log_story::{LogReader, Logs};
use crate::workload::{self, Caller, NAMESPACE};
use prost::Message;
use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::history::v1::History;
use tokio::time::sleep;
use tonic::transport::Channel;

/// All nodes must have applied the same entries within this time.
const CONVERGE: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_millis(300);

#[derive(Debug, Default)]
pub(super) struct Final {
    pub(super) runs: Vec<FinalRun>,
    /// The number of marks with digests from more than one node.
    pub(super) marks_compared: usize,
    /// The number of runs whose histories came from the object store.
    pub(super) moved_runs: usize,
}

type Admin = AdminServiceClient<Channel>;

/// Reads the state of every node and compares it.
pub(super) async fn read(cluster: &Cluster, caller: &Caller) -> Result<Final, Failure> {
    converged(cluster).await?;
    let rows = workload::all_rows(caller).await?;
    let mut nodes = Vec::new();
    for at in cluster.occupied_hosts() {
        let host = &cluster.hosts[at];
        let client = watch::connect(&host.addresses.grpc).await;
        let node = host.node.unwrap_or_default();
        let client = client
            .ok_or_else(|| Violation::new("nodes_serve", format!("no connection to {node}")))?;
        nodes.push((node, client));
    }
    let mut found = Final::default();
    for ((workflow_id, run_id), status) in rows {
        let (run, has_moved) = one_run(&mut nodes, &workflow_id, &run_id, status).await?;
        found.moved_runs += usize::from(has_moved);
        found.runs.push(run);
    }
    found.marks_compared = digests(&mut nodes).await?;
    Ok(found)
}

async fn converged(cluster: &Cluster) -> Result<(), Violation> {
    let until = Instant::now() + CONVERGE;
    loop {
        sleep(LOOK).await;
        let applied: Vec<(u64, u64)> = {
            let seen = cluster.watch.seen();
            let newest = seen.newest.iter();
            let applied = newest.map(|(node, (_, answer))| {
                (*node, watch::own(answer).map_or(0, |own| own.applied))
            });
            applied.collect()
        };
        let occupied = cluster.occupied_hosts().into_iter();
        let occupied = occupied.filter_map(|at| cluster.hosts[at].node);
        let of = |node: u64| {
            applied
                .iter()
                .find(|(id, _)| *id == node)
                .map(|(_, at)| *at)
        };
        let ours: Vec<Option<u64>> = occupied.map(of).collect();
        if ours.iter().all(|at| at.is_some() && *at == ours[0]) {
            return Ok(());
        }
        if Instant::now() > until {
            return Err(Violation::new("replicas_converge", format!("{applied:?}")));
        }
    }
}

/// Reads a run's history from all nodes and checks that all copies are equal. Also returns whether a
/// node read it from the object store.
async fn one_run(
    nodes: &mut [(u64, Admin)],
    workflow_id: &str,
    run_id: &str,
    status: i32,
) -> Result<(FinalRun, bool), Failure> {
    let (mut histories, mut has_moved) = (Vec::new(), false);
    for (node, client) in nodes {
        let request = admin::LocalHistoryRequest {
            namespace: NAMESPACE.into(),
            workflow_id: workflow_id.into(),
            run_id: run_id.into(),
        };
        let answer = client.local_history(request).await.map_err(|status| {
            let what = format!(
                "node {node} lacks {workflow_id} {run_id}: {}",
                status.message()
            );
            Violation::new("each_node_has_every_run", what)
        })?;
        has_moved |= answer.get_ref().moved;
        histories.push((*node, answer.into_inner().history));
    }
    for (node, history) in &histories {
        if *history != histories[0].1 {
            let what = format!(
                "nodes {} and {node} have different histories of {workflow_id} {run_id}",
                histories[0].0
            );
            return Err(Violation::new("replicas_are_the_same", what).into());
        }
    }
    let bytes = histories.swap_remove(0).1;
    let history = History::decode(bytes)
        .map_err(|error| Violation::new("histories_are_readable", error.to_string()))?;
    let run = FinalRun {
        workflow_id: workflow_id.to_owned(),
        run_id: run_id.to_owned(),
        status,
        events: history.events,
    };
    Ok((run, has_moved))
}

/// Checks that all nodes have the same digest for the same mark. Returns the number of compared marks.
async fn digests(nodes: &mut [(u64, Admin)]) -> Result<usize, Failure> {
    let mut by_mark: BTreeMap<u64, Vec<(u64, Vec<u8>)>> = BTreeMap::new();
    for (node, client) in nodes {
        let answer = client
            .digest(admin::DigestRequest {})
            .await
            .map_err(|status| {
                Violation::new("nodes_serve", format!("node {node}: {}", status.message()))
            })?;
        for mark in answer.into_inner().digests {
            let digests = by_mark.entry(mark.index).or_default();
            digests.push((*node, mark.digest.to_vec()));
        }
    }
    for (mark, digests) in &by_mark {
        if digests.iter().any(|(_, digest)| *digest != digests[0].1) {
            let what = format!("digests of mark {mark}: {digests:?}");
            return Err(Violation::new("replicas_are_the_same", what).into());
        }
    }
    Ok(by_mark.values().filter(|digests| digests.len() > 1).count())
}

/// Stops all nodes in an orderly way and checks their files.
pub(super) async fn stop(cluster: &mut Cluster, binary: &Path) -> Result<(), Failure> {
    for at in cluster.occupied_hosts() {
        let node = cluster.hosts[at].node.unwrap_or_default();
        cluster.hosts[at].may_end = true;
        let status = cluster.hosts[at].stop().await?;
        if !status.is_some_and(|status| status.success()) {
            let what = format!("node {node}: {status:?}: {}", cluster.last_words(node));
            return Err(Violation::new("nodes_stop_in_order", what).into());
        }
    }
    let mut digests: BTreeMap<u64, (u64, String)> = BTreeMap::new();
    for at in cluster.occupied_hosts() {
        let node = cluster.hosts[at].node.unwrap_or_default();
        let dir = cluster.hosts[at].disk.data_dir();
        let (binary, dir) = (binary.to_string_lossy(), dir.to_string_lossy());
        let words = [&*binary, "inspect", "--output", "json", "--data-dir", &*dir];
        let output = tool(&words);
        let output = output.map_err(|why: TestMachineError| {
            Violation::new("files_are_whole", format!("node {node}: {why}"))
        })?;
        let output: serde_json::Value = serde_json::from_str(&output).unwrap_or_default();
        let applied = output["state"]["applied"].as_u64().unwrap_or_default();
        let digest = output["state"]["digest"]
            .as_str()
            .unwrap_or_default()
            .to_owned();
        if let Some((other, first)) = digests.get(&applied)
            && *first != digest
        {
            let what = format!("files of {other} and {node} at {applied}: {first}, {digest}");
            return Err(Violation::new("replicas_are_the_same", what).into());
        }
        digests.insert(applied, (node, digest));
    }
    Ok(())
}

/// Reads the committed entries from the logs of the stopped nodes.
pub(super) fn logs(cluster: &Cluster) -> Result<Logs, TestMachineError> {
    let mut logs = Logs::new();
    for at in cluster.occupied_hosts() {
        let dir = cluster.hosts[at].disk.data_dir().join("log");
        let failed = || io(dir.display().to_string());
        let mut segments: BTreeMap<u32, Vec<u8>> = BTreeMap::new();
        for entry in std::fs::read_dir(&dir).map_err(failed())? {
            let path = entry.map_err(failed())?.path();
            let name = path.file_stem().and_then(|name| name.to_str());
            if let Some(number) = name.and_then(|name| name.parse().ok()) {
                segments.insert(number, std::fs::read(&path).map_err(failed())?);
            }
        }
        let bytes = |segment: u32, at: u64, len: usize| {
            let bytes = segments.get(&segment)?;
            let from = usize::try_from(at).ok()?.min(bytes.len());
            Some(bytes[from..from.saturating_add(len).min(bytes.len())].to_vec())
        };
        if let Some(oldest) = segments.keys().next() {
            let node = cluster.hosts[at].node.unwrap_or_default();
            LogReader::new(*oldest).read(node, &bytes, &mut logs);
        }
    }
    Ok(logs)
}
