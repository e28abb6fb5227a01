//! A cluster on this machine that stops when it is dropped.

use super::To;
use crate::program::cargo;
use crate::{say, target_dir};
use serde_json::Value;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;
use steadfast_test_nodes::{Process, dev};

const START_LIMIT: Duration = Duration::from_secs(90);
/// `steadfast dev` itself kills its nodes after ten seconds.
const STOP_LIMIT: Duration = Duration::from_secs(20);

/// The program that `STEADFAST_BIN` names.
pub(super) fn given_program() -> Option<PathBuf> {
    std::env::var_os("STEADFAST_BIN").map(PathBuf::from)
}

/// The program that is measured: `STEADFAST_BIN`, or the build for packages.
pub(super) fn program() -> PathBuf {
    given_program().unwrap_or_else(|| target_dir().join("dist/steadfast"))
}

/// Builds the program that is measured, unless one is given.
pub(super) fn build() -> Result<(), String> {
    if given_program().is_some() {
        return Ok(());
    }
    say("building the profile `dist`, which takes long ...");
    cargo("build --profile dist --locked -p steadfast")
}

/// Runs a command, and returns the JSON that it prints.
pub(super) fn json_output(command: &mut Command) -> Result<Value, String> {
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.map_err(|error| format!("{command:?}: {error}"))?;
    let text = String::from_utf8_lossy(&output.stdout);
    serde_json::from_str(text.trim()).map_err(|error| format!("{command:?}: {error}: {text}"))
}

/// A running node.
pub(super) struct Node {
    pub(super) pid: u32,
    /// `HOST:PORT` of health and metrics.
    pub(super) http: String,
    pub(super) data_dir: PathBuf,
}

/// `steadfast dev` on a data directory of its own.
pub(crate) struct Cluster {
    program: PathBuf,
    dir: PathBuf,
    dev: Process,
    file: Value,
    /// More options for each command.
    client_options: Vec<String>,
    /// Whether the data stays after the cluster has stopped.
    is_kept: bool,
}

impl Cluster {
    /// Starts a cluster of the measured program, and waits until it serves.
    pub(super) fn start() -> Result<Cluster, String> {
        Self::of(program(), target_dir().join("bench-data"))
    }

    /// Starts a cluster of this program in this folder, and waits until it serves.
    pub(crate) fn of(program: PathBuf, dir: PathBuf) -> Result<Cluster, String> {
        Self::with_options(program, dir, &[])
    }

    /// As [`Cluster::start`], with more options of `steadfast dev`.
    pub(super) fn start_with(options: &[&str]) -> Result<Cluster, String> {
        Self::with_options(program(), target_dir().join("bench-data"), options)
    }

