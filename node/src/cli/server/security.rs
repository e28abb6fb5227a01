//! The options of `steadfast server` for TLS, access control and the audit log.

use crate::cli::Failure;
use regex_lite::Regex;
use std::path::PathBuf;
use std::sync::Arc;
use steadfast_net::{ClientAuth, KeyFiles, Plaintext, Tls, TlsFiles};
use steadfast_raft::Watchdog;
use steadfast_server::access::api_key::AdminKeys;
use steadfast_server::access::{Access, Audit, Jwt, JwtOptions, KeySource, Security};
use steadfast_server::notification::Secrets;

/// Whether clients need a certificate.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum ClientCertificates {
    #[default]
    Off,
    /// A certificate that a client shows must be valid.
    Optional,
    Required,
}

/// Who may connect without TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum AllowPlaintext {
    None,
    Clients,
    /// Clients and other nodes.
    All,
}

/// The files are read again every five seconds, and on SIGHUP.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "TLS and access control")]
pub(super) struct SecurityArgs {
    /// Use TLS with a node's folder of `steadfast certs`; the options below replace single files
    #[arg(long, env = "STEADFAST_TLS_DIR", value_name = "DIR")]
    tls_dir: Option<PathBuf>,
    /// Show this certificate to clients, on the gRPC and HTTP ports
    #[arg(long, env = "STEADFAST_TLS_CERT", value_name = "FILE")]
    tls_cert: Option<PathBuf>,
    /// Read the key of --tls-cert from this file
    #[arg(long, env = "STEADFAST_TLS_KEY", value_name = "FILE")]
    tls_key: Option<PathBuf>,
    /// Ask clients for a certificate
    #[arg(
        long,
        env = "STEADFAST_TLS_CLIENT_AUTH",
        default_value = "off",
        value_name = "MODE"
    )]
    tls_client_auth: ClientCertificates,
    /// Accept client certificates of these CAs
    #[arg(long, env = "STEADFAST_TLS_CLIENT_CA", value_name = "FILE")]
    tls_client_ca: Option<PathBuf>,
    /// Show this certificate to other nodes. It must name the hosts of this node's addresses
    #[arg(long, env = "STEADFAST_PEER_TLS_CERT", value_name = "FILE")]
    peer_tls_cert: Option<PathBuf>,
    /// Read the key of --peer-tls-cert from this file
    #[arg(long, env = "STEADFAST_PEER_TLS_KEY", value_name = "FILE")]
    peer_tls_key: Option<PathBuf>,
    /// Accept nodes with a certificate of these CAs. They must sign no other certificates
    #[arg(long, env = "STEADFAST_PEER_TLS_CA", value_name = "FILE")]
    peer_tls_ca: Option<PathBuf>,
    /// Accept connections without TLS too, while a running cluster moves to TLS
    #[arg(
        long,
        env = "STEADFAST_ALLOW_PLAINTEXT",
        default_value = "none",
        value_name = "WHO"
    )]
    allow_plaintext: AllowPlaintext,
    /// Require an API key or a JWT with the right role for each call
    #[arg(long, env = "STEADFAST_ACCESS_CONTROL")]
    access_control: bool,
    /// Accept each line of this file as the API key of a system admin
    #[arg(long, env = "STEADFAST_ADMIN_KEY_FILE", value_name = "FILE")]
    admin_key_file: Option<PathBuf>,
    /// Accept JWTs that are signed with a key of this JWKS; repeatable
    #[arg(
        long,
        env = "STEADFAST_JWT_KEYS",
        value_delimiter = ',',
        value_name = "URL|FILE"
    )]
    jwt_keys: Vec<KeySource>,
    /// Accept only JWTs with this `aud`
    #[arg(long, env = "STEADFAST_JWT_AUDIENCE", value_name = "TEXT")]
    jwt_audience: Option<String>,
    /// Accept only JWTs with this `iss`
    #[arg(long, env = "STEADFAST_JWT_ISSUER", value_name = "TEXT")]
    jwt_issuer: Option<String>,
    /// Read the roles from this claim, a list of NAMESPACE:ROLE
    #[arg(
        long,
        env = "STEADFAST_JWT_PERMISSIONS_CLAIM",
        default_value = "permissions",
        value_name = "NAME"
    )]
    jwt_permissions_claim: String,
    /// Read each permission with this regular expression, which has the groups `namespace` and `role`
    #[arg(long, env = "STEADFAST_JWT_PERMISSIONS_REGEX", value_name = "REGEX", value_parser = regex)]
    jwt_permissions_regex: Option<Regex>,
    /// Sign notifications with each line of this file: whsec_ and a secret in Base64
    #[arg(long, env = "STEADFAST_NOTIFICATION_SECRET_FILE", value_name = "FILE")]
    notification_secret_file: Option<PathBuf>,
    /// Append a line of JSON to this file for each change and each refused call; - for standard output
    #[arg(long, env = "STEADFAST_AUDIT_LOG", value_name = "FILE")]
    audit_log: Option<PathBuf>,
    /// Also serve the web page and the HTTP API under these names; `*.NAME` covers all below NAME.
    /// Not needed with --access-control
    #[arg(long, env = "STEADFAST_HTTP_ALLOWED_HOSTS", value_delimiter = ',', value_name = "NAME",
          value_parser = steadfast_server::http::host_pattern)]
    http_allowed_hosts: Vec<String>,
    /// Serve only health checks and metrics at the HTTP port, without the web page and the HTTP API
    #[arg(long, env = "STEADFAST_HTTP_MONITORING_ONLY")]
    http_monitoring_only: bool,
}

