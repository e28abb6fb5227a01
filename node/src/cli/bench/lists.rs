//! `steadfast bench --executions`: measures the first page of filtered lists of very many executions.

use super::{BenchArgs, MoreArgs, usage};
use crate::cli::Failure;
use crate::cli::dev::file::DevFile;
use futures::StreamExt;
use futures::stream;
use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};
use steadfast_engine::read::visibility::keyword_payload;
use steadfast_proto::temporal::common::v1::{SearchAttributes, WorkflowType};
use steadfast_proto::temporal::enums::v1::WorkflowIdConflictPolicy;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflow::v1::WorkflowExecutionInfo;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::RawClient;
use steadfast_sdk::client::command::seconds;
use tokio::time::Instant;
use uuid::Uuid;

const AT_ONCE: usize = 128;
const CALL_LIMIT: Duration = Duration::from_secs(60);
/// One of so many executions has the rare type, and one has the rare status.
const RARE: u32 = 10_000;
const RARE_QUERY: &str = "WorkflowType = 'Rare'";
/// One page holds all executions of the rare type.
const RARE_PAGE: i32 = 1_000;
const CUSTOMER: &str = "BenchCustomer";
const PAGE: i32 = 100;
const TRIES: usize = 20;
/// The number of executions that a sort by a search attribute selects.
const SORTED: u32 = 100_000;
/// Spreads the calls beside a sort over all its phases.
const BESIDE_PAUSE: Duration = Duration::from_millis(37);

/// The results.
#[derive(Debug, Clone, serde::Serialize)]
pub struct ListReport {
    pub executions: u32,
    /// Executions started per second.
    pub started_per_second: f64,
    pub lists: Vec<ListTime>,
    pub counts: Vec<ListTime>,
    /// Resident memory of each node, MiB.
    pub rss_mib: Vec<u64>,
}

/// The time of the first page of a list, or of a count.
#[derive(Debug, Clone, serde::Serialize)]
pub struct ListTime {
    pub query: String,
    /// Executions on the page, or all that were counted.
    pub found: usize,
    pub p50_ms: f64,
    pub max_ms: f64,
}

/// The executions of one run of the benchmark.
struct Filled {
    /// Each workflow id is this, a hyphen and a number.
    prefix: String,
    begun: SystemTime,
    took: Duration,
}

/// Starts the executions. A start ends the last execution of the same id, so the number of ids is
/// also the number of open executions.
async fn fill(client: &RawClient, args: &BenchArgs, open: u32) -> Result<Filled, Failure> {
    let prefix = Uuid::new_v4().simple().to_string();
    let (clock, begun) = (Instant::now(), SystemTime::now());
    let calls = (0..args.executions).map(|number| start(client, &prefix, number, open));
    let mut calls = stream::iter(calls).buffer_unordered(AT_ONCE);
    while let Some(started) = calls.next().await {
        started?;
    }
    drop(calls);
    let took = clock.elapsed();
    Ok(Filled {
        prefix,
        begun,
        took,
    })
}

/// Finds the executions of an earlier run by those of the rare type, which are spread over all.
async fn find(client: &RawClient, executions: u32) -> Result<Option<Filled>, Failure> {
    let rare = page(client, RARE_QUERY.to_owned(), RARE_PAGE).await?;
    let times = rare
        .iter()
        .filter_map(|rare| SystemTime::try_from(rare.start_time?).ok());
    let id = rare.first().and_then(|rare| rare.execution.as_ref());
    let prefix = id.and_then(|id| id.workflow_id.rsplit_once('-'));
    let (Some((prefix, _)), Some(begun), Some(ended)) = (prefix, times.clone().min(), times.max())
    else {
        return Ok(None);
    };
    let (found, wanted) = (rare.len(), (executions - 1).div_ceil(RARE) as usize);
    if found != wanted {
        return Err(Failure::failed(format!(
            "--reuse found about {} executions instead of {executions}; begin with an empty cluster",
            found * RARE as usize
        )));
    }
    let (prefix, took) = (
        prefix.to_owned(),
        ended.duration_since(begun).unwrap_or_default(),
    );
    Ok(Some(Filled {
        prefix,
        begun,
        took,
    }))
}

