//! How a command reaches a cluster. Flags go before `TEMPORAL_*`, and these before `temporal.toml`,
//! as in Temporal's own command.

use crate::cli::Failure;
use crate::cli::cluster::ASK_LIMIT;
use std::path::PathBuf;
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_net::http_get::HttpConnection;
use steadfast_proto::internal::admin::v1::admin_service_client::AdminServiceClient;
use steadfast_proto::temporal::workflowservice::v1::DescribeNamespaceRequest;
use steadfast_sdk::client::{ClientProfile, ConnectOptions, Measured, Pem, Service};
use steadfast_server::config;

/// Options of each command that connects to a cluster.
#[derive(Debug, Clone, Default, clap::Args)]
#[command(next_help_heading = "Connection (also read from TEMPORAL_* and temporal.toml)")]
pub struct RemoteArgs {
    /// Use this profile of temporal.toml
    #[arg(long, global = true, env = "STEADFAST_PROFILE", value_name = "NAME")]
    pub profile: Option<String>,
    /// Use TLS, or with =false do not. An API key and each option below switch it on
    #[arg(long, global = true, env = "STEADFAST_TLS", num_args = 0..=1, require_equals = true,
          default_missing_value = "true", value_name = "BOOL")]
    pub tls: Option<bool>,
    /// Trust the CAs of this file instead of the system's
    #[arg(
        long,
        global = true,
        env = "STEADFAST_TLS_CA_PATH",
        value_name = "FILE"
    )]
    pub tls_ca_path: Option<PathBuf>,
    /// Show this client certificate
    #[arg(
        long,
        global = true,
        env = "STEADFAST_TLS_CERT_PATH",
        value_name = "FILE"
    )]
    pub tls_cert_path: Option<PathBuf>,
    /// Read the key of the client certificate from this file
    #[arg(
        long,
        global = true,
        env = "STEADFAST_TLS_KEY_PATH",
        value_name = "FILE"
    )]
    pub tls_key_path: Option<PathBuf>,
    /// Expect this name in the server's certificate, instead of the host of the address
    #[arg(
        long,
        global = true,
        env = "STEADFAST_TLS_SERVER_NAME",
        value_name = "NAME"
    )]
    pub tls_server_name: Option<String>,
    /// Read the API key from the first line of this file
    #[arg(
        long,
        global = true,
        env = "STEADFAST_API_KEY_FILE",
        value_name = "FILE"
    )]
    pub api_key_file: Option<PathBuf>,
}

/// The variables of Temporal's command from before its profiles, and today's names.
const OLDER_NAMES: [(&str, &str); 3] = [
    ("TEMPORAL_TLS_CERT", "TEMPORAL_TLS_CLIENT_CERT"),
    ("TEMPORAL_TLS_KEY", "TEMPORAL_TLS_CLIENT_KEY"),
    ("TEMPORAL_TLS_CA", "TEMPORAL_TLS_SERVER_CA_CERT"),
];

impl RemoteArgs {
    /// Returns the settings. `addresses` replaces those of the profile unless it is empty.
    pub(crate) fn resolve(&self, addresses: &[String]) -> Result<ClientProfile, Failure> {
        let mut variables = ClientProfile::variables();
        let flags = [&self.tls_cert_path, &self.tls_key_path, &self.tls_ca_path];
        for ((older, name), flag) in OLDER_NAMES.into_iter().zip(flags) {
            let path = flag.as_ref().map(|path| path.display().to_string());
            let path = path.or(variables.remove(older)).map(|path| ("PATH", path));
            let data = variables.remove(&format!("{older}_DATA"));
            if let Some((form, value)) = path.or(data.map(|data| ("DATA", data))) {
                variables.retain(|known, _| !known.starts_with(name));
                variables.insert(format!("{name}_{form}"), value);
            }
        }
        let key = self.api_key_file.as_deref().map(config::read_text);
        let key = key.transpose()?;
        for (name, flag) in [
            ("TEMPORAL_PROFILE", self.profile.clone()),
            ("TEMPORAL_TLS", self.tls.map(|tls| tls.to_string())),
            ("TEMPORAL_TLS_SERVER_NAME", self.tls_server_name.clone()),
            ("TEMPORAL_API_KEY", key.map(|text| first_line(&text))),
        ] {
            variables.extend(flag.map(|value| (name.to_owned(), value)));
        }
        let profile = ClientProfile::from_variables(&variables);
        let mut profile = profile.map_err(|error| Failure::Usage(error.to_string()))?;
        if !addresses.is_empty() {
            profile.addresses = addresses.to_vec();
        }
        for address in &mut profile.addresses {
            *address = address.replace("{namespace}", &profile.namespace);
        }
        Ok(profile)
    }
}

