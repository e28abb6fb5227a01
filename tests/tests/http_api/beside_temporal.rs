//! Plays `requests.txt` on a real Temporal server and on a node, and compares the answers.

use crate::http_api::port::{Answer, Port};
use crate::http_api::script::{Step, steps};
use crate::security::secured::LIMIT;
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use std::path::Path;
use std::process::Command;
use steadfast_proto::temporal::query::v1::WorkflowQuery;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_test_nodes::{Process, free_ports};
use steadfast_tests::cluster::{Cluster, connect};
use steadfast_tests::skipped::report_skipped;
use steadfast_tests::{Error, sdk, wait_for};
use tonic::transport::Channel;

/// One of the two servers.
struct Side {
    port: Port,
    /// Workers have no HTTP routes for their polls.
    worker: WorkflowServiceClient<Channel>,
    last: Value,
}

#[tokio::test]
async fn the_answers_are_those_of_temporal() {
    let program = sdk::folder().unwrap().join("temporal/bin/temporal");
    if !program.exists() {
        return report_skipped("Temporal's server: it comes with micromamba, which is missing");
    }
    let home = tempfile::tempdir().unwrap();
    let (_server, grpc, http) = start_temporal(&program, home.path());
    let cluster = Cluster::start(1).await.unwrap();
    let node = cluster.addresses(1);
    let mut ours = Side::when_ready(&node.grpc, &node.http).await;
    let mut theirs = Side::when_ready(&grpc, &http).await;
    let mut found = Vec::new();
    for step in steps() {
        let compare = async || {
            let (ours, theirs) = tokio::join!(ours.play(&step), theirs.play(&step));
            let Some(text) = difference(&step, &ours, &theirs) else {
                return Ok(());
            };
            Err(match step.is_eventual {
                true => Error::TimedOut(text),
                false => Error::Program(text),
            })
        };
        if let Err(text) = wait_for(LIMIT, compare).await {
            found.push(format!("{} {:.80}\n{text}", step.request, step.body));
        }
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

/// Returns the server with its gRPC and HTTP addresses.
fn start_temporal(program: &Path, home: &Path) -> (Process, String, String) {
    let ports = free_ports(2).unwrap();
    let [grpc, http] = [ports[0], ports[1]].map(|port| port.to_string());
    let mut command = Command::new(program);
    command
        .args(["server", "start-dev", "--headless", "--log-level", "error"])
        .args(["--ip", "127.0.0.1", "--port", &grpc, "--http-port", &http])
        .env("HOME", home);
    let settings = include_str!("../../lockstep/temporal.conf").lines();
    for setting in settings.filter(|line| !line.is_empty() && !line.starts_with('#')) {
        command.args(["--dynamic-config-value", setting]);
    }
    let server = Process::start("temporal", &mut command).unwrap();
    let [grpc, http] = [grpc, http].map(|port| format!("127.0.0.1:{port}"));
    (server, grpc, http)
}

impl Side {
    async fn when_ready(grpc: &str, http: &str) -> Self {
        let path = "/api/v1/namespaces/default/workflow-count";
        let is_ready = async || match steadfast_net::http_get::get(http, path, LIMIT).await {
            Ok((200, _)) => connect(grpc).await,
            other => Err(Error::TimedOut(format!("{http}: {other:?}"))),
        };
        Self {
            port: Port::plain(http),
            worker: WorkflowServiceClient::new(wait_for(LIMIT * 3, is_ready).await.unwrap()),
            last: Value::Null,
        }
    }

    async fn play(&mut self, step: &Step) -> Answer {
        let page = self.last["nextPageToken"].as_str().unwrap_or_default();
        let request = step.request.replace("$PAGE", &page.replace('+', "%2B"));
        let mut body = step.body.clone();
        if body.contains("$TASK") {
            body = body.replace("$TASK", &self.take_activity().await);
        }
        let worker = async {
            if request.contains("/signal-with-start/") || request.contains("/query/by-worker") {
                do_workflow_task(self.worker.clone()).await;
            }
        };
        let (answer, ()) = tokio::join!(self.port.send(&request, &step.headers, &body), worker);
        self.last = answer.json();
        answer
    }

    /// Returns the token of the next activity task.
    async fn take_activity(&mut self) -> String {
        let poll = in_time(wire::PollActivityTaskQueueRequest {
            namespace: "default".to_owned(),
            task_queue: queue(),
            ..Default::default()
        });
        let task = self.worker.poll_activity_task_queue(poll).await.unwrap();
        BASE64_STANDARD.encode(task.into_inner().task_token)
    }
}

/// Completes the next workflow task. A query returns its arguments, or fails without any.
async fn do_workflow_task(mut worker: WorkflowServiceClient<Channel>) {
    let answer = |query: WorkflowQuery| match query.query_args {
        Some(arguments) => (1, Some(arguments), String::new()),
        None => (2, None, "no arguments".to_owned()),
    };
    let namespace = "default".to_owned();
    let poll = in_time(wire::PollWorkflowTaskQueueRequest {
        namespace: namespace.clone(),
        task_queue: queue(),
        ..Default::default()
    });
    let task = worker.poll_workflow_task_queue(poll).await.unwrap();
    let task = task.into_inner();
    let Some((completed_type, query_result, error_message)) = task.query.map(answer) else {
        let done = wire::RespondWorkflowTaskCompletedRequest {
            namespace,
            task_token: task.task_token,
            ..Default::default()
        };
        worker.respond_workflow_task_completed(done).await.unwrap();
        return;
    };
    let done = wire::RespondQueryTaskCompletedRequest {
        namespace,
        task_token: task.task_token,
        completed_type,
        query_result,
        error_message,
        ..Default::default()
    };
    worker.respond_query_task_completed(done).await.unwrap();
}

fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "work".to_owned(),
        ..Default::default()
    })
}

fn in_time<T>(message: T) -> tonic::Request<T> {
    let mut request = tonic::Request::new(message);
    request.set_timeout(LIMIT);
    request
}

fn difference(step: &Step, ours: &Answer, theirs: &Answer) -> Option<String> {
    let shape = |answer: &Answer| (answer.code, answer.text.starts_with("{\n  \""));
    if ours.code != step.code || shape(ours) != shape(theirs) {
        return Some(format!("  here {ours:?}\n  Temporal {theirs:?}"));
    }
    let mut lines = Vec::new();
    let [ours, theirs] = [ours, theirs].map(|answer| step.compared(answer.json()));
    if ours.as_array().is_some_and(|it| it.contains(&Value::Null)) {
        lines.push(format!("  a compared part is missing: {ours}"));
    }
    list_differences("", &ours, &theirs, &mut lines);
    (!lines.is_empty()).then(|| lines.join("\n"))
}

fn list_differences(at: &str, ours: &Value, theirs: &Value, lines: &mut Vec<String>) {
    match (ours, theirs) {
        (Value::Object(own), Value::Object(other)) => {
            let only_theirs = other.keys().filter(|key| !own.contains_key(*key));
            for key in own.keys().chain(only_theirs) {
                list_differences(&format!("{at}/{key}"), &ours[key], &theirs[key], lines);
            }
        }
        (Value::Array(own), Value::Array(other)) if own.len() == other.len() => {
            for (index, (own, other)) in own.iter().zip(other).enumerate() {
                list_differences(&format!("{at}/{index}"), own, other, lines);
            }
        }
        _ if ours != theirs => lines.push(format!("  {at}: here {ours}, Temporal {theirs}")),
        _ => {}
    }
}
