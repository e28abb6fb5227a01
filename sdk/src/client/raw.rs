//! A low-level client: several addresses, fail-over and retries.
//!
//! Calls take and return Temporal's own messages. The client adds the namespace, the identity and a request
//! id that stays the same in retries. After a failure it tries another address.
//! Calls that are not generic return boxed futures. So they are compiled once, with this crate, and not with
//! each program.

use crate::client::connection::{ConnectOptions, Headers, unusable};
use crate::client::measured::Measured;
use crate::client::retry::{Pause, RetryOptions, UnansweredAttempt, is_transient, may_retry};
use futures::future::BoxFuture;
use prost::Message;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use steadfast_proto::temporal::common::v1::{Payload, Payloads, WorkflowExecution};
use steadfast_proto::temporal::enums::v1::HistoryEventFilterType;
use steadfast_proto::temporal::history::v1::{History, HistoryEvent};
use steadfast_proto::temporal::operatorservice::v1::operator_service_client::OperatorServiceClient;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use tokio::time::{Instant, sleep_until, timeout_at};
use tonic::Status;
use uuid::Uuid;

/// The generated client, on one address.
pub type Service = WorkflowServiceClient<Measured>;

/// Longest message taken from a server, in bytes; a page of history may exceed gRPC's usual 4 MiB.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// The first and the longest pause between two attempts of a raw call.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(20), Duration::from_secs(1));
/// Limits one attempt, so that a node that hangs does not use up the caller's time.
pub(super) const TRY_LIMIT: Duration = Duration::from_secs(10);
/// Limits one attempt when there are several addresses. It is short because a node that lost its power does
/// not even refuse connections.
const FAILOVER_TRY_LIMIT: Duration = Duration::from_millis(3_500);
/// Limits one long poll. A server answers within 60 s.
pub(super) const POLL_LIMIT: Duration = Duration::from_secs(70);

/// A client cannot be created or cannot connect.
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// No address was given.
    #[error("no address to connect to")]
    NoAddress,
    /// An address is not `HOST:PORT`.
    #[error("`{address}` is not HOST:PORT")]
    Address {
        /// The given address.
        address: String,
        /// The mistake in it.
        source: tonic::transport::Error,
    },
    /// No node answers.
    #[error("cannot connect to {address}: {message}")]
    Unreachable {
        /// All addresses.
        address: String,
        /// The last error.
        message: String,
    },
}

/// A client for Temporal's own messages. Clones share its connections.
#[derive(Debug, Clone)]
pub struct RawClient {
    namespace: String,
    identity: String,
    channels: Arc<Vec<Measured>>,
    headers: Headers,
    has_several_addresses: bool,
    /// The index of the connection for the next call, modulo their number.
    turn: Arc<AtomicUsize>,
}

impl RawClient {
    /// Makes a client of these addresses (`HOST:PORT`), with `connections` connections spread over them,
    /// at least one for each address. Connections are opened at the first call.
    pub fn new(
        addresses: &[String],
        namespace: &str,
        connections: usize,
    ) -> Result<RawClient, ClientError> {
        Self::new_with(
            addresses,
            namespace,
            connections,
            &ConnectOptions::default(),
        )
    }

    /// As [`RawClient::new`], with TLS, an API key or more headers.
    pub fn new_with(
        addresses: &[String],
        namespace: &str,
        connections: usize,
        options: &ConnectOptions,
    ) -> Result<RawClient, ClientError> {
        if addresses.is_empty() {
            return Err(ClientError::NoAddress);
        }
        let label: Arc<str> = namespace.into();
        let headers = Headers::of(options).map_err(|why| unusable(&addresses[0], why))?;
        let mut channels = Vec::new();
        for index in 0..connections.max(addresses.len()) {
            let address = &addresses[index % addresses.len()];
            channels.push(options.open(address, Arc::clone(&label), headers.clone())?);
        }
        Ok(RawClient {
            namespace: namespace.to_string(),
            identity: format!("{}@{}", std::process::id(), crate::host::name()),
            channels: Arc::new(channels),
            headers,
            has_several_addresses: addresses.len() > 1,
            turn: Arc::default(),
        })
    }

    /// Sets the name that events, lists of pollers and descriptions show for this client.
    pub fn with_identity(mut self, identity: &str) -> Self {
        self.identity = identity.to_string();
        self
    }

