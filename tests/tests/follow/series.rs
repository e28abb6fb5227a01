//! A series with its follower, and the load whose calls a restore must have.

use serde_json::Value;
use std::ffi::OsStr;
use std::process::Command;
use std::time::{Duration, SystemTime};
use steadfast_proto::temporal::common::v1::{WorkflowExecution, WorkflowType};
use steadfast_proto::temporal::taskqueue::v1::TaskQueue;
use steadfast_proto::temporal::workflowservice::v1 as wire;
use steadfast_test_nodes::{free_ports, restore};
use steadfast_tests::client::Client;
use steadfast_tests::cluster::{Cluster, binary};
use steadfast_tests::command::Answer;
use steadfast_tests::program::Program;
use steadfast_tests::{Error, wait_for};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tonic::{Code, Request};

pub(super) const LIMIT: Duration = Duration::from_secs(60);
pub(super) const NAMESPACE: &str = "shop";
pub(super) const NODE_OPTIONS: [&str; 2] = ["--namespace", NAMESPACE];

pub(super) fn text(time: SystemTime) -> String {
    prost_types::Timestamp::from(time).to_string()
}

pub(super) struct Series {
    pub(super) place: String,
    /// The environment of each command.
    pub(super) variables: Vec<(String, String)>,
    metrics_address: String,
}

impl Series {
    pub(super) fn at(place: impl ToString) -> Result<Self, Error> {
        Ok(Self {
            place: place.to_string(),
            variables: Vec::new(),
            metrics_address: format!("127.0.0.1:{}", free_ports(1)?[0]),
        })
    }

    fn command(&self, words: &[impl AsRef<OsStr>]) -> Result<Command, Error> {
        let mut command = Command::new(binary()?);
        command.args(words).envs(self.variables.iter().cloned());
        Ok(command)
    }

    pub(super) async fn run(&self, words: &[impl AsRef<OsStr>]) -> Result<Answer, Error> {
        let mut command = self.command(words)?;
        let output = steadfast_net::blocking(move || command.output()).await??;
        Ok(Answer {
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
            code: output.status.code(),
        })
    }

    /// Starts a follower that knows one node, and waits until the series can be restored.
    pub(super) async fn follow(&self, address: &str, options: &[&str]) -> Result<Program, Error> {
        let mut command = self.command(&["backup", "--follow", "--into", &self.place])?;
        command.args(["--address", address]).args(options);
        command.args(["--metrics-address", &self.metrics_address]);
        let mut follower = Program::start("the follower", &mut command)?;
        follower.wait_for_line("following cluster", LIMIT).await?;
        Ok(follower)
    }

    pub(super) async fn metric(&self, name: &str) -> Result<f64, Error> {
        let page = steadfast_net::http_get::get(&self.metrics_address, "/metrics", LIMIT).await?;
        let (page, prefix) = (String::from_utf8_lossy(&page.1), "steadfast_follow_");
        let value = page.lines().find_map(|line| {
            let rest = line.strip_prefix(prefix)?.strip_prefix(name)?;
            rest.trim().parse().ok()
        });
        value.ok_or_else(|| Error::Program(format!("no {name} in {page}")))
    }

    pub(super) async fn wait_for_metric(&self, name: &str, above: f64) -> Result<(), Error> {
        wait_for(LIMIT, async || match self.metric(name).await? {
            value if value > above => Ok(()),
            value => Err(Error::TimedOut(format!("{name} is {value}"))),
        })
        .await
    }

    pub(super) async fn wait_until_stored(&self, time: SystemTime) -> Result<(), Error> {
        let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap();
        self.wait_for_metric("stored_timestamp_seconds", since.as_secs_f64())
            .await
    }

    /// Tries a restore for the addresses of a cluster, into its folder.
    pub(super) async fn try_restore(&self, to: &Cluster, more: &[&str]) -> Result<Answer, Error> {
        let (nodes, out): (Vec<_>, _) = (to.nodes().collect(), to.folder().join("restored"));
        let mut words = restore("test", self.place.as_ref(), &out, &nodes);
        words.extend(more.iter().map(ToString::to_string));
        words.push("--output=json".to_owned());
        self.run(&words).await
    }

