//! TLS and access control of `steadfast dev`, with certificates that it makes itself.

use crate::cli::Failure;
use crate::cli::certs::{self, CertsArgs};
use crate::cli::remote::first_line;
use crate::cli::server::ClientCertificates;
use std::path::{Path, PathBuf};
use steadfast_net::Dialer;
use steadfast_sdk::client::{ConnectOptions, Pem, TlsOptions};

const HOST: &str = "127.0.0.1";

/// The options of `steadfast dev` for TLS and access control.
#[derive(Debug, Clone, Default, clap::Args)]
pub(super) struct SecureArgs {
    /// Use TLS, with certificates in the data directory, and print the variables for clients
    #[arg(long, env = "STEADFAST_TLS")]
    tls: bool,
    /// Ask clients for a certificate; implies --tls
    #[arg(
        long,
        env = "STEADFAST_TLS_CLIENT_AUTH",
        default_value = "off",
        value_name = "MODE"
    )]
    tls_client_auth: ClientCertificates,
    /// Require an API key with the right role for each call; implies --tls
    #[arg(long, env = "STEADFAST_ACCESS_CONTROL")]
    access_control: bool,
}

/// What the nodes and their clients need. By default, they use plaintext.
#[derive(Debug, Default)]
pub(super) struct Secured {
    pub(super) node_options: Vec<String>,
    /// For the HTTP ports.
    pub(super) dialer: Dialer,
    pub(super) client: ConnectOptions,
    /// Variables for clients, with their values as a shell reads them.
    pub(super) exports: Vec<(&'static str, String)>,
}

impl SecureArgs {
    /// Makes or renews the certificates.
    pub(super) fn prepare(&self, data_dir: &Path) -> Result<Secured, Failure> {
        let asks = self.tls_client_auth != ClientCertificates::Off;
        if !(self.tls || asks || self.access_control) {
            return Ok(Secured::default());
        }
        let dir = data_dir.join("certs");
        certs::write(&CertsArgs {
            certs_dir: dir.clone(),
            host: vec![HOST.to_owned()],
            name: Vec::new(),
            client: Vec::new(),
            days: 365,
        })?;
        let mut secured = Secured {
            node_options: vec![format!("--tls-dir={}", dir.join(HOST).display())],
            dialer: Dialer::Trusting(dir.join("ca.pem")),
            ..Secured::default()
        };
        let mut tls = TlsOptions::default();
        let mut export = |name, file: &str| -> Option<Pem> {
            let path: PathBuf = dir.join(file);
            secured.exports.push((name, quoted(&path)));
            Some(Pem::File(path))
        };
        tls.ca = export("TEMPORAL_TLS_SERVER_CA_CERT_PATH", "ca.pem");
        if asks {
            tls.certificate = export("TEMPORAL_TLS_CLIENT_CERT_PATH", "client.pem");
            tls.key = export("TEMPORAL_TLS_CLIENT_KEY_PATH", "client.key");
            let mode = format!("--tls-client-auth={:?}", self.tls_client_auth);
            secured.node_options.push(mode.to_lowercase());
        }
        secured.client.tls = Some(tls);
        if self.access_control {
            let file = dir.join("admin-key");
            secured.client.api_key = Some(first_line(&steadfast_server::config::read_text(&file)?));
            let options = [
                "--access-control".to_owned(),
                format!("--admin-key-file={}", file.display()),
            ];
            secured.node_options.extend(options);
            let value = format!("\"$(cat {})\"", quoted(&file));
            secured.exports.push(("TEMPORAL_API_KEY", value));
        }
        Ok(secured)
    }
}

fn quoted(path: &Path) -> String {
    format!("'{}'", path.display().to_string().replace('\'', r"'\''"))
}