fn regex(text: &str) -> Result<Regex, String> {
    let regex = Regex::new(text).map_err(|error| error.to_string())?;
    let has = |group| regex.capture_names().any(|name| name == Some(group));
    match has("namespace") && has("role") {
        true => Ok(regex),
        false => Err("it needs the groups (?P<namespace>…) and (?P<role>…)".to_owned()),
    }
}

fn usage<T>(text: &str) -> Result<T, Failure> {
    Err(Failure::Usage(text.to_owned()))
}

impl SecurityArgs {
    /// Checks the options, and reads their files.
    pub(super) fn load(&self, watchdog: &Watchdog) -> Result<Security, Failure> {
        let tls = self.tls_files()?.map(Tls::load).transpose();
        let tls = tls.map_err(|error| Failure::Usage(error.to_string()))?;
        let access = self.access(tls.is_some())?.map(Arc::new);
        let audit = self.audit_log.as_ref().map(|path| {
            Audit::start(path, watchdog).map_err(|error| {
                Failure::Usage(format!(
                    "cannot write the audit log {}: {error}",
                    path.display()
                ))
            })
        });
        let audit = audit.transpose()?;
        let mut security = Security::default();
        (security.tls, security.access, security.audit) = (tls, access, audit);
        security.http_allowed_hosts = self.http_allowed_hosts.clone();
        security.http_monitoring_only = self.http_monitoring_only;
        let secrets = self.notification_secret_file.as_deref().map(Secrets::load);
        security.notification_secrets = secrets.transpose()?;
        Ok(security)
    }

