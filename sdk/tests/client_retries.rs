//! Tests which failed calls the client retries.

use crate::served;
use served::{AnswerFuture, Calls, answer_call, refuse_call};
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_sdk::client::{CallError, RetryOptions, StartError};
use steadfast_sdk::{Client, ClientOptions, RawClient, StartOptions, Workflow};
use tokio::net::TcpListener;
use tonic::body::Body;
use tonic::codegen::http;
use tonic::{Code, Status};

const WORKFLOW: Workflow<(), u8, u8> = Workflow::named("Order");

/// A server that fails starts and terminations with the given codes, in order. It records their request ids;
/// terminations have none.
#[derive(Clone, Default)]
struct FailingServer {
    failures: Arc<Mutex<VecDeque<Code>>>,
    request_ids: Arc<Mutex<Vec<String>>>,
}

impl Calls for FailingServer {
    fn call(self, name: &str, call: http::Request<Body>) -> AnswerFuture {
        match name {
            "StartWorkflowExecution" => answer_call(
                call,
                |start: wire::StartWorkflowExecutionRequest| async move {
                    self.record_attempt(start.request_id)?;
                    Ok(wire::StartWorkflowExecutionResponse {
                        run_id: "r".to_string(),
                        started: true,
                        ..Default::default()
                    })
                },
            ),
            "TerminateWorkflowExecution" => {
                answer_call(call, |()| async move { self.record_attempt(String::new()) })
            }
            _ => refuse_call(name),
        }
    }
}

impl FailingServer {
    fn record_attempt(&self, request_id: String) -> Result<(), Status> {
        self.request_ids.lock().unwrap().push(request_id);
        match self.failures.lock().unwrap().pop_front() {
            Some(code) => Err(Status::new(code, "as told")),
            None => Ok(()),
        }
    }

    /// Starts a server on a free port, and returns its address.
    async fn serve(failures: &[Code]) -> (Self, String) {
        let server = Self {
            failures: Arc::new(Mutex::new(failures.iter().copied().collect())),
            ..Self::default()
        };
        let address = served::serve(server.clone()).await;
        (server, address)
    }

    fn tries(&self) -> Vec<String> {
        self.request_ids.lock().unwrap().clone()
    }
}

fn client(addresses: &[String]) -> Client {
    let raw = RawClient::new(addresses, "default", addresses.len()).unwrap();
    let retry = RetryOptions {
        initial_interval: Duration::from_millis(1),
        maximum_interval: Duration::from_millis(20),
        maximum_elapsed: Duration::from_secs(2),
        ..RetryOptions::default()
    };
    Client::new(raw, ClientOptions::new().retry(retry))
}

async fn start(addresses: &[String]) -> Result<String, StartError> {
    let options = StartOptions::new("order-7", "orders");
    let handle = client(addresses).start(WORKFLOW, 1, options).await?;
    Ok(handle.run_id().unwrap().to_string())
}

#[tokio::test]
async fn what_passes_is_tried_again_under_the_same_request_id() {
    let failures = [
        Code::Unavailable,
        Code::ResourceExhausted,
        Code::Aborted,
        Code::Internal,
        Code::Unknown,
    ];
    let (server, address) = FailingServer::serve(&failures).await;
    assert_eq!(start(&[address]).await.unwrap(), "r");
    let tries = server.tries();
    assert_eq!(tries.len(), failures.len() + 1);
    assert!(tries.iter().all(|id| !id.is_empty() && *id == tries[0]));
}

#[tokio::test]
async fn a_no_is_given_to_the_caller_at_once() {
    for code in [
        Code::InvalidArgument,
        Code::NotFound,
        Code::PermissionDenied,
        Code::DeadlineExceeded,
    ] {
        let (server, address) = FailingServer::serve(&[code]).await;
        match start(&[address]).await {
            Err(StartError::Call(CallError::Rpc(status))) => assert_eq!(status.code(), code),
            other => panic!("{other:?}"),
        }
        assert_eq!(server.tries().len(), 1);
    }
}

#[tokio::test]
async fn a_server_that_stays_unavailable_is_given_up_in_time() {
    let (server, address) = FailingServer::serve(&[Code::Unavailable; 10_000]).await;
    let before = tokio::time::Instant::now();
    let error = start(&[address]).await.unwrap_err();
    assert!(error.to_string().contains("as told"), "{error}");
    assert!(before.elapsed() < Duration::from_secs(30));
    let tries = server.tries().len();
    assert!((10..10_000).contains(&tries), "{tries}");
}

#[tokio::test]
async fn another_address_takes_over() {
    let (down, first) = FailingServer::serve(&[Code::Unavailable; 10_000]).await;
    let (up, second) = FailingServer::serve(&[]).await;
    assert_eq!(start(&[first, second]).await.unwrap(), "r");
    assert_eq!((down.tries().len(), up.tries().len()), (1, 1));
    assert_eq!(down.tries(), up.tries());
}

/// Terminates a workflow through these servers.
async fn terminate(addresses: &[String]) -> Result<(), CallError> {
    let workflow = client(addresses).workflow::<u8, u8>("order-7");
    workflow.terminate("enough").await
}

#[tokio::test]
async fn a_termination_whose_answer_was_lost_is_done() {
    for lost in [Code::Unavailable, Code::Internal] {
        let (server, address) = FailingServer::serve(&[lost, Code::NotFound]).await;
        terminate(&[address]).await.unwrap();
        assert_eq!(server.tries().len(), 2);
    }
}

#[tokio::test]
async fn a_termination_of_what_does_not_run_is_told() {
    for failures in [
        &[Code::NotFound][..],
        &[Code::ResourceExhausted, Code::NotFound],
    ] {
        let (_server, address) = FailingServer::serve(failures).await;
        assert!(terminate(&[address]).await.unwrap_err().is_not_found());
    }
    // No server listens at this address any more.
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let closed = listener.local_addr().unwrap().to_string();
    drop(listener);
    let (_server, address) = FailingServer::serve(&[Code::NotFound]).await;
    let terminated = terminate(&[closed, address]).await;
    assert!(terminated.unwrap_err().is_not_found());
}
