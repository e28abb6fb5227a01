//! One side of an import: its calls, their pace and their retries.

use crate::Connection;
use prost::{Message, Name};
use std::cell::Cell;
use std::time::Duration;
use steadfast_engine::causes;
use steadfast_proto::internal::admin::v1::import_request::Step;
use steadfast_proto::internal::admin::v1::{
    DescribeImportRequest, DescribeImportResponse, ImportOutcome, ImportRequest, ImportResponse,
    ImportedRun,
};
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tonic::{Code, Status};

/// Limits one attempt of a call.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(30);
/// A call is repeated for this long, so that a restart or an election ends no import.
const PATIENCE: Duration = Duration::from_secs(60);
/// The same until the server has answered once. Then the address is probably wrong.
const FIRST_PATIENCE: Duration = Duration::from_secs(5);
const PAUSES: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(2));
/// Timers are too coarse for shorter waits, so calls may run ahead of their pace by this much.
const BURST: Duration = Duration::from_millis(20);
/// What a node takes in one request, less its frame.
pub(crate) const REQUEST_BYTES_MAX: usize = 4 * 1024 * 1024 - 1024;
/// Limits how often a step is sent because it has only made room.
const STEPS_MAX: usize = 100;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A server has refused a call, or has not answered.
    #[error("{address}: {method}: {}", status.message())]
    Call {
        address: String,
        method: &'static str,
        status: Status,
    },
    /// The text says what cannot be done, and why.
    #[error("{0}")]
    Refused(String),
}

impl Error {
    pub(crate) fn is(&self, code: Code) -> bool {
        matches!(self, Self::Call { status, .. } if status.code() == code)
    }

    /// Returns whether the server lacks a feature, or has it switched off.
    pub(crate) fn is_missing_feature(&self) -> bool {
        self.is(Code::Unimplemented)
            || matches!(self, Self::Call { status, .. }
                if status.code() == Code::PermissionDenied && status.message().contains("disabled"))
    }

    /// Returns the reason if the error concerns one thing only, so that the others can go on.
    pub(crate) fn into_reason(self) -> Result<String, Self> {
        match self {
            Self::Refused(reason) => Ok(reason),
            Self::Call {
                method: "Import",
                status,
                ..
            } if matches!(
                status.code(),
                Code::InvalidArgument
                    | Code::FailedPrecondition
                    | Code::AlreadyExists
                    | Code::Internal
            ) =>
            {
                Ok(status.message().to_owned())
            }
            Self::Call { .. }
                if self.is(Code::DataLoss)
                    || self.is(Code::Internal)
                    || self.is(Code::InvalidArgument) =>
            {
                Ok(self.to_string())
            }
            Self::Call { .. } => Err(self),
        }
    }
}

/// Turns NOT_FOUND into `None`.
pub(crate) fn found<T>(result: Result<T, Error>) -> Result<Option<T>, Error> {
    match result {
        Err(error) if error.is(Code::NotFound) => Ok(None),
        other => other.map(Some),
    }
}

/// Turns the lack of a feature into an empty answer.
pub(crate) fn or_none<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    match result {
        Err(error) if error.is_missing_feature() => Ok(T::default()),
        other => other,
    }
}

/// A namespace of a cluster.
pub struct Server {
    connection: Box<dyn Connection>,
    address: String,
    namespace: String,
    interval: Cell<Duration>,
    next_call_at: Cell<Option<Instant>>,
    calls: Cell<u64>,
    step_interval: Cell<Duration>,
    next_step_at: Cell<Option<Instant>>,
    has_answered: Cell<bool>,
}

impl std::fmt::Debug for Server {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.address)
    }
}

impl Server {
    pub fn new(connection: Box<dyn Connection>, address: &str, namespace: &str) -> Self {
        Self {
            connection,
            address: address.to_owned(),
            namespace: namespace.to_owned(),
            interval: Cell::default(),
            next_call_at: Cell::default(),
            calls: Cell::default(),
            step_interval: Cell::default(),
            next_step_at: Cell::default(),
            has_answered: Cell::default(),
        }
    }

    pub fn address(&self) -> &str {
        &self.address
    }

    pub(crate) fn namespace(&self) -> String {
        self.namespace.clone()
    }

    pub(crate) fn calls(&self) -> u64 {
        self.calls.get()
    }

    pub(crate) fn limit_rate(&self, calls_per_second: u32) {
        self.interval
            .set(Duration::from_secs(1) / calls_per_second.max(1));
    }