    fn tls_files(&self) -> Result<Option<TlsFiles>, Failure> {
        let file = |given: &Option<PathBuf>, name| {
            given
                .clone()
                .or_else(|| Some(self.tls_dir.as_ref()?.join(name)))
        };
        let server = match (
            file(&self.tls_cert, "server.pem"),
            file(&self.tls_key, "server.key"),
        ) {
            (Some(certificate), Some(key)) => Some(KeyFiles { certificate, key }),
            (None, None) => None,
            (Some(_), None) | (None, Some(_)) => {
                return usage("give both --tls-cert and --tls-key");
            }
        };
        let client_auth = match (self.tls_client_auth, file(&self.tls_client_ca, "ca.pem")) {
            (ClientCertificates::Off, _) if self.tls_client_ca.is_some() => {
                return usage("--tls-client-ca needs --tls-client-auth optional or required");
            }
            (ClientCertificates::Off, _) => ClientAuth::Off,
            _ if server.is_none() => {
                return usage("--tls-client-auth needs --tls-cert or --tls-dir");
            }
            (ClientCertificates::Optional, Some(ca)) => ClientAuth::Optional(ca),
            (ClientCertificates::Required, Some(ca)) => ClientAuth::Required(ca),
            (_, None) => return usage("--tls-client-auth needs --tls-client-ca"),
        };
        let peer = [
            file(&self.peer_tls_cert, "peer.pem"),
            file(&self.peer_tls_key, "peer.key"),
            file(&self.peer_tls_ca, "peer-ca.pem"),
        ];
        match peer {
            [Some(certificate), Some(key), Some(peer_ca)] => Ok(Some(TlsFiles {
                server,
                client_auth,
                peer: KeyFiles { certificate, key },
                peer_ca,
                plaintext: match self.allow_plaintext {
                    AllowPlaintext::None => Plaintext::Nobody,
                    AllowPlaintext::Clients => Plaintext::Clients,
                    AllowPlaintext::All => Plaintext::All,
                },
            })),
            [None, None, None] if server.is_none() => Ok(None),
            _ => usage(
                "TLS needs --peer-tls-cert, --peer-tls-key and --peer-tls-ca, or --tls-dir; \
                 `steadfast certs` makes these files",
            ),
        }
    }

    fn access(&self, has_tls: bool) -> Result<Option<Access>, Failure> {
        let has_jwt = !self.jwt_keys.is_empty();
        let checks_claims = self.jwt_audience.is_some() || self.jwt_issuer.is_some();
        if !has_jwt && (checks_claims || self.jwt_permissions_regex.is_some()) {
            return usage("the options for JWTs need --jwt-keys");
        }
        if !self.access_control {
            // A node that seems protected must not be open.
            return match has_jwt || self.admin_key_file.is_some() {
                true => usage("--admin-key-file and --jwt-keys need --access-control"),
                false => Ok(None),
            };
        }
        if !has_tls || self.allow_plaintext == AllowPlaintext::All {
            return usage(
                "--access-control needs TLS between the nodes (--tls-dir, without --allow-plaintext \
                 all), or anybody could act as a node",
            );
        }
        let admin_keys = self.admin_key_file.as_deref().map(AdminKeys::load);
        let admin_keys = admin_keys.transpose()?;
        if !has_jwt && admin_keys.as_ref().is_none_or(AdminKeys::is_empty) {
            tracing::warn!("no key is in --admin-key-file, so only stored API keys are accepted");
        }
        let files = self.jwt_keys.iter().try_for_each(KeySource::check_file);
        files.map_err(Failure::Usage)?;
        let jwt = has_jwt.then(|| JwtOptions {
            sources: self.jwt_keys.clone(),
            audience: self.jwt_audience.clone(),
            issuer: self.jwt_issuer.clone(),
            permissions_claim: self.jwt_permissions_claim.clone(),
            permissions_regex: self.jwt_permissions_regex.clone(),
        });
        Ok(Some(Access {
            admin_keys,
            jwt: jwt.map(Jwt::new),
        }))
    }
}

/// Returns what others can do at the addresses beyond this machine, if anything is unprotected.
pub(super) fn exposure(security: &Security) -> Option<&'static str> {
    let files = security.tls.as_ref().map(Tls::files);
    let Some(files) = files.filter(|files| files.plaintext != Plaintext::All) else {
        return Some("without TLS: whoever reaches these addresses can read and change everything");
    };
    let has_plaintext = files.server.is_none() || files.plaintext == Plaintext::Clients;
    let needs_certificate = matches!(files.client_auth, ClientAuth::Required(_)) && !has_plaintext;
    match (
        security.access.is_some() || needs_certificate,
        has_plaintext,
    ) {
        (false, _) => Some("without --access-control: each client can read and change everything"),
        (true, true) => {
            Some("without TLS for clients: their keys and payloads can be read on the way")
        }
        (true, false) => None,
    }
}
