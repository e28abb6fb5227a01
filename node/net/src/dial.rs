//! Opens connections.

use crate::pem::{Pem, TlsError};
use crate::tls::{Plaintext, Tls, VERSIONS, provider};
use hyper_util::rt::TokioIo;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};
use tonic::transport::{Channel, Endpoint, Error, Uri};

/// A connection, with or without TLS.
pub type Stream = Box<dyn Duplex>;

/// Reads and writes bytes.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// How to connect. Each connection uses the certificates of its own time.
#[derive(Debug, Clone, Default)]
pub enum Dialer {
    #[default]
    Plaintext,
    /// To another node, as its peer.
    Peer(Tls),
    /// As a client that trusts the CAs of this file.
    Trusting(PathBuf),
    /// As a client that trusts the CAs of the system.
    Public,
}

impl Dialer {
    /// Returns the endpoint of `HOST:PORT`. Its scheme means nothing, because the dialer decides.
    pub fn endpoint(address: &str) -> Result<Endpoint, Error> {
        Endpoint::from_shared(format!("http://{address}"))
    }

    /// Checks that the file of the CAs can be used.
    pub fn check(&self) -> Result<(), TlsError> {
        match self {
            Self::Trusting(ca) => Pem::read(ca)?.roots().map(drop),
            Self::Plaintext | Self::Peer(_) | Self::Public => Ok(()),
        }
    }

    /// Returns a gRPC channel that connects at its first call, and again after each failure.
    #[must_use]
    pub fn lazy_channel(&self, endpoint: &Endpoint) -> Channel {
        let dialer = self.clone();
        endpoint.connect_with_connector_lazy(tower::service_fn(move |to| dialer.clone().open(to)))
    }

    /// Returns a gRPC channel that is connected.
    pub async fn channel(&self, endpoint: &Endpoint) -> Result<Channel, Error> {
        let dialer = self.clone();
        let connector = tower::service_fn(move |to| dialer.clone().open(to));
        endpoint.connect_with_connector(connector).await
    }

    async fn open(self, to: Uri) -> io::Result<TokioIo<Stream>> {
        let address = to.authority().map_or("", |authority| authority.as_str());
        self.connect(address).await.map(TokioIo::new)
    }

    /// Connects to `HOST:PORT`. The caller must limit the time.
    pub async fn connect(&self, address: &str) -> io::Result<Stream> {
        let socket = connect_socket(address).await?;
        let config = match self {
            Self::Plaintext => return Ok(Box::new(socket)),
            Self::Peer(tls) => tls.loaded().to_peers.clone(),
            Self::Trusting(ca) => {
                let roots = Pem::read(ca).and_then(|ca| ca.roots());
                client_config(roots.map_err(io::Error::other)?)
            }
            Self::Public => public_config(),
        };
        let connected = TlsConnector::from(config).connect(server_name(address)?, socket);
        match connected.await {
            Ok(stream) => Ok(Box::new(stream)),
            Err(error) if !speaks_no_tls(&error) => {
                Err(io::Error::other(format!("TLS failed: {error}")))
            }
            Err(_) if self.allows_plaintext() => Ok(Box::new(connect_socket(address).await?)),
            Err(_) => Err(io::Error::other("the other end does not answer with TLS")),
        }
    }

    fn allows_plaintext(&self) -> bool {
        matches!(self, Self::Peer(tls) if tls.files().plaintext == Plaintext::All)
    }
}

pub(crate) async fn connect_socket(address: &str) -> io::Result<TcpStream> {
    let socket = TcpStream::connect(address).await?;
    socket.set_nodelay(true)?;
    Ok(socket)
}

/// A port without TLS answers with HTTP, or ends the connection.
fn speaks_no_tls(error: &io::Error) -> bool {
    let cause = error.get_ref().and_then(|cause| cause.downcast_ref());
    matches!(cause, None | Some(rustls::Error::InvalidMessage(_)))
}

/// Reads the CAs of the system.
pub(crate) fn public_config() -> Arc<ClientConfig> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    client_config(roots)
}

fn client_config(roots: RootCertStore) -> Arc<ClientConfig> {
    let builder = ClientConfig::builder_with_provider(provider());
    let builder = builder.with_safe_default_protocol_versions();
    let builder = builder.expect(VERSIONS).with_root_certificates(roots);
    Arc::new(builder.with_no_client_auth())
}

/// Returns the host of `HOST:PORT`, which a certificate must name.
pub(crate) fn server_name(address: &str) -> io::Result<ServerName<'static>> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    ServerName::try_from(host.trim_matches(['[', ']']).to_owned())
        .map_err(|_| io::Error::other(format!("no certificate can name the host `{host}`")))
}
