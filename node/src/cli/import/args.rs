//! The options of `steadfast import`.

use crate::cli::remote::{RemoteArgs, first_line};
use crate::cli::{Failure, Output};
use std::collections::BTreeMap;
use std::path::PathBuf;
use steadfast_sdk::client::{ClientProfile, ConnectOptions};
use steadfast_server::config;

/// Options of `steadfast import`.
#[derive(Debug, Clone, clap::Args)]
#[command(group = clap::ArgGroup::new("mode").args(["check", "release", "abort", "file"]))]
pub(crate) struct ImportArgs {
    /// Copy from this Temporal server, or from these nodes of another cluster
    #[arg(long, env = "STEADFAST_FROM", value_delimiter = ',', value_name = "HOST:PORT",
          value_parser = config::peer_address, conflicts_with = "file")]
    pub(super) from: Vec<String>,
    /// Copy into the cluster of these nodes, instead of TEMPORAL_ADDRESS or 127.0.0.1:7233
    #[arg(long, env = "STEADFAST_ADDRESS", value_delimiter = ',',
          value_name = "HOST:PORT", value_parser = config::peer_address)]
    pub(super) address: Vec<String>,
    /// Move this namespace. Files go into it, or into TEMPORAL_NAMESPACE or `default`
    #[arg(long, env = "STEADFAST_NAMESPACE")]
    pub(super) namespace: Option<String>,
    /// Change nothing; say what is there, and what cannot move
    #[arg(long, env = "STEADFAST_CHECK")]
    pub(super) check: bool,
    /// Compare the copy with the source, and let it run if they agree
    #[arg(long, env = "STEADFAST_RELEASE")]
    pub(super) release: bool,
    /// Release although something differs, cannot move, or cannot be compared
    #[arg(long, env = "STEADFAST_FORCE", requires = "release", conflicts_with_all = ["check", "abort", "file"])]
    pub(super) force: bool,
    /// Remove a copy that is not released
    #[arg(long, env = "STEADFAST_ABORT")]
    pub(super) abort: bool,
    /// Pause the schedules of the source. Their copies are not paused, and catch up after the release
    #[arg(long, env = "STEADFAST_PAUSE_SCHEDULES", conflicts_with_all = ["mode", "unpause_schedules"])]
    pub(super) pause_schedules: bool,
    /// Copy nothing; unpause the schedules of the source that an import has paused
    #[arg(long, env = "STEADFAST_UNPAUSE_SCHEDULES", conflicts_with_all = ["check", "release", "file"])]
    pub(super) unpause_schedules: bool,
    /// Make at most this many calls a second to the source; by default 1000 to Temporal, 10000 to Steadfast
    #[arg(long, env = "STEADFAST_RATE", value_name = "CALLS", value_parser = clap::value_parser!(u32).range(1..))]
    pub(super) rate: Option<u32>,
    /// Use only the public API of the source, also if its AdminService is allowed
    #[arg(long, env = "STEADFAST_PUBLIC_API")]
    pub(super) public_api: bool,
    /// Also copy the limits of this task queue, which no execution uses; repeatable
    #[arg(long, env = "STEADFAST_TASK_QUEUE", value_name = "NAME")]
    pub(super) task_queue: Vec<String>,
    /// Print the result as text or json
    #[arg(long, env = "STEADFAST_OUTPUT", default_value = "text")]
    pub(super) output: Output,
    /// Import these histories in JSON, or exports of Temporal Cloud, into a namespace that serves
    #[arg(long, env = "STEADFAST_FILE", value_name = "FILE", num_args = 1.., help_heading = "Files")]
    pub(super) file: Vec<PathBuf>,
    /// Give the history this workflow id
    #[arg(long, env = "STEADFAST_WORKFLOW_ID", value_name = "ID", help_heading = "Files",
          conflicts_with_all = ["from", "release", "abort"])]
    pub(super) workflow_id: Option<String>,
    /// Give the history this run id
    #[arg(long, env = "STEADFAST_RUN_ID", value_name = "UUID", help_heading = "Files",
          conflicts_with_all = ["from", "release", "abort"])]
    pub(super) run_id: Option<String>,
    /// Take the history of an open run too, and pause it
    #[arg(long, env = "STEADFAST_OPEN", help_heading = "Files", conflicts_with_all = ["from", "release", "abort"])]
    pub(super) open: bool,
    #[command(flatten)]
    pub(super) source: SourceArgs,
    #[command(flatten)]
    pub(super) remote: RemoteArgs,
}

/// How the command reaches the source. `TEMPORAL_*` and `temporal.toml` describe the target, so the
/// source never gets their key.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "Connection to the source")]
pub(super) struct SourceArgs {
    /// Use TLS, or with =false do not. An API key and each option below switch it on
    #[arg(long, env = "STEADFAST_FROM_TLS", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", value_name = "BOOL")]
    from_tls: Option<bool>,
    /// Trust the CAs of this file instead of the system's
    #[arg(long, env = "STEADFAST_FROM_TLS_CA_PATH", value_name = "FILE")]
    from_tls_ca_path: Option<String>,
    /// Show this client certificate
    #[arg(long, env = "STEADFAST_FROM_TLS_CERT_PATH", value_name = "FILE")]
    from_tls_cert_path: Option<String>,
    /// Read the key of the client certificate from this file
    #[arg(long, env = "STEADFAST_FROM_TLS_KEY_PATH", value_name = "FILE")]
    from_tls_key_path: Option<String>,
    /// Expect this name in the source's certificate, instead of the host of the address
    #[arg(long, env = "STEADFAST_FROM_TLS_SERVER_NAME", value_name = "NAME")]
    from_tls_server_name: Option<String>,
    /// Read the API key from the first line of this file
    #[arg(long, env = "STEADFAST_FROM_API_KEY_FILE", value_name = "FILE")]
    from_api_key_file: Option<PathBuf>,
}

impl SourceArgs {
    pub(super) fn options(&self) -> Result<ConnectOptions, Failure> {
        let key = self
            .from_api_key_file
            .as_deref()
            .map(config::read_text)
            .transpose()?;
        let given = [
            ("TEMPORAL_TLS", self.from_tls.map(|tls| tls.to_string())),
            (
                "TEMPORAL_TLS_SERVER_CA_CERT_PATH",
                self.from_tls_ca_path.clone(),
            ),
            (
                "TEMPORAL_TLS_CLIENT_CERT_PATH",
                self.from_tls_cert_path.clone(),
            ),
            (
                "TEMPORAL_TLS_CLIENT_KEY_PATH",
                self.from_tls_key_path.clone(),
            ),
            (
                "TEMPORAL_TLS_SERVER_NAME",
                self.from_tls_server_name.clone(),
            ),
            ("TEMPORAL_API_KEY", key.map(|text| first_line(&text))),
        ];
        let variables: BTreeMap<_, _> = given
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect();
        let profile = ClientProfile::from_variables(&variables);
        Ok(profile
            .map_err(|error| Failure::Usage(format!("the options of the source: {error}")))?
            .connection)
    }
}