    pub(crate) fn limit_steps(&self, steps_per_second: u32) {
        self.step_interval
            .set(Duration::from_secs(1) / steps_per_second);
    }

    /// Calls the method whose request this is, until it succeeds or is refused.
    pub(crate) async fn call<M: Name, A: Name + Default>(&self, request: M) -> Result<A, Error> {
        let service = match M::PACKAGE {
            "temporal.api.workflowservice.v1" => "WorkflowService",
            "temporal.api.operatorservice.v1" => "OperatorService",
            _ => "AdminService",
        };
        let method = M::NAME.trim_end_matches("Request");
        let path = format!("/{}.{service}/{method}", M::PACKAGE);
        let failed = |status| Error::Call {
            address: self.address.clone(),
            method,
            status,
        };
        let answer = self
            .call_encoded(&path, request.encode_to_vec().into())
            .await
            .map_err(failed)?;
        A::decode(causes::cut::<A>(answer)).map_err(|error| {
            failed(Status::data_loss(format!(
                "the answer cannot be read: {error}"
            )))
        })
    }

    async fn call_encoded(
        &self,
        path: &str,
        request: bytes::Bytes,
    ) -> Result<bytes::Bytes, Status> {
        let (began, mut pause) = (Instant::now(), PAUSES.0);
        loop {
            self.wait_for_turn().await;
            let patience = if self.has_answered.get() {
                PATIENCE
            } else {
                FIRST_PATIENCE
            };
            let attempt = self.connection.call(path.to_owned(), request.clone());
            let answer = timeout(ATTEMPT_LIMIT.min(2 * patience), attempt).await;
            let answer =
                answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("no answer in time")));
            match answer {
                Err(status) if is_temporary(&status) && began.elapsed() < patience => {
                    sleep(pause).await
                }
                answer => {
                    self.has_answered.set(true);
                    return answer;
                }
            }
            pause = PAUSES.1.min(2 * pause);
        }
    }

    async fn wait_for_turn(&self) {
        self.calls.set(self.calls.get() + 1);
        take_turn(&self.next_call_at, self.interval.get(), BURST).await;
    }

    /// Applies a step that names no run.
    pub(crate) async fn import(&self, id: &str, step: Step) -> Result<ImportOutcome, Error> {
        self.import_run(ImportRequest {
            id: id.to_owned(),
            step: Some(step),
            ..ImportRequest::default()
        })
        .await
    }

    pub(crate) async fn import_run(
        &self,
        mut request: ImportRequest,
    ) -> Result<ImportOutcome, Error> {
        request.namespace = self.namespace();
        let bytes = request.encoded_len();
        if bytes > REQUEST_BYTES_MAX {
            return Err(Error::Refused(format!(
                "its description has {bytes} bytes, and a request takes {REQUEST_BYTES_MAX}"
            )));
        }
        for _ in 0..STEPS_MAX {
            take_turn(&self.next_step_at, self.step_interval.get(), Duration::ZERO).await;
            let answer: ImportResponse = self.call(request.clone()).await?;
            if answer.outcome() != ImportOutcome::Again {
                return Ok(answer.outcome());
            }
        }
        Err(Error::Refused(
            "its older copy comes back again and again; does another import run?".to_owned(),
        ))
    }

    pub(crate) async fn describe_import(
        &self,
        runs: Vec<ImportedRun>,
    ) -> Result<DescribeImportResponse, Error> {
        let count = runs.len();
        let answer: DescribeImportResponse = self
            .call(DescribeImportRequest {
                namespace: self.namespace(),
                runs,
            })
            .await?;
        match answer.runs.len() == count {
            true => Ok(answer),
            false => Err(Error::Refused(format!(
                "{} has not described each run",
                self.address
            ))),
        }
    }
}

async fn take_turn(next_at: &Cell<Option<Instant>>, interval: Duration, ahead: Duration) {
    let now = Instant::now();
    let at = next_at.get().map_or(now, |at| at.max(now));
    next_at.set(Some(at + interval));
    if at > now + ahead {
        sleep_until(at).await;
    }
}

fn is_temporary(status: &Status) -> bool {
    // A broken connection has a cause, and one of several codes.
    std::error::Error::source(status).is_some()
        || matches!(
            status.code(),
            Code::Unavailable
                | Code::ResourceExhausted
                | Code::DeadlineExceeded
                | Code::Aborted
                | Code::Cancelled
        )
}