/// Starts the executions, and measures lists of them once the nodes have merged their files.
pub(super) async fn run(
    client: &RawClient,
    args: &BenchArgs,
    more: &MoreArgs,
    dev: Option<&DevFile>,
) -> Result<ListReport, Failure> {
    let executions = args.executions;
    let earlier = match more.reuse {
        true => find(client, executions).await?,
        false => None,
    };
    let Filled {
        prefix,
        begun,
        took,
    } = match earlier {
        Some(earlier) => earlier,
        None => fill(client, args, more.open).await?,
    };
    usage::wait_until_idle(dev).await;
    let middle = |share: u32| {
        let at = begun + took * share / 1_000;
        prost_types::Timestamp::from(at).to_string()
    };
    let (from, to) = (middle(500), middle(501));
    let queries = [
        format!("WorkflowId = '{prefix}-7'"),
        "WorkflowType = 'Type 3'".to_owned(),
        RARE_QUERY.to_owned(),
        "ExecutionStatus = 'Running'".to_owned(),
        "ExecutionStatus = 'Terminated'".to_owned(),
        "ExecutionStatus = 'TimedOut'".to_owned(),
        "WorkflowType = 'Rare' AND ExecutionStatus = 'Terminated'".to_owned(),
        format!("{CUSTOMER} = 'customer 77'"),
        format!("StartTime BETWEEN '{from}' AND '{to}'"),
        format!("CloseTime BETWEEN '{from}' AND '{to}'"),
    ];
    let mut lists = Vec::new();
    for query in queries {
        lists.push(measure(client, query, list).await?);
    }
    let sorted = newest(client, executions).await?;
    lists.extend(measure_sorts(client, &prefix, &sorted).await?);
    let mut counts = Vec::new();
    for query in [
        "GROUP BY ExecutionStatus".to_owned(),
        "WorkflowType = 'Type 3' AND ExecutionStatus = 'Terminated'".to_owned(),
        format!("{CUSTOMER} = 'customer 77'"),
        format!("StartTime > '{}'", middle(990)),
        sorted,
    ] {
        counts.push(measure(client, query, count).await?);
    }
    Ok(ListReport {
        executions,
        started_per_second: f64::from(executions) / took.as_secs_f64(),
        lists,
        counts,
        rss_mib: usage::rss_mib(dev),
    })
}

/// Returns a condition for about [`SORTED`] executions, which is empty if there are no more.
async fn newest(client: &RawClient, all: u32) -> Result<String, Failure> {
    let query = format!("{RARE_QUERY} ORDER BY StartTime DESC");
    let rare = page(client, query, RARE_PAGE).await?;
    let first = rare.get((SORTED / RARE) as usize - 1);
    let since = first.and_then(|it| it.start_time).filter(|_| all > SORTED);
    Ok(since.map_or_else(String::new, |at| format!("StartTime >= '{at}'")))
}

/// Measures sorted lists. Then measures a read and a write, alone and beside a sort.
async fn measure_sorts(
    client: &RawClient,
    prefix: &str,
    selected: &str,
) -> Result<Vec<ListTime>, Failure> {
    let by_attribute = format!("{selected} ORDER BY {CUSTOMER}");
    let mut times = Vec::new();
    for query in [
        "ORDER BY StartTime DESC",
        "ORDER BY StartTime",
        "ORDER BY CloseTime DESC",
        "ORDER BY CloseTime",
        &format!("{selected} ORDER BY WorkflowId"),
        &by_attribute,
    ] {
        times.push(measure(client, query.trim().to_owned(), list).await?);
    }
    let sorting = async {
        loop {
            if let Err(failure) = list(client.clone(), by_attribute.clone()).await {
                return failure;
            }
        }
    };
    times.extend(measure_other_calls(client, prefix, "alone").await?);
    tokio::select! {
        failure = sorting => return Err(failure),
        beside = measure_other_calls(client, prefix, "beside a sort") => times.extend(beside?),
    }
    Ok(times)
}

async fn measure_other_calls(
    client: &RawClient,
    prefix: &str,
    when: &str,
) -> Result<[ListTime; 2], Failure> {
    let read = |client, _| list(client, "WorkflowType = 'Type 3'".to_owned());
    let write = |client, _| signal(client, format!("{prefix}-7"));
    Ok([
        measure_with_pauses(client, format!("a list, {when}"), BESIDE_PAUSE, read).await?,
        measure_with_pauses(client, format!("a signal, {when}"), BESIDE_PAUSE, write).await?,
    ])
}

