//! The served RPCs, and a client that tells refusals from faults.

use crate::generated_requests::as_bytes::AsBytes;
use crate::generated_requests::site::Sites;
use bytes::Bytes;
use prost_reflect::{DescriptorPool, MethodDescriptor};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use steadfast_proto::{ADMIN_DESCRIPTORS, TEMPORAL_DESCRIPTORS};
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

/// What takes longer than this hangs, even on a busy machine.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
/// The deadline of a call that may wait for something that never happens.
pub(crate) const SHORT_WAIT: Duration = Duration::from_millis(2_200);
pub(crate) const PAUSE: Duration = Duration::from_millis(20);
/// A busy machine or the end of an old connection causes these errors, and clients retry them.
const TRANSIENT: [&str; 5] = [
    "operation was canceled",
    "no leader",
    "not the leader",
    "the outcome is unknown",
    "too many requests are on their way",
];

pub(crate) static POOL: LazyLock<DescriptorPool> = LazyLock::new(|| {
    let both = [TEMPORAL_DESCRIPTORS, ADMIN_DESCRIPTORS].concat();
    DescriptorPool::decode(&*both).unwrap()
});

const ADMIN: &str = "steadfast.admin.v1.AdminService";
/// The RPCs of the AdminService that get requests. Most others would change the cluster itself.
const OF_ADMIN: [&str; 1] = ["DescribeLimits"];

/// Every RPC that has a handler, by name.
pub(crate) static RPCS: LazyLock<BTreeMap<String, Rpc>> = LazyLock::new(|| {
    let handlers = include_str!("../../../node/server/src/api/service.rs");
    let mut rpcs = BTreeMap::new();
    for service in [
        "temporal.api.workflowservice.v1.WorkflowService",
        "temporal.api.operatorservice.v1.OperatorService",
        ADMIN,
    ] {
        for method in POOL.get_service_by_name(service).unwrap().methods() {
            if service == ADMIN && !OF_ADMIN.contains(&method.name()) {
                continue;
            }
            let row = format!("({}) ->", method.input().name());
            if handlers
                .lines()
                .any(|line| line.contains(&row) && !line.contains("!("))
            {
                let sites = Sites::of(&method.input());
                rpcs.insert(method.name().to_owned(), Rpc { method, sites });
            }
        }
    }
    rpcs
});

pub(crate) struct Rpc {
    pub(crate) method: MethodDescriptor,
    pub(crate) sites: Sites,
}

impl Rpc {
    pub(crate) fn name(&self) -> &str {
        self.method.name()
    }

    /// Returns whether the name contains one of these words.
    pub(crate) fn is(&self, words: &str) -> bool {
        words.split(' ').any(|word| self.name().contains(word))
    }

    /// Returns whether the request has one of these fields.
    pub(crate) fn has(&self, fields: &str) -> bool {
        let (request, mut fields) = (self.method.input(), fields.split(' '));
        fields.any(|field| request.get_field_by_name(field).is_some())
    }

    pub(crate) fn only_reads(&self) -> bool {
        self.is("Get List Describe Count Scan")
    }

    /// Returns whether the answer may wait for a worker or a task.
    pub(crate) fn waits(&self) -> bool {
        self.is("Poll QueryWorkflow")
            || self.has("wait_policy wait_new_event long_poll_token operations")
    }

    /// A request with more fields gets more cases.
    pub(crate) fn cases_per_round(&self) -> u64 {
        3 + self.sites.count() as u64 / 12
    }
}

/// Why a call or a case did not succeed.
#[derive(Debug)]
pub(crate) enum Stop {
    /// The server said no, which harms nobody.
    Refused(Box<Status>),
    /// The server is wrong.
    Fault(String),
}

/// Turns a refusal into `None`.
pub(crate) fn unless_refused<T>(result: Result<T, Stop>) -> Result<Option<T>, Stop> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(Stop::Refused(_)) => Ok(None),
        Err(fault @ Stop::Fault(_)) => Err(fault),
    }
}

/// A client of one node.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) node: u64,
    pub(crate) channel: Channel,
    /// Whether the cluster follows the rules of an older engine version.
    pub(crate) has_old_rules: bool,
}

impl Caller {
    /// Makes a call. Only a deadline below [`PATIENCE`] may pass.
    pub(crate) async fn call(
        &self,
        rpc: &Rpc,
        request: Bytes,
        deadline: Duration,
    ) -> Result<Bytes, Stop> {
        let begun = Instant::now();
        loop {
            let status = match Box::pin(self.send(rpc, request.clone(), deadline)).await {
                Ok(answer) => return Ok(answer),
                Err(status) => status,
            };
            let text = status.message();
            let is_transient = TRANSIENT.iter().any(|start| text.starts_with(start));
            if is_transient && begun.elapsed() < PATIENCE {
                tokio::time::sleep(10 * PAUSE).await;
                continue;
            }
            let is_fault = match status.code() {
                _ if text.starts_with("h2 protocol error") && status.code() != Code::Cancelled => {
                    true
                }
                Code::Cancelled | Code::DeadlineExceeded => deadline == PATIENCE,
                Code::Internal => !text.starts_with("grpc: error unmarshalling"),
                Code::Unavailable => !rpc.is("RemoteCluster") && !text.contains("aborted"),
                Code::Unknown | Code::DataLoss => true,
                _ => is_transient,
            };
            return Err(if is_fault {
                Stop::Fault(format!("{}: {:?}: {text:.300}", rpc.name(), status.code()))
            } else {
                Stop::Refused(Box::new(status))
            });
        }
    }

    async fn send(&self, rpc: &Rpc, request: Bytes, deadline: Duration) -> Result<Bytes, Status> {
        let client = tonic::client::Grpc::new(self.channel.clone());
        // This is the limit of the official SDKs.
        let mut client = client.max_decoding_message_size(128 << 20);
        let ready = client.ready().await;
        ready.map_err(|error| Status::unknown(error.to_string()))?;
        let mut request = Request::new(request);
        request.set_timeout(deadline);
        let service = rpc.method.parent_service();
        let path = format!("/{}/{}", service.full_name(), rpc.name());
        let answer = client.unary(request, path.parse().unwrap(), AsBytes).await;
        Ok(answer?.into_inner())
    }
}
