//! Sends generated requests of every served RPC to real nodes, writes a mark and restarts the nodes.
//! CONTRIBUTING.md lists the variables that choose other seeds.
//!
//! A *case* creates live objects (`scene`), builds a request for them from the descriptors
//! (`request`), and uses the objects afterwards (`aftermath`). The request has usual values (`usual`)
//! in all fields but one or two (`site`), which get edge values (`edge`).

mod aftermath;
mod case;
mod edge;
mod heavy;
mod long_lists;
mod nodes;
mod request;
mod rpc;
mod scene;
mod site;
mod usual;

use crate::as_bytes;
use case::{Case, Tally};
use futures::StreamExt;
use nodes::Nodes;
use rpc::{RPCS, Rpc};
use std::collections::BTreeMap;

/// Most cases wait for a disk or a task, so several run at once.
const CASES_AT_ONCE: usize = 6;
/// A run ends after this many faults. Later ones mostly follow from the first.
const FAULTS_MAX: usize = 12;
/// These RPCs refuse every request.
const ALWAYS_REFUSED: [&str; 2] = ["AddOrUpdateRemoteCluster", "RemoveRemoteCluster"];
/// Engine version 2 answers these as Temporal does where they are switched off.
const SWITCHED_OFF: [&str; 3] = [
    "PauseWorkflowExecution",
    "UnpauseWorkflowExecution",
    "ListArchivedWorkflowExecutions",
];

#[tokio::test]
async fn no_request_harms_the_newest_engine_version() {
    run(setting("REQUESTS_SEED", 1), None).await;
}

#[tokio::test]
async fn no_request_harms_engine_version_2() {
    run(setting("REQUESTS_SEED", 2), Some(2)).await;
}

fn setting<T: std::str::FromStr<Err: std::fmt::Debug>>(name: &str, default: T) -> T {
    std::env::var(name).map_or(default, |text| text.parse().expect(name))
}

fn chosen_rpcs() -> Vec<&'static Rpc> {
    let names = setting("REQUESTS_RPCS", String::new());
    let is_chosen = |rpc: &&Rpc| names.split(',').any(|name| rpc.name().starts_with(name));
    let rpcs: Vec<_> = RPCS.values().filter(is_chosen).collect();
    assert!(!rpcs.is_empty(), "no RPC begins with {names}");
    rpcs
}

/// Returns the cases of a run. The RPCs take turns, so that lists see the objects of other cases.
fn cases(seed: u64) -> Vec<Case> {
    let rounds: u64 = setting("REQUESTS_ROUNDS", 1);
    // Each id gets one of two lengths: too long to be stored, and too long to be looked up.
    let long_id = site::Edge::LongId(if seed.is_multiple_of(2) {
        9_000
    } else {
        65_536
    });
    let cases_of = |rpc: &'static Rpc| {
        let chosen = (0..rounds * rpc.cases_per_round()).map(|_| None);
        let ids = rpc.sites.ids().filter(move |_| long_id.is_chosen());
        let sites = chosen.chain(ids.map(move |path| Some((path, long_id))));
        sites.zip(0..).map(move |(site, number)| Case {
            seed,
            rpc,
            number,
            site,
        })
    };
    let mut cases: Vec<Case> = chosen_rpcs().into_iter().flat_map(cases_of).collect();
    cases.sort_by_key(|case| case.number);
    cases
}

async fn run(seed: u64, engine_version: Option<u32>) {
    let mut nodes = Nodes::start(setting("REQUESTS_NODES", 3), engine_version).await;
    let callers = nodes.callers().await;
    scene::create_shared_namespace(&callers[0]).await.unwrap();
    if engine_version.is_none() {
        scene::enable_archival(&callers[0]).await.unwrap();
    }
    let cases = cases(seed).into_iter().zip(callers.iter().cycle());
    let mut ended = futures::stream::iter(cases)
        .map(|(case, caller)| async move { (case, Box::pin(case.run(caller)).await) })
        .buffer_unordered(CASES_AT_ONCE);
    let (mut tallies, mut faults) = (BTreeMap::<&str, Tally>::new(), Vec::new());
    while faults.len() < FAULTS_MAX
        && let Some((case, outcome)) = ended.next().await
    {
        match outcome {
            Ok(tally) => tallies.entry(case.rpc.name()).or_default().add(tally),
            Err(fault) => {
                println!("{case}: {fault}");
                faults.push(case.to_string());
            }
        }
    }
    drop(ended);
    let mut all = Tally::default();
    for (rpc, tally) in &tallies {
        println!("{rpc}: {tally}");
        all.add(tally.clone());
    }
    println!("all: {all}");
    nodes.assert_no_panic();
    assert!(faults.is_empty(), "{faults:#?}\n{}", nodes.last_words());

    nodes.assert_sound().await;
    nodes.restart().await;
    for caller in nodes.callers().await {
        aftermath::run_a_workflow(&caller).await.unwrap();
    }
    nodes.assert_sound().await;

    tallies.retain(|_, tally| engine_version.is_none() || !tally.needs_newer_engine());
    tallies.retain(|rpc, _| engine_version.is_none() || !SWITCHED_OFF.contains(rpc));
    tallies.retain(|rpc, tally| !ALWAYS_REFUSED.contains(rpc) && !tally.is_mostly_valid());
    assert!(
        tallies.is_empty(),
        "most requests were refused; give their fields valid values in usual.rs: {tallies:#?}"
    );
}
