//! The client: starts workflows, sends them signals, queries and updates, and waits for their results.
//!
//! [`Client`] takes and returns Rust types. Below it, [`RawClient`] and [`RawWorker`] take Temporal's own
//! messages.

mod activity;
pub mod batch;
mod calls;
pub mod command;
mod connection;
pub mod deployment;
mod eager;
pub mod endpoint;
mod error;
mod handle;
mod info;
mod interceptor;
mod list;
mod measured;
mod options;
mod profile;
mod query;
mod raw;
mod reset;
mod result;
mod retry;
pub mod schedule;
mod start;
mod update;
mod worker;

pub use activity::{ActivityHandle, HeartbeatAnswer};
pub use calls::ClientInterceptor;
pub use connection::{ConnectOptions, Pem, TlsOptions};
pub use error::{
    CallError, CreateScheduleError, QueryError, ResetError, StartBatchJobError, StartError,
    UpdateError, UpdateWithStartError, WorkflowError,
};
pub use handle::WorkflowHandle;
pub use info::{WorkflowDescription, WorkflowExecutionInfo};
pub use interceptor::{Answer, Next};
pub use list::WorkflowCount;
pub use measured::Measured;
pub use options::{Memo, Priority, StartOptions, VersioningOverride};
pub use profile::{ClientProfile, ProfileError};
pub use raw::{
    ClientError, RawClient, Service, decode_history, execution, payloads, wait_for_close,
};
pub use reset::{ResetOptions, ResetReapplyExcludeType, ResetTarget};
pub use retry::{RetryOptions, may_retry};
pub(crate) use retry::{is_transient, too_long};
pub(crate) use start::Attachments;
pub use update::{UpdateHandle, UpdateOptions};
pub use worker::{ActivityTask, RawWorker, WorkflowTask};

use crate::converter::DataConverter;
use calls::Calls;
pub(crate) use eager::{EagerSlot, EagerWorker, EagerWorkers};
use std::sync::Arc;
use std::time::Duration;

/// [`Client::connect`] waits this long for the first answer.
const CONNECT_LIMIT: Duration = Duration::from_secs(10);

/// A client of one namespace of a cluster. Clones share its connections.
///
/// When a node does not answer, a call goes to the next address, and it is retried as [`RetryOptions`]
/// say. Starts, signals and updates carry ids, so that the server does a repeated one only once. A call
/// that ends something, such as [`WorkflowHandle::terminate`], may return [`CallError::is_not_found`] when
/// the answer to an earlier try was lost.
#[derive(Debug, Clone)]
pub struct Client {
    calls: Arc<Calls>,
    eager: Arc<EagerWorkers>,
}

/// Options of a client.
#[derive(Clone, Default)]
pub struct ClientOptions {
    data: DataConverter,
    retry: RetryOptions,
    interceptors: Vec<Arc<dyn ClientInterceptor>>,
    identity: Option<String>,
}

impl std::fmt::Debug for ClientOptions {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("ClientOptions")
            .field("data", &self.data)
            .field("retry", &self.retry)
            .field("interceptors", &self.interceptors.len())
            .finish()
    }
}

impl ClientOptions {
    /// Returns the default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets how values and failures travel: formats, compression, encryption.
    pub fn data_converter(mut self, data: DataConverter) -> Self {
        self.data = data;
        self
    }

    /// Sets how calls are retried.
    pub fn retry(mut self, retry: RetryOptions) -> Self {
        self.retry = retry;
        self
    }

    /// Adds an interceptor. The first one added sees a call first.
    pub fn interceptor(mut self, interceptor: impl ClientInterceptor) -> Self {
        self.interceptors.push(Arc::new(interceptor));
        self
    }

    /// Sets the name that histories and lists of pollers show for this program; by default `PID@HOST`.
    pub fn identity(mut self, identity: impl Into<String>) -> Self {
        self.identity = Some(identity.into());
        self
    }
}

impl Client {
    /// Connects to a cluster with the default options: `Client::connect(&["127.0.0.1:7233"], "default")`.
    /// Name all nodes: when one does not answer, calls go to the next.
    ///
    /// # Errors
    /// [`ClientError`] when an address is not `HOST:PORT`, or when no node answers within 10 s.
    pub async fn connect(
        addresses: &[impl AsRef<str>],
        namespace: &str,
    ) -> Result<Client, ClientError> {
        Self::connect_with(addresses, namespace, &ConnectOptions::default()).await
    }

    /// As [`Client::connect`], with TLS, an API key or more headers.
    ///
    /// # Errors
    /// [`ClientError`], also when an option cannot be used.
    pub async fn connect_with(
        addresses: &[impl AsRef<str>],
        namespace: &str,
        options: &ConnectOptions,
    ) -> Result<Client, ClientError> {
        let addresses = owned(addresses);
        let raw = RawClient::connect_with(&addresses, namespace, CONNECT_LIMIT, options).await?;
        Ok(Client::new(raw, ClientOptions::default()))
    }

    /// Makes a client that connects at its first call: for programs that may start before the cluster.
    ///
    /// # Errors
    /// [`ClientError`] when an address is not `HOST:PORT`.
    #[doc(alias = "connect_lazy")]
    pub fn lazy(addresses: &[impl AsRef<str>], namespace: &str) -> Result<Client, ClientError> {
        let raw = RawClient::new(&owned(addresses), namespace, addresses.len())?;
        Ok(Client::new(raw, ClientOptions::default()))
    }

    /// Makes a client with these options over a raw one.
    pub fn new(raw: RawClient, options: ClientOptions) -> Client {
        let ClientOptions {
            data,
            retry,
            interceptors,
            identity,
        } = options;
        let raw = match identity {
            Some(identity) => raw.with_identity(&identity),
            None => raw,
        };
        Client {
            calls: Arc::new(Calls {
                raw,
                data,
                retry,
                interceptors,
            }),
            eager: Arc::default(),
        }
    }

    /// Returns the client below, which takes Temporal's own messages.
    pub fn raw(&self) -> &RawClient {
        &self.calls.raw
    }

    /// Returns the converter of values and failures.
    pub fn data_converter(&self) -> &DataConverter {
        &self.calls.data
    }

    /// Returns the namespace of all calls.
    pub fn namespace(&self) -> &str {
        self.calls.raw.namespace()
    }

    /// Returns the name that histories show for this program.
    pub fn identity(&self) -> &str {
        self.calls.raw.identity()
    }

    /// Returns the workers that take the first workflow task from the answer to an eager start.
    pub(crate) fn eager_workers(&self) -> &EagerWorkers {
        &self.eager
    }
}

fn owned(addresses: &[impl AsRef<str>]) -> Vec<String> {
    let addresses = addresses.iter().map(AsRef::as_ref);
    addresses.map(str::to_owned).collect()
}