    /// Makes a client and waits for the first answer of the cluster.
    pub fn connect<'a>(
        addresses: &'a [String],
        namespace: &'a str,
        limit: Duration,
    ) -> BoxFuture<'a, Result<RawClient, ClientError>> {
        Self::connect_with(addresses, namespace, limit, &ConnectOptions::default())
    }

    /// As [`RawClient::connect`], with TLS, an API key or more headers.
    pub fn connect_with<'a>(
        addresses: &'a [String],
        namespace: &'a str,
        limit: Duration,
        options: &ConnectOptions,
    ) -> BoxFuture<'a, Result<RawClient, ClientError>> {
        let options = options.clone();
        Box::pin(async move {
            let client = RawClient::new_with(addresses, namespace, addresses.len(), &options)?;
            let asked = client
                .call(limit, |mut service| async move {
                    service.get_system_info(wire::GetSystemInfoRequest {}).await
                })
                .await;
            match asked {
                Ok(_) => Ok(client),
                Err(status) => Err(ClientError::Unreachable {
                    address: addresses.join(", "),
                    message: status.message().to_string(),
                }),
            }
        })
    }

    /// Replaces the API key or the JWT for all later calls of this client and its clones.
    pub fn set_api_key(&self, key: &str) -> Result<(), ClientError> {
        let set = self.headers.set_api_key(key);
        set.map_err(|why| unusable("the cluster", why))
    }

    /// Returns the namespace of all calls.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// Returns the name that histories show for this client.
    pub fn identity(&self) -> &str {
        &self.identity
    }

    /// Returns the generated client of connection `index` (modulo their number), without fail-over.
    pub fn service(&self, index: usize) -> Service {
        let channel = self.channels[index % self.channels.len()].clone();
        Service::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Returns the generated client of the operator service, on the connection that the next call uses.
    pub(super) fn operator(&self) -> OperatorServiceClient<Measured> {
        let index = self.turn.load(Ordering::Relaxed) % self.channels.len();
        OperatorServiceClient::new(self.channels[index].clone())
            .max_decoding_message_size(MESSAGE_BYTES_MAX)
    }

    /// Repeats a call until it returns, for at most `limit`. After UNAVAILABLE or a lost connection it uses the
    /// next address. The call must be safe to repeat. All calls of Temporal are, if the request id or the task
    /// token stays the same.
    pub async fn call<T, F, Answer>(&self, limit: Duration, mut call: F) -> Result<T, Status>
    where
        F: FnMut(Service) -> Answer,
        Answer: Future<Output = Result<tonic::Response<T>, Status>>,
    {
        let deadline = Instant::now() + limit;
        let mut pause = BACKOFF.0;
        loop {
            let turn = self.turn.load(Ordering::Relaxed);
            let until = deadline.min(Instant::now() + self.try_limit(TRY_LIMIT));
            let status = match self.attempt_call(turn, until, &mut call).await {
                Ok(answer) => return Ok(answer),
                Err(status) if may_retry(&status) => status,
                Err(status) => return Err(status),
            };
            if Instant::now() + pause >= deadline {
                return Err(status);
            }
            sleep_until(Instant::now() + pause).await;
            pause = (pause * 2).min(BACKOFF.1);
        }
    }

    /// Returns the limit of one attempt. With several addresses it is shorter than `limit`, except for calls
    /// that wait for workflow code or events.
    pub(super) fn try_limit(&self, limit: Duration) -> Duration {
        match self.has_several_addresses && limit <= TRY_LIMIT {
            true => limit.min(FAILOVER_TRY_LIMIT),
            false => limit,
        }
    }

    /// Repeats a call until it succeeds or is refused. Temporary errors are retried for `limit`, as in
    /// [`call_with`](Self::call_with). Workers use it, because they would lose finished work otherwise.
    pub(crate) async fn call_with_retries<T, F, Answer>(
        &self,
        limit: Duration,
        call: F,
    ) -> Result<T, Status>
    where
        F: FnMut(Service) -> Answer,
        Answer: Future<Output = Result<tonic::Response<T>, Status>>,
    {
        let retry = RetryOptions {
            initial_interval: BACKOFF.0,
            multiplier: 2.0,
            maximum_interval: BACKOFF.1,
            maximum_elapsed: limit,
        };
        self.call_with(&retry, TRY_LIMIT, call).await
    }

    /// Calls once. If there is no answer within `limit`, the next call uses the next address.
    pub(crate) async fn call_once<T, F, Answer>(
        &self,
        limit: Duration,
        mut call: F,
    ) -> Result<T, Status>
    where
        F: FnMut(Service) -> Answer,
        Answer: Future<Output = Result<tonic::Response<T>, Status>>,
    {
        let turn = self.turn.load(Ordering::Relaxed);
        self.attempt_call(turn, Instant::now() + limit, &mut call)
            .await
    }

    /// Calls like the official SDKs: each attempt may take `try_limit`, and temporary errors are retried with
    /// the pauses of `retry`.
    pub async fn call_with<T, F, Answer>(
        &self,
        retry: &RetryOptions,
        try_limit: Duration,
        mut call: F,
    ) -> Result<T, Status>
    where
        F: FnMut(Service) -> Answer,
        Answer: Future<Output = Result<tonic::Response<T>, Status>>,
    {
        let mut pause = Pause::new(retry);
        let mut unanswered = UnansweredAttempt::default();
        loop {
            let turn = self.turn.load(Ordering::Relaxed);
            let until = Instant::now() + self.try_limit(try_limit);
            let status = match self.attempt_call(turn, until, &mut call).await {
                Ok(answer) => return Ok(answer),
                Err(status) if is_transient(&status) => status,
                Err(status) => return Err(unanswered.mark(status)),
            };
            unanswered.remember(&status);
            match pause.after(&status) {
                Some(pause) => sleep_until(Instant::now() + pause).await,
                None => return Err(status),
            }
        }
    }

    /// Makes one attempt. If the node cannot serve, further calls go to the next address.
    async fn attempt_call<T, F, Answer>(
        &self,
        turn: usize,
        until: Instant,
        call: &mut F,
    ) -> Result<T, Status>
    where
        F: FnMut(Service) -> Answer,
        Answer: Future<Output = Result<tonic::Response<T>, Status>>,
    {
        let status = match timeout_at(until, call(self.service(turn))).await {
            Ok(Ok(answer)) => return Ok(answer.into_inner()),
            Ok(Err(status)) => status,
            Err(_) => Status::unavailable("no answer in time"),
        };
        if may_retry(&status) {
            self.fail_over(turn);
        }
        Err(status)
    }

    /// Sends further calls to the next address, unless another call has done so already.
    fn fail_over(&self, from: usize) {
        let next = from.wrapping_add(1);
        // Losing the exchange means that another call moved on first, which is as good.
        self.turn
            .compare_exchange(from, next, Ordering::Relaxed, Ordering::Relaxed)
            .ok();
    }

    /// Calls StartWorkflowExecution and returns the run id. Fills in namespace, identity and an empty request
    /// id.
    pub fn start(
        &self,
        mut request: wire::StartWorkflowExecutionRequest,
        limit: Duration,
    ) -> BoxFuture<'_, Result<String, Status>> {
        Box::pin(async move {
            request.namespace.clone_from(&self.namespace);
            request.identity.clone_from(&self.identity);
            if request.request_id.is_empty() {
                request.request_id = Uuid::new_v4().to_string();
            }
            let answer = self
                .call(limit, |mut service| {
                    let request = request.clone();
                    async move { service.start_workflow_execution(request).await }
                })
                .await?;
            Ok(answer.run_id)
        })
    }

    /// Calls SignalWorkflowExecution.
    pub fn signal<'a>(
        &'a self,
        execution: WorkflowExecution,
        name: &'a str,
        input: Option<Payloads>,
        limit: Duration,
    ) -> BoxFuture<'a, Result<(), Status>> {
        Box::pin(async move {
            let request = wire::SignalWorkflowExecutionRequest {
                namespace: self.namespace.clone(),
                workflow_execution: Some(execution),
                signal_name: name.to_string(),
                input,
                identity: self.identity.clone(),
                request_id: Uuid::new_v4().to_string(),
                ..Default::default()
            };
            self.call(limit, |mut service| {
                let request = request.clone();
                async move { service.signal_workflow_execution(request).await }
            })
            .await
            .map(drop)
        })
    }

    /// Calls TerminateWorkflowExecution.
    pub fn terminate<'a>(
        &'a self,
        execution: WorkflowExecution,
        reason: &'a str,
        limit: Duration,
    ) -> BoxFuture<'a, Result<(), Status>> {
        Box::pin(async move {
            let request = wire::TerminateWorkflowExecutionRequest {
                namespace: self.namespace.clone(),
                workflow_execution: Some(execution),
                reason: reason.to_string(),
                identity: self.identity.clone(),
                ..Default::default()
            };
            self.call(limit, |mut service| {
                let request = request.clone();
                async move { service.terminate_workflow_execution(request).await }
            })
            .await
            .map(drop)
        })
    }

    /// Calls RequestCancelWorkflowExecution.
    pub fn request_cancel(
        &self,
        execution: WorkflowExecution,
        limit: Duration,
    ) -> BoxFuture<'_, Result<(), Status>> {
        Box::pin(async move {
            let request = wire::RequestCancelWorkflowExecutionRequest {
                namespace: self.namespace.clone(),
                workflow_execution: Some(execution),
                identity: self.identity.clone(),
                request_id: Uuid::new_v4().to_string(),
                ..Default::default()
            };
            self.call(limit, |mut service| {
                let request = request.clone();
                async move { service.request_cancel_workflow_execution(request).await }
            })
            .await
            .map(drop)
        })
    }

    /// Calls DescribeWorkflowExecution.
    pub fn describe(
        &self,
        execution: WorkflowExecution,
        limit: Duration,
    ) -> BoxFuture<'_, Result<wire::DescribeWorkflowExecutionResponse, Status>> {
        Box::pin(async move {
            let request = wire::DescribeWorkflowExecutionRequest {
                namespace: self.namespace.clone(),
                execution: Some(execution),
            };
            self.call(limit, |mut service| {
                let request = request.clone();
                async move { service.describe_workflow_execution(request).await }
            })
            .await
        })
    }

    /// Calls CountWorkflowExecutions.
    pub fn count<'a>(
        &'a self,
        query: &'a str,
        limit: Duration,
    ) -> BoxFuture<'a, Result<i64, Status>> {
        Box::pin(async move {
            let request = wire::CountWorkflowExecutionsRequest {
                namespace: self.namespace.clone(),
                query: query.to_string(),
            };
            let answer = self
                .call(limit, |mut service| {
                    let request = request.clone();
                    async move { service.count_workflow_executions(request).await }
                })
                .await?;
            Ok(answer.count)
        })
    }

    /// Returns the whole history of a run.
    pub fn history(
        &self,
        execution: WorkflowExecution,
        limit: Duration,
    ) -> BoxFuture<'_, Result<Vec<HistoryEvent>, Status>> {
        Box::pin(async move {
            let mut request = wire::GetWorkflowExecutionHistoryRequest {
                namespace: self.namespace.clone(),
                execution: Some(execution),
                ..Default::default()
            };
            let mut events = Vec::new();
            loop {
                let page = self
                    .call_with_retries(limit, |mut service| {
                        let request = request.clone();
                        async move { service.get_workflow_execution_history(request).await }
                    })
                    .await?;
                events.extend(decode_history(&page.history)?);
                if page.next_page_token.is_empty() {
                    return Ok(events);
                }
                request.next_page_token = page.next_page_token;
            }
        })
    }

    /// Waits until a run closes, and returns its last event.
    pub async fn closed(
        &self,
        execution: WorkflowExecution,
        limit: Duration,
    ) -> Result<HistoryEvent, Status> {
        let deadline = Instant::now() + limit;
        let mut index = self.turn.load(Ordering::Relaxed);
        loop {
            let waiting = wait_for_close(self.service(index), &self.namespace, &execution);
            match timeout_at(deadline, waiting).await {
                Ok(Ok(event)) => return Ok(event),
                Ok(Err(status)) if may_retry(&status) && Instant::now() < deadline => {
                    index = index.wrapping_add(1);
                    sleep_until(Instant::now() + BACKOFF.0).await;
                }
                Ok(Err(status)) => return Err(status),
                Err(_) => return Err(Status::deadline_exceeded("the run is still open")),
            }
        }
    }
}