async fn signal(client: RawClient, workflow_id: String) -> Result<usize, Failure> {
    let mut request = wire::SignalWorkflowExecutionRequest {
        namespace: client.namespace().to_owned(),
        signal_name: "beside".to_owned(),
        ..Default::default()
    };
    let execution = request.workflow_execution.get_or_insert_default();
    execution.workflow_id = workflow_id;
    let sent = client.call(CALL_LIMIT, |mut service| {
        let request = request.clone();
        async move { service.signal_workflow_execution(request).await }
    });
    sent.await.map(|_| 1).map_err(Failure::failed)
}

async fn start(client: &RawClient, prefix: &str, number: u32, ids: u32) -> Result<(), Failure> {
    let is_rare = |rest| number % RARE == rest;
    let name = match is_rare(1) {
        true => "Rare".to_owned(),
        false => format!("Type {}", number % 10),
    };
    // Each customer's executions are spread over the whole time.
    let customer = keyword_payload(&format!("customer {}", number % ids / 2));
    let request = wire::StartWorkflowExecutionRequest {
        namespace: client.namespace().to_owned(),
        workflow_id: format!("{prefix}-{}", number % ids),
        request_id: format!("{prefix}-{number}"),
        workflow_type: Some(WorkflowType { name }),
        task_queue: Some(TaskQueue {
            name: "bench-lists".into(),
            ..Default::default()
        }),
        workflow_id_conflict_policy: WorkflowIdConflictPolicy::TerminateExisting.into(),
        workflow_run_timeout: is_rare(2).then(|| seconds(1)),
        search_attributes: Some(SearchAttributes {
            indexed_fields: BTreeMap::from([(CUSTOMER.to_owned(), customer)]),
        }),
        ..Default::default()
    };
    let started = client.call(CALL_LIMIT, |mut service| {
        let request = request.clone();
        async move { service.start_workflow_execution(request).await }
    });
    started.await.map(drop).map_err(Failure::failed)
}

/// Measures calls with a query. `call` returns the number of found executions.
async fn measure<F: Future<Output = Result<usize, Failure>>>(
    client: &RawClient,
    query: String,
    call: impl Fn(RawClient, String) -> F,
) -> Result<ListTime, Failure> {
    measure_with_pauses(client, query, Duration::ZERO, call).await
}

async fn measure_with_pauses<F: Future<Output = Result<usize, Failure>>>(
    client: &RawClient,
    query: String,
    pause: Duration,
    call: impl Fn(RawClient, String) -> F,
) -> Result<ListTime, Failure> {
    let (mut times, mut found) = (Vec::new(), 0);
    for _ in 0..TRIES {
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        let begun = Instant::now();
        found = call(client.clone(), query.clone()).await?;
        times.push(begun.elapsed().as_secs_f64() * 1_000.0);
    }
    times.sort_unstable_by(f64::total_cmp);
    Ok(ListTime {
        query,
        found,
        p50_ms: times[TRIES / 2],
        max_ms: times[TRIES - 1],
    })
}

async fn list(client: RawClient, query: String) -> Result<usize, Failure> {
    Ok(page(&client, query, PAGE).await?.len())
}

async fn page(
    client: &RawClient,
    query: String,
    page_size: i32,
) -> Result<Vec<WorkflowExecutionInfo>, Failure> {
    let request = wire::ListWorkflowExecutionsRequest {
        namespace: client.namespace().to_owned(),
        page_size,
        query,
        ..Default::default()
    };
    let listed = client.call(CALL_LIMIT, |mut service| {
        let request = request.clone();
        async move { service.list_workflow_executions(request).await }
    });
    Ok(listed.await.map_err(Failure::failed)?.executions)
}

async fn count(client: RawClient, query: String) -> Result<usize, Failure> {
    let request = wire::CountWorkflowExecutionsRequest {
        namespace: client.namespace().to_owned(),
        query,
    };
    let counted = client.call(CALL_LIMIT, |mut service| {
        let request = request.clone();
        async move { service.count_workflow_executions(request).await }
    });
    let counted = counted.await.map_err(Failure::failed)?.count;
    usize::try_from(counted).map_err(Failure::failed)
}
