//! The metrics of the SDK's worker and client. They are Temporal's SDK metrics, for programs that
//! install a recorder.

use metrics_exporter_prometheus::PrometheusBuilder;
use std::time::Duration;
use steadfast_sdk::workflow;
use steadfast_sdk::{
    Client, Failure, PollerBehavior, Result, RetryPolicy, StartOptions, Worker, WorkerOptions,
    activity, workflow as of_workflow,
};
use steadfast_tests::cluster::Cluster;

const QUEUE: &str = "measured";

#[activity]
async fn double(number: u64) -> Result<u64> {
    match number {
        13 => Err(Failure::application("Unlucky", "thirteen")),
        number => Ok(2 * number),
    }
}

#[of_workflow]
async fn doubles(number: u64) -> Result<u64> {
    let once = workflow::local_activity(DOUBLE, 1)
        .start_to_close(Duration::from_secs(5))
        .await?;
    let twice = workflow::activity(DOUBLE, number)
        .start_to_close(Duration::from_secs(5))
        .retry(RetryPolicy::attempts(1))
        .await?;
    Ok(once + twice)
}

type Expected = &'static [(&'static [&'static str], f64)];

const OF_TYPE: &str = "workflow_type=\"Doubles\"";
const OF_ACTIVITY: &str = "activity_type=\"double\"";
const OF_QUEUE: &str = "task_queue=\"measured\"";

/// Metrics of three workflows, each with a local activity. One workflow fails with its activity.
const COUNTED: Expected = &[
    (&["temporal_workflow_completed{", OF_QUEUE, OF_TYPE], 2.0),
    (&["temporal_workflow_failed{", OF_TYPE], 1.0),
    (&["temporal_workflow_endtoend_latency_count{"], 3.0),
    (
        &["temporal_activity_execution_latency_count{", OF_ACTIVITY],
        3.0,
    ),
    (
        &["temporal_activity_execution_failed{", "\"ActivityFailed\""],
        1.0,
    ),
    (&["temporal_activity_succeed_endtoend_latency_count{"], 2.0),
    (&["temporal_local_activity_total{", OF_ACTIVITY], 3.0),
    (&["temporal_request{", "\"StartWorkflowExecution\""], 3.0),
];
const AT_LEAST: Expected = &[
    (
        &["temporal_workflow_task_execution_latency_count{", OF_TYPE],
        6.0,
    ),
    (
        &["temporal_workflow_task_schedule_to_start_latency_count{"],
        6.0,
    ),
    (&["temporal_workflow_task_queue_poll_succeed{"], 3.0),
    (&["temporal_sticky_cache_hit{", OF_QUEUE], 3.0),
    (&["temporal_sticky_cache_size{"], 1.0),
    (
        &[
            "temporal_long_request_latency_count{",
            "PollWorkflowTaskQueue",
        ],
        3.0,
    ),
];

/// Returns the value of the series whose name and labels contain all these parts.
fn value(rendered: &str, parts: &[&str]) -> f64 {
    let found = rendered
        .lines()
        .find(|line| !line.starts_with('#') && parts.iter().all(|part| line.contains(part)));
    let found = found.unwrap_or_else(|| panic!("no {parts:?} in\n{rendered}"));
    found.rsplit(' ').next().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn worker_and_client_are_counted_and_timed_under_temporals_names() {
    let recorder = PrometheusBuilder::new().install_recorder().unwrap();
    let cluster = Cluster::start(1).await.unwrap();
    let addresses = [cluster.addresses(1).grpc.clone()];
    let client = Client::connect(&addresses, "default").await.unwrap();
    let options = WorkerOptions {
        workflow_task_poller_behavior: PollerBehavior::autoscaling(),
        activity_task_poller_behavior: PollerBehavior::SimpleMaximum(3),
        ..WorkerOptions::default()
    };
    let worker = Worker::builder(&client, QUEUE)
        .options(options)
        .workflow::<Doubles>()
        .activity(DOUBLE, double)
        .build()
        .unwrap();
    let stop = worker.shutdown_handle();
    let working = tokio::spawn(worker.run());
    for number in [1, 2, 13] {
        let options = StartOptions::new(format!("doubles-{number}"), QUEUE);
        let started = client.start(Doubles::RUN, number, options).await.unwrap();
        let ended = started.result().await;
        assert_eq!(ended.is_ok(), number != 13, "{ended:?}");
    }
    let working_still = recorder.render();
    stop.shutdown();
    working.await.unwrap().unwrap();
    // A caller may get its result before the worker has counted it.
    let at_the_end = recorder.render();

    for (parts, expected) in COUNTED {
        assert_eq!(value(&at_the_end, parts), *expected, "{parts:?}");
    }
    for (parts, least) in AT_LEAST {
        assert!(value(&at_the_end, parts) >= *least, "{parts:?}");
    }
    let now = |parts: &[&str]| value(&working_still, parts);
    let fixed = ["temporal_num_pollers{", "poller_type=\"activity_task\""];
    assert_eq!(now(&fixed), 3.0);
    let scaled = ["temporal_num_pollers{", "\"sticky_workflow_task\""];
    assert!((1.0..=5.0).contains(&now(&scaled)), "{working_still}");
    let slots = [
        "temporal_worker_task_slots_available{",
        "\"ActivityWorker\"",
    ];
    assert!((90.0..100.0).contains(&now(&slots)), "{working_still}");
}