    /// As [`Cluster::of`], with more options of `steadfast dev`.
    pub(crate) fn with_options(
        program: PathBuf,
        dir: PathBuf,
        options: &[&str],
    ) -> Result<Cluster, String> {
        if dir.exists() {
            std::fs::remove_dir_all(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;
        }
        Self::on_data(program, dir, options, false)
    }

    /// Starts a cluster on the data that the folder has, if any.
    pub(super) fn on_data(
        program: PathBuf,
        dir: PathBuf,
        options: &[&str],
        is_kept: bool,
    ) -> Result<Cluster, String> {
        let mut cluster = Self::launch(Command::new(program), dir, options)?;
        cluster.is_kept = is_kept;
        Ok(cluster)
    }

    /// Starts the measured program in a new folder, with more options and environment variables.
    pub(super) fn with_variables(
        dir: PathBuf,
        options: &[&str],
        variables: &[(String, String)],
    ) -> Result<Cluster, String> {
        let mut command = Command::new(program());
        command.envs(variables.iter().cloned());
        Self::launch(command, dir, options)
    }

    fn launch(mut command: Command, dir: PathBuf, options: &[&str]) -> Result<Cluster, String> {
        // The file of an earlier run would name processes that have ended.
        std::fs::remove_file(dir.join("dev.json")).ok();
        dev(&mut command, &dir, 0)
            .args(options)
            .env("STEADFAST_LOG_LEVEL", "warn")
            .stdout(Stdio::null());
        let json = |text: &str| serde_json::from_str(text).ok();
        let started = Process::spawn("steadfast dev", &mut command).and_then(|mut dev| {
            let file = dev.wait_for_file(&dir.join("dev.json"), START_LIMIT, json)?;
            Ok((dev, file))
        });
        let (dev, file) = started.map_err(|error| error.to_string())?;
        Ok(Cluster {
            program: command.get_program().into(),
            dir,
            dev,
            file,
            client_options: Vec::new(),
            is_kept: false,
        })
    }

    /// Starts a cluster with TLS and access control. Its commands use a key of the replicated state.
    pub(super) fn secured(program: PathBuf, dir: PathBuf) -> Result<Cluster, String> {
        let mut cluster = Self::with_options(program, dir.clone(), &["--access-control"])?;
        let file = |option: &str, name: &str| format!("{option}={}", dir.join(name).display());
        let ca = file("--tls-ca-path", "certs/ca.pem");
        cluster.client_options = vec![ca.clone(), file("--api-key-file", "certs/admin-key")];
        let address = format!("--address={}", cluster.address(To::Proxy)?);
        let roles = "--role=default:write,temporal-system:read";
        let made = cluster.output(&[
            "key",
            "create",
            "--owner=bench",
            roles,
            "--output=json",
            &address,
        ])?;
        let key = made["key"].as_str().unwrap_or_default();
        std::fs::write(dir.join("key"), key).map_err(|error| error.to_string())?;
        cluster.client_options = vec![ca, file("--api-key-file", "key")];
        Ok(cluster)
    }

    /// Measures this cluster with the commands of another program.
    pub(super) fn driven_by(mut self, program: PathBuf) -> Cluster {
        self.program = program;
        self
    }

    pub(super) fn dev_json(&self) -> PathBuf {
        self.dir.join("dev.json")
    }

    /// Reads `dev.json` again, which names the new processes of restarted nodes.
    pub(super) fn reload(&mut self) -> Result<(), String> {
        let path = self.dev_json();
        let json = |text: &str| serde_json::from_str(text).ok();
        let file = self.dev.wait_for_file(&path, START_LIMIT, json);
        self.file = file.map_err(|error| error.to_string())?;
        Ok(())
    }

    /// Runs a command of the program, and returns the JSON that it prints.
    pub(super) fn output(&self, args: &[&str]) -> Result<Value, String> {
        let mut command = Command::new(&self.program);
        json_output(command.args(args).args(&self.client_options))
    }

    /// `HOST:PORT` of a node, or of the proxy.
    pub(super) fn address(&self, to: To) -> Result<String, String> {
        let front = self.file["grpc"].as_str().unwrap_or_default();
        let status = self.output(&["cluster", "status", "--output", "json", "--address", front])?;
        let leads = |node: &&Value| node["id"] == status["leader"];
        let nodes = self.file["nodes"]
            .as_array()
            .ok_or("dev.json has no nodes")?;
        let node = match to {
            To::Proxy => return Ok(front.to_string()),
            To::Leader => nodes.iter().find(leads),
            To::Follower => nodes.iter().find(|node| !leads(node)),
        };
        let address = node.and_then(|node| node["grpc"].as_str());
        address
            .map(String::from)
            .ok_or_else(|| "the cluster has no leader".to_string())
    }

    /// Sets a key of the dynamic configuration to a JSON value.
    pub(super) fn set_config(&self, key: &str, value: &str) -> Result<(), String> {
        let address = format!("--address={}", self.addresses());
        let set = ["cluster", "config", "set", key, value];
        self.output(&[&set[..], &["--output=json", &address]].concat())
            .map(drop)
    }

    /// Returns the node that leads.
    pub(super) fn leader(&self) -> Result<Node, String> {
        let leader = self.address(To::Leader)?;
        let addresses = self.addresses();
        let mut nodes = addresses.split(',').zip(self.nodes()?);
        let found = nodes.find(|(address, _)| *address == leader);
        Ok(found.ok_or("the cluster has no leader")?.1)
    }

    /// Runs `steadfast bench` once.
    pub(super) fn measure(&self, to: To, options: &[&str]) -> Result<Value, String> {
        let address = self.address(to)?;
        let path = self.dev_json();
        let path = path.to_string_lossy();
        let fixed = ["bench", "--output", "json", "--address", &address];
        let args = [&fixed, options, &["--dev-json", &path]].concat();
        self.output(&args)
    }

    /// Returns the addresses of the nodes for clients, separated by commas.
    pub(crate) fn addresses(&self) -> String {
        let nodes = self.file["nodes"].as_array();
        let address = |node: &Value| node["grpc"].as_str().map(String::from);
        let addresses: Vec<String> = nodes.into_iter().flatten().filter_map(address).collect();
        addresses.join(",")
    }

    /// Returns the nodes' processes, HTTP addresses and data directories.
    pub(super) fn nodes(&self) -> Result<Vec<Node>, String> {
        let nodes = self.file["nodes"].as_array();
        let node = |node: &Value| {
            Some(Node {
                pid: u32::try_from(node["pid"].as_u64()?).ok()?,
                http: node["http"].as_str()?.to_string(),
                data_dir: node["data_dir"].as_str()?.into(),
            })
        };
        let nodes: Option<Vec<Node>> = nodes.into_iter().flatten().map(node).collect();
        nodes
            .filter(|nodes| !nodes.is_empty())
            .ok_or_else(|| "dev.json has no nodes".to_string())
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // The process may have ended by itself.
        self.dev.stop(STOP_LIMIT).ok();
        if !self.is_kept {
            std::fs::remove_dir_all(&self.dir).ok();
        }
    }
}