    /// Restores a cluster of one node, and starts it.
    pub(super) async fn restore(&self, more: &[&str]) -> Result<(Cluster, Value), Error> {
        let mut cluster = Cluster::new(1, &[])?;
        let result = self.try_restore(&cluster, more).await?.succeeded()?;
        let out = cluster.folder().join("restored");
        assert_eq!(std::fs::read_dir(&out)?.count(), 1, "a download is left");
        cluster.move_data_dir(1, out.join("node-1"));
        cluster.restart(1)?;
        cluster.wait_ready(1).await?;
        Ok((cluster, result.json()?))
    }

    pub(super) async fn refusal(&self, more: &[&str]) -> Result<String, Error> {
        let cluster = Cluster::new(1, &[])?;
        let line = self.try_restore(&cluster, more).await?.refused()?;
        assert!(!cluster.folder().join("restored/node-1").exists());
        Ok(line)
    }
}

/// A start of a workflow that the cluster has acknowledged.
#[derive(Debug, Clone)]
pub(super) struct Call {
    id: String,
    pub(super) began_at: SystemTime,
    pub(super) answered_at: SystemTime,
}

/// Starts workflows until it is dropped.
pub(super) struct Load {
    calls: watch::Receiver<Vec<Call>>,
    task: JoinHandle<()>,
}

impl Load {
    pub(super) fn start(cluster: &Cluster) -> Self {
        let addresses: Vec<&str> = cluster.nodes().map(|(_, node)| &*node.grpc).collect();
        let (client, (log, calls)) = (Client::new(&addresses), watch::channel(Vec::new()));
        let task = tokio::spawn(async move {
            loop {
                if let Ok(call) = start_workflow(&client).await {
                    log.send_modify(|calls| calls.push(call));
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        });
        Self { calls, task }
    }

    /// Waits for some more calls, and returns a time after them.
    pub(super) async fn go_on(&mut self) -> Result<SystemTime, Error> {
        let goal = self.calls.borrow().len() + 10;
        let reached = self.calls.wait_for(|calls| calls.len() >= goal);
        match tokio::time::timeout(LIMIT, reached).await {
            Ok(Ok(_)) => Ok(SystemTime::now()),
            Ok(Err(_)) | Err(_) => Err(Error::TimedOut("no call succeeds".to_owned())),
        }
    }

    pub(super) fn end(self) -> Vec<Call> {
        self.calls.borrow().clone()
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) async fn start_workflow(client: &Client) -> Result<Call, Error> {
    let (id, began_at) = (uuid::Uuid::new_v4().to_string(), SystemTime::now());
    let mut request = Request::new(wire::StartWorkflowExecutionRequest {
        namespace: NAMESPACE.to_owned(),
        workflow_id: id.clone(),
        workflow_type: Some(WorkflowType {
            name: "order".to_owned(),
        }),
        task_queue: Some(TaskQueue {
            name: "nobody".to_owned(),
            ..TaskQueue::default()
        }),
        request_id: id.clone(),
        ..Default::default()
    });
    request.set_timeout(Duration::from_secs(5));
    let mut service = client.service().await?;
    service.start_workflow_execution(request).await?;
    Ok(Call {
        id,
        began_at,
        answered_at: SystemTime::now(),
    })
}

/// Returns how many of these workflows a cluster has, and how many it lacks.
pub(super) async fn count(
    cluster: &Cluster,
    calls: impl IntoIterator<Item = &Call>,
) -> Result<(usize, usize), Error> {
    let (mut service, mut counts) = (cluster.service(1).await?, (0, 0));
    for call in calls {
        let request = wire::DescribeWorkflowExecutionRequest {
            namespace: NAMESPACE.to_owned(),
            execution: Some(WorkflowExecution {
                workflow_id: call.id.clone(),
                run_id: String::new(),
            }),
        };
        match service.describe_workflow_execution(request).await {
            Ok(_) => counts.0 += 1,
            Err(status) if status.code() == Code::NotFound => counts.1 += 1,
            Err(status) => return Err(status.into()),
        }
    }
    Ok(counts)
}

/// Requires each call that was acknowledged before a time.
pub(super) async fn require_calls(
    cluster: &Cluster,
    calls: &[Call],
    until: SystemTime,
) -> Result<(), Error> {
    let before = calls.iter().filter(|call| call.answered_at < until);
    let (found, missing) = count(cluster, before).await?;
    assert!(found > 0 && missing == 0, "{missing} lost, {found} found");
    Ok(())
}
