//! The real S3 server of a run, and the command `backup --follow` that writes into it.

mod relay;

pub(super) use relay::{Gate, Relay, Step};

use super::nemesis::Failure;
use super::{TestMachineError, io};
use crate::archive::Objects;
use crate::evidence::Violation;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use steadfast_net::http_get::get;
use steadfast_objects::{Options, StoreError, list_all};
use steadfast_test_nodes::{Process, S3Server, free_ports, write_into};

/// The follower prints this when it has begun. From then on it must outlive all faults.
const FOLLOWS: &str = "following cluster";
const STORED_UNTIL: &str = "steadfast_follow_stored_timestamp_seconds ";

/// How a program reaches the store.
#[derive(Debug, Clone)]
pub(super) struct Access {
    pub(super) url: String,
    pub(super) variables: Vec<(String, String)>,
}

#[derive(Debug)]
pub(super) struct ObjectStore {
    server: S3Server,
    pub(super) relay: Relay,
    pub(super) of_nodes: Access,
    /// The URL of the backups and the pieces of the log.
    pub(super) series: String,
    binary: PathBuf,
    follower: Option<Process>,
    metrics_address: String,
    log: PathBuf,
    /// Where the output of the running follower begins in the log.
    log_from: usize,
}

impl ObjectStore {
    pub(super) async fn start(
        binary: &Path,
        scratch: &Path,
        logs: &Path,
    ) -> Result<Self, TestMachineError> {
        let server = S3Server::start(scratch).map_err(io("the S3 server"))?;
        let relay = Relay::listen(server.port()).await;
        let relay = relay.map_err(io("the relay of the S3 server"))?;
        let mut variables = server.variables();
        let endpoint = format!("http://127.0.0.1:{}", relay.port);
        variables.push(("AWS_ENDPOINT_URL".into(), endpoint));
        let port = free_ports(1).map_err(io("a free port"))?[0];
        Ok(Self {
            of_nodes: Access {
                url: server.url("histories"),
                variables,
            },
            series: server.url("series"),
            server,
            relay,
            binary: binary.to_owned(),
            follower: None,
            metrics_address: format!("127.0.0.1:{port}"),
            log: logs.join("follower.log"),
            log_from: 0,
        })
    }

    /// Returns a command of `steadfast` that reaches the store.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new(&self.binary);
        command.envs(self.of_nodes.variables.iter().cloned());
        command
    }

    /// Kills the server and starts it again. The gate stays closed.
    pub(super) fn crash(&mut self) -> Result<(), TestMachineError> {
        self.server.kill().map_err(io("kill the S3 server"))?;
        self.relay.set(Gate::Closed);
        self.server.restart().map_err(io("start the S3 server"))
    }

    pub(super) fn kill_follower(&mut self) {
        self.follower = None;
    }

    /// Starts the follower if it does not run, as a supervisor does. It may end only before it follows.
    pub(super) fn supervise(&mut self, addresses: &[String]) -> Result<(), Failure> {
        let ended = self.follower.as_mut().map(Process::ended).transpose();
        let ended = ended.map_err(io("the follower"))?;
        if ended == Some(None) {
            return Ok(());
        }
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        let output = log.get(self.log_from..).unwrap_or_default();
        if let Some(status) = ended.flatten()
            && (status.code() != Some(1) || output.contains(FOLLOWS))
        {
            let what = format!("the follower ended, {status}: {output}");
            return Err(Violation::new("the_follower_runs", what).into());
        }
        self.log_from = log.len();
        let mut command = self.command();
        command
            .args(["backup", "--follow", "--into", &self.series])
            .args(["--address", &addresses.join(",")])
            .args(["--metrics-address", &self.metrics_address])
            .args(crate::tls::client_option());
        let log = File::options().create(true).append(true).open(&self.log);
        let command = log.and_then(|log| write_into(&mut command, log));
        let follower = command.and_then(|command| Process::spawn("the follower", command));
        self.follower = Some(follower.map_err(io("steadfast backup --follow"))?);
        Ok(())
    }

    /// Returns the time since 1970 up to which the series can be restored, as the follower reports it.
    pub(super) async fn stored_until(&self) -> Option<Duration> {
        let page = get(&self.metrics_address, "/metrics", Duration::from_secs(2)).await;
        let page = String::from_utf8(page.ok()?.1).ok()?;
        let seconds = page.lines().find_map(|it| it.strip_prefix(STORED_UNTIL))?;
        Duration::try_from_secs_f64(seconds.parse().ok()?).ok()
    }

    /// Reads the objects of one cluster.
    pub(super) async fn objects_of(&self, cluster_id: &str) -> Result<Objects, TestMachineError> {
        let failed = |error| TestMachineError::Tool(format!("read the objects: {error}"));
        let options = Options {
            variables: self.server.variables().into_iter().collect(),
            ..Options::default()
        };
        let store = steadfast_objects::open(&self.of_nodes.url, &options).map_err(failed)?;
        let listed = list_all(&*store, &format!("packs/{cluster_id}")).await;
        let mut objects = Objects::new();
        for object in listed.map_err(failed)? {
            match store.get(&object.name, None).await {
                Ok(bytes) => drop(objects.insert(object.name, bytes)),
                Err(StoreError::NotFound(_)) => {}
                Err(error) => return Err(failed(error)),
            }
        }
        Ok(objects)
    }
}