/// Waits for the close of a run on one connection: the long poll that every SDK uses for results.
pub async fn wait_for_close(
    mut service: Service,
    namespace: &str,
    execution: &WorkflowExecution,
) -> Result<HistoryEvent, Status> {
    let mut next_page_token = prost::bytes::Bytes::new();
    loop {
        let mut request = tonic::Request::new(wire::GetWorkflowExecutionHistoryRequest {
            namespace: namespace.to_string(),
            execution: Some(execution.clone()),
            wait_new_event: true,
            history_event_filter_type: HistoryEventFilterType::CloseEvent as i32,
            next_page_token,
            ..Default::default()
        });
        request.set_timeout(POLL_LIMIT);
        let page = service
            .get_workflow_execution_history(request)
            .await?
            .into_inner();
        if let Some(event) = decode_history(&page.history)?.pop() {
            return Ok(event);
        }
        next_page_token = page.next_page_token;
    }
}

/// Decodes a serialized `History`.
pub fn decode_history(bytes: &[u8]) -> Result<Vec<HistoryEvent>, Status> {
    match History::decode(bytes) {
        Ok(history) => Ok(history.events),
        Err(error) => Err(Status::internal(format!(
            "the server's history is damaged: {error}"
        ))),
    }
}

/// Returns bytes as one payload with the encoding `binary/plain`, like other SDKs.
pub fn payloads(data: &[u8]) -> Payloads {
    let encoding = prost::bytes::Bytes::from_static(b"binary/plain");
    Payloads {
        payloads: vec![Payload {
            metadata: [("encoding".to_string(), encoding)].into(),
            data: prost::bytes::Bytes::copy_from_slice(data),
            ..Default::default()
        }],
    }
}

/// Names a run; an empty run id means the current one.
pub fn execution(workflow_id: &str, run_id: &str) -> WorkflowExecution {
    WorkflowExecution {
        workflow_id: workflow_id.to_string(),
        run_id: run_id.to_string(),
    }
}