pub(crate) fn first_line(text: &str) -> String {
    text.trim().lines().next().unwrap_or_default().to_owned()
}

/// Returns a connection to the HTTP port of a node, with the CA file and the key of `options`.
pub(crate) async fn http(
    options: &ConnectOptions,
    address: &str,
    limit: Duration,
) -> std::io::Result<HttpConnection> {
    let dialer = match options.tls.as_ref().map(|tls| &tls.ca) {
        None => Dialer::Plaintext,
        Some(Some(Pem::File(ca))) => Dialer::Trusting(ca.clone()),
        Some(Some(Pem::Text(_)) | None) => Dialer::Public,
    };
    let open = HttpConnection::dial(&dialer, address, limit).await?;
    match &options.api_key {
        Some(key) => open.with_key(key),
        None => Ok(open),
    }
}

/// A client of one node's AdminService. It remembers its options, for the other nodes.
#[derive(Debug, Clone)]
pub(crate) struct Admin {
    pub(crate) client: AdminServiceClient<Measured>,
    pub(crate) options: ConnectOptions,
    pub(crate) address: String,
}

impl Admin {
    /// Connects at the first call.
    pub(crate) fn new(options: &ConnectOptions, address: &str) -> Result<Self, Failure> {
        let connection = options.connection(address);
        let connection = connection.map_err(|error| Failure::Usage(error.to_string()))?;
        Ok(Self {
            client: AdminServiceClient::new(connection),
            options: options.clone(),
            address: address.to_owned(),
        })
    }
}

impl std::ops::Deref for Admin {
    type Target = AdminServiceClient<Measured>;
    fn deref(&self) -> &Self::Target {
        &self.client
    }
}

impl std::ops::DerefMut for Admin {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.client
    }
}

/// Returns whether the server says within [`ASK_LIMIT`] that the namespace does not exist.
pub(super) async fn lacks_namespace(mut service: Service, namespace: &str) -> bool {
    let request = DescribeNamespaceRequest {
        namespace: namespace.to_owned(),
        ..Default::default()
    };
    let described = tokio::time::timeout(ASK_LIMIT, service.describe_namespace(request)).await;
    matches!(described, Ok(Err(status)) if status.code() == tonic::Code::NotFound)
}

/// Returns the error of a call to an address, with the cause if there was no connection.
pub(crate) fn failure(address: &str, status: &tonic::Status) -> Failure {
    let causes = std::iter::successors(std::error::Error::source(status), |cause| cause.source());
    let connects = causes
        .clone()
        .any(|cause| cause.is::<tonic::ConnectError>());
    Failure::Failed(match causes.last() {
        Some(cause) if cause.to_string().contains("NoApplicationProtocol") => {
            format!("{address} is a Raft port; use the gRPC port of the node (7233 by default)")
        }
        Some(cause) if connects => format!("cannot connect to {address}: {cause}"),
        Some(_) | None if status.message().is_empty() => {
            format!("{address} is not the gRPC port of a node (7233 by default)")
        }
        Some(_) | None => format!("{address}: {}", status.message()),
    })
}
