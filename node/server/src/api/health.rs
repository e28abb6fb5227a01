//! The gRPC health service says whether calls are answered here. Load balancers ask it, and Java's
//! client connects only to a service that is SERVING.

use crate::shard::{LEADER_WAIT, Shard};
use std::convert::Infallible;
use std::time::Duration;
use steadfast_proto::services::{OperatorServer, WorkflowServer};
use tokio::time::Instant;
use tonic::server::NamedService;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The service name that stands for the whole server.
const WHOLE_SERVER: &str = "";
const NAMES: [&str; 3] = [WHOLE_SERVER, WorkflowServer::NAME, OperatorServer::NAME];

/// Keeps the reported status up to date. The first status is "not serving".
pub(super) async fn watch(shard: &Shard, reporter: &HealthReporter) -> Infallible {
    let mut reported = false;
    let mut served_at = None;
    loop {
        if shard.serves().await {
            served_at = Some(Instant::now());
        }
        let stops = shard.polls_end().is_cancelled();
        // Calls wait for a new leader, so a short election does not change the status.
        let serves = served_at.is_some_and(|at| at.elapsed() < LEADER_WAIT) && !stops;
        if reported != serves {
            report_status(reporter, serves).await;
            reported = serves;
        }
        tokio::select! {
            () = shard.beat(CHECK_INTERVAL) => {}
            // A node that stops reports this at once.
            () = shard.polls_end().cancelled(), if !stops => {}
        }
    }
}

/// Reports whether calls are answered. Before the first report, the services are unknown.
pub(super) async fn report_status(reporter: &HealthReporter, serves: bool) {
    let status = if serves {
        ServingStatus::Serving
    } else {
        ServingStatus::NotServing
    };
    for name in NAMES {
        reporter.set_service_status(name, status).await;
    }
}

/// Ends the calls that watch the status, with "not serving" as the last one. The server waits for
/// these calls when it stops, and they have no end of their own.
pub(super) async fn end_watches(mut reporter: HealthReporter) {
    report_status(&reporter, false).await;
    for name in NAMES {
        reporter.clear_service_status(name).await;
    }
}
