//! TLS to a server. Each new connection reads the files again, so renewed certificates need no restart.

use crate::text_file;
use hyper_util::rt::TokioIo;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_rustls::rustls::client::danger::{
    HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier,
};
use tokio_rustls::rustls::crypto::{self, WebPkiSupportedAlgorithms, ring};
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::{
    ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
};
use tonic::transport::{Channel, Endpoint, Uri};

/// Certificates or a key in the PEM format.
#[derive(Clone, PartialEq, Eq)]
pub enum Pem {
    /// A file, which each new connection reads.
    File(PathBuf),
    /// The text itself.
    Text(String),
}

impl std::fmt::Debug for Pem {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(formatter),
            Self::Text(_) => formatter.write_str("the given text"),
        }
    }
}

impl Pem {
    fn read<T: PemObject>(&self, what: &str) -> Result<Vec<T>, String> {
        let text = match self {
            Self::File(path) => {
                text_file::read(path).map_err(|why| format!("the {what}: {why}"))?
            }
            Self::Text(text) => text.clone(),
        };
        let all: Result<Vec<T>, _> = T::pem_slice_iter(text.as_bytes()).collect();
        let all = all.ok().filter(|all| !all.is_empty());
        all.ok_or_else(|| format!("{self:?} holds no {what} in the PEM format"))
    }
}

/// The options of TLS. By default, the client trusts the CAs of the system.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TlsOptions {
    /// The CAs of the server.
    pub ca: Option<Pem>,
    /// The client certificate with its chain. It needs `key`.
    pub certificate: Option<Pem>,
    /// The key of the client certificate.
    pub key: Option<Pem>,
    /// The name that the server's certificate must have, instead of the host of the address.
    pub server_name: Option<String>,
    /// Accepts any certificate, so anybody on the way can read the calls and the API key.
    pub disable_host_verification: bool,
}

impl TlsOptions {
    /// Checks the options, and returns a channel that connects at its first call.
    pub(super) fn channel(&self, endpoint: &Endpoint) -> Result<Channel, String> {
        self.config()?;
        let options = Arc::new(self.clone());
        let connector = tower::service_fn(move |to| options.clone().connect(to));
        Ok(endpoint.connect_with_connector_lazy(connector))
    }

    async fn connect(self: Arc<Self>, to: Uri) -> io::Result<TokioIo<TlsStream<TcpStream>>> {
        let host = to.host().unwrap_or_default().trim_matches(['[', ']']);
        let name = self.server_name.as_deref().unwrap_or(host).to_owned();
        let name = ServerName::try_from(name)
            .map_err(|_| io::Error::other("the server name of TLS is invalid"))?;
        let socket = TcpStream::connect((host, to.port_u16().unwrap_or(80))).await?;
        socket.set_nodelay(true)?;
        let connector = TlsConnector::from(Arc::new(self.config().map_err(io::Error::other)?));
        let stream = connector.connect(name, socket).await;
        stream.map(TokioIo::new).map_err(|error| {
            io::Error::other(
                match error.get_ref().and_then(|cause| cause.downcast_ref()) {
                    Some(Error::InvalidCertificate(_)) => {
                        format!("TLS failed: {error}; check the server's CA and its name")
                    }
                    None | Some(Error::InvalidMessage(_)) => {
                        "the server does not answer with TLS; an \
                    API key switches TLS on, and TEMPORAL_TLS=false switches it off"
                            .to_owned()
                    }
                    Some(_) => format!("TLS failed: {error}"),
                },
            )
        })
    }

    fn config(&self) -> Result<ClientConfig, String> {
        #[allow(
            deprecated,
            reason = "ring lacks post-quantum keys, but builds in seconds"
        )]
        let provider = Arc::new(ring::default_provider());
        let any = Arc::new(AnyServer(provider.signature_verification_algorithms));
        let builder = ClientConfig::builder_with_provider(provider);
        let builder = builder.with_safe_default_protocol_versions();
        let builder = builder.map_err(|error| error.to_string())?;
        let builder = match self.disable_host_verification {
            true => builder.dangerous().with_custom_certificate_verifier(any),
            false => builder.with_root_certificates(self.roots()?),
        };
        let mut config = match (&self.certificate, &self.key) {
            (None, None) => builder.with_no_client_auth(),
            (Some(chain), Some(key)) => {
                let key = key
                    .read::<PrivateKeyDer<'_>>("unencrypted client key")?
                    .remove(0);
                let built = builder.with_client_auth_cert(chain.read("client certificate")?, key);
                built.map_err(|error| format!("the client certificate and its key: {error}"))?
            }
            (Some(_), None) => return Err("the client certificate has no key".to_owned()),
            (None, Some(_)) => return Err("the client key has no certificate".to_owned()),
        };
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(config)
    }

    fn roots(&self) -> Result<RootCertStore, String> {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(match &self.ca {
            Some(ca) => ca.read("CA certificate")?,
            None => rustls_native_certs::load_native_certs().certs,
        });
        Ok(roots)
    }
}

/// Checks only that the server has the key of its certificate.
#[derive(Debug)]
struct AnyServer(WebPkiSupportedAlgorithms);

impl ServerCertVerifier for AnyServer {
    fn verify_server_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: &ServerName<'_>,
        _: &[u8],
        _: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls12_signature(message, certificate, signed, &self.0)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        crypto::verify_tls13_signature(message, certificate, signed, &self.0)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.0.supported_schemes()
    }
}
