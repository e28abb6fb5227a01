//! A cluster with TLS and access control, and the namespaces `own` and `other`.

use std::path::PathBuf;
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_net::http_get::HttpConnection;
use steadfast_proto::temporal::common::v1::WorkflowType;
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_proto::temporal::workflowservice::v1::workflow_service_client::WorkflowServiceClient;
use steadfast_sdk::client::{ConnectOptions, Measured, Pem, TlsOptions};
use steadfast_tests::cluster::Cluster;
use steadfast_tests::command::{Answer, steadfast};
use steadfast_tests::sdk_settings::create_certificates;
use steadfast_tests::{Error, wait_for};
use tonic::{Code, Request, Status};

pub(crate) const LIMIT: Duration = Duration::from_secs(40);

pub(crate) type Service = WorkflowServiceClient<Measured>;

pub(crate) struct Secured {
    pub(crate) cluster: Cluster,
    pub(crate) certs: PathBuf,
    pub(crate) admin_key: String,
}

impl Secured {
    pub(crate) async fn start(count: u64, more: &[&str]) -> Self {
        let mut cluster = Cluster::new(count, &["--namespace", "own,other"]).unwrap();
        let certs = cluster.folder().join("certs");
        create_certificates(&certs).await.unwrap();
        let tls = format!("--tls-dir={}/127.0.0.1", certs.display());
        let key = format!("--admin-key-file={}/admin-key", certs.display());
        for id in 1..=count {
            cluster.set_options(id, &[&[&*tls, &key, "--access-control"], more].concat());
            cluster.restart(id).unwrap();
        }
        let admin_key = std::fs::read_to_string(certs.join("admin-key")).unwrap();
        let admin_key = admin_key.trim().to_owned();
        let secured = Self {
            cluster,
            certs,
            admin_key,
        };
        for id in 1..=count {
            secured.wait_ready(id).await;
        }
        secured
    }

    pub(crate) async fn wait_ready(&self, id: u64) {
        let is_ready = async || match self.page(id, "/health/ready", "").await {
            Ok((200, _)) => Ok(()),
            _ => Err(Error::TimedOut(self.cluster.output(id))),
        };
        wait_for(LIMIT, is_ready).await.unwrap();
    }

    /// Gets a page by HTTPS. An empty key is not sent.
    pub(crate) async fn page(
        &self,
        id: u64,
        path: &str,
        key: &str,
    ) -> Result<(u16, String), Error> {
        let dialer = Dialer::Trusting(self.certs.join("ca.pem"));
        let address = &self.cluster.addresses(id).http;
        let mut connection = HttpConnection::dial(&dialer, address, LIMIT).await?;
        if !key.is_empty() {
            connection = connection.with_key(key)?;
        }
        let (code, body) = connection.get(path, LIMIT).await?;
        Ok((code, String::from_utf8_lossy(&body).into_owned()))
    }

    /// Returns the leader and a follower.
    pub(crate) async fn roles(&self) -> [u64; 2] {
        let status = self
            .run(1, &["cluster", "status", "--output", "json"])
            .await;
        let leader = status.json().unwrap()["leader"].as_u64().unwrap();
        [leader, leader % 3 + 1]
    }

    /// Runs a command against a node, with the admin key. It must succeed.
    pub(crate) async fn run(&self, id: u64, args: &[&str]) -> Answer {
        let address = format!("--address={}", self.cluster.addresses(id).grpc);
        let ca = format!("--tls-ca-path={}/ca.pem", self.certs.display());
        let key = format!("--api-key-file={}/admin-key", self.certs.display());
        let answer = steadfast(&[args, &[&address, &ca, &key]].concat()).await;
        answer.unwrap().succeeded().unwrap()
    }

    /// Creates a key whose owner is named like its role.
    pub(crate) async fn key(&self, id: u64, role: &str) -> String {
        let args = ["key", "create", "--owner", role, "--role", role];
        self.run(id, &args).await.out.trim().to_owned()
    }

    pub(crate) fn options(&self, key: &str) -> ConnectOptions {
        let (mut options, mut tls) = (ConnectOptions::default(), TlsOptions::default());
        tls.ca = Some(Pem::File(self.certs.join("ca.pem")));
        options.tls = Some(tls);
        options.api_key = (!key.is_empty()).then(|| key.to_owned());
        options
    }

    pub(crate) fn connection(&self, id: u64, key: &str) -> Measured {
        let address = &self.cluster.addresses(id).grpc;
        self.options(key).connection(address).unwrap()
    }

    pub(crate) fn service(&self, id: u64, key: &str) -> Service {
        Service::new(self.connection(id, key))
    }
}

/// Returns the reason if access control has refused the call.
pub(crate) fn denial<T>(answer: &Result<T, Status>) -> Option<&str> {
    let status = answer.as_ref().err()?;
    let reason = status.message().strip_prefix("Request unauthorized. ")?;
    assert_eq!(status.code(), Code::PermissionDenied);
    Some(reason)
}

pub(crate) fn queue() -> Option<TaskQueue> {
    Some(TaskQueue {
        name: "orders".to_owned(),
        ..Default::default()
    })
}

pub(crate) fn start(namespace: &str, workflow_id: &str) -> wire::StartWorkflowExecutionRequest {
    wire::StartWorkflowExecutionRequest {
        namespace: namespace.to_owned(),
        workflow_id: workflow_id.to_owned(),
        workflow_type: Some(WorkflowType {
            name: "Order".to_owned(),
        }),
        task_queue: queue(),
        workflow_task_timeout: Some(prost_types::Duration {
            seconds: 120,
            nanos: 0,
        }),
        request_id: workflow_id.to_owned(),
        ..Default::default()
    }
}

pub(crate) fn poll(namespace: &str) -> Request<wire::PollWorkflowTaskQueueRequest> {
    let mut request = Request::new(wire::PollWorkflowTaskQueueRequest {
        namespace: namespace.to_owned(),
        task_queue: queue(),
        identity: uuid::Uuid::new_v4().to_string(),
        ..Default::default()
    });
    request.set_timeout(2 * LIMIT);
    request
}

pub(crate) fn describe(namespace: &str) -> wire::DescribeNamespaceRequest {
    wire::DescribeNamespaceRequest {
        namespace: namespace.to_owned(),
        ..Default::default()
    }
}
