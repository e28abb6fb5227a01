//! What a port knows about the other end of a connection.

use crate::dial::server_name;
use crate::tls::KEY_KINDS;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use tokio_rustls::rustls::client::verify_server_name;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::server::ParsedCertificate;

/// Tells the connections of a port apart.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct ConnectionId(pub u64);

/// The other end of a connection. Each request has it in its extensions.
#[derive(Debug, Clone)]
pub struct Origin {
    pub id: ConnectionId,
    pub address: SocketAddr,
    /// The handshake sets this before the first byte of a request is read.
    pub(crate) trust: Arc<OnceLock<Trust>>,
}

impl Origin {
    #[must_use]
    pub fn trust(&self) -> &Trust {
        const BEFORE_HANDSHAKE: &Trust = &Trust::Refused(Refusal::Plaintext);
        self.trust.get().unwrap_or(BEFORE_HANDSHAKE)
    }
}

/// The result of a handshake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Trust {
    /// Peers may use plaintext, so this end may be a peer or a client.
    Unchecked,
    /// The end has a certificate of the peers' CA.
    Peer(PeerCertificate),
    /// A client, with the subject of its certificate if it has one.
    Client(Option<String>),
    /// The port must answer each request with this error. It does not end the handshake instead,
    /// because most clients would then report only a broken connection.
    Refused(Refusal),
}

impl Trust {
    /// Returns whether the end may do what only nodes do.
    #[must_use]
    pub fn may_be_peer(&self) -> bool {
        match self {
            Self::Unchecked | Self::Peer(_) => true,
            Self::Client(_) | Self::Refused(_) => false,
        }
    }
}

/// Why a port does not serve a connection.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error("this port requires TLS; switch TLS on in the client, and give it the server's CA")]
    Plaintext,
    #[error(
        "this port requires a client certificate; the client sent none, or has none of a CA that \
         the server trusts, or its key is neither P-521 nor {KEY_KINDS}"
    )]
    NoCertificate,
    #[error("the client certificate is not accepted: {0}")]
    Certificate(String),
}

/// A certificate that the peers' CA has signed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerCertificate(pub(crate) CertificateDer<'static>);

impl PeerCertificate {
    /// Returns whether the certificate is valid for the host of `HOST:PORT`.
    #[must_use]
    pub fn names(&self, address: &str) -> bool {
        match (ParsedCertificate::try_from(&self.0), server_name(address)) {
            (Ok(parsed), Ok(name)) => verify_server_name(&parsed, &name).is_ok(),
            (Err(_), _) | (_, Err(_)) => false,
        }
    }
}
