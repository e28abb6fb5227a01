//! The certificates of a node. A reload replaces them for all later handshakes.

use crate::client_certificate::ClientCas;
use crate::origin::PeerCertificate;
use crate::pem::{Pem, TlsError, expires};
use arc_swap::ArcSwap;
use std::path::PathBuf;
use std::sync::Arc;
use tokio_rustls::rustls::crypto::{CryptoProvider, ring};
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::ClientCertVerifier;
use tokio_rustls::rustls::sign::{CertifiedKey, SingleCertAndKey};
use tokio_rustls::rustls::{self, ClientConfig, ServerConfig};

/// A node offers this protocol in its handshake, and so gets the other node's peer certificate.
pub(crate) const PEER_PROTOCOL: &[u8] = b"steadfast-peer";
pub(crate) const KEY_KINDS: &str = "RSA of 2,048 bits or more, P-256, P-384 or Ed25519";
pub(crate) const VERSIONS: &str = "ring has cipher suites for TLS 1.2 and 1.3";

/// A certificate with its chain, and its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Whether clients need a certificate, and the file with their CAs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientAuth {
    Off,
    Optional(PathBuf),
    Required(PathBuf),
}

/// Who may still connect without TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Plaintext {
    Nobody,
    Clients,
    /// Clients and peers. This node also uses plaintext to a peer that has no TLS.
    All,
}

/// The options of TLS.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TlsFiles {
    /// `None` if only peers use TLS.
    pub server: Option<KeyFiles>,
    pub client_auth: ClientAuth,
    pub peer: KeyFiles,
    pub peer_ca: PathBuf,
    pub plaintext: Plaintext,
}

/// The certificates of a node. Clones share them.
#[derive(Clone)]
pub struct Tls(Arc<(TlsFiles, ArcSwap<Loaded>)>);

impl std::fmt::Debug for Tls {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.files().fmt(formatter)
    }
}

/// The files as they were read together.
#[derive(PartialEq, Eq)]
struct Texts {
    server: Option<[Pem; 2]>,
    client_ca: Option<Pem>,
    peer: [Pem; 2],
    peer_ca: Pem,
}

pub(crate) struct Loaded {
    texts: Texts,
    pub(crate) for_clients: Option<Arc<ServerConfig>>,
    pub(crate) client_cas: Arc<ClientCas>,
    pub(crate) for_peers: Arc<ServerConfig>,
    pub(crate) to_peers: Arc<ClientConfig>,
}

impl Tls {
    /// Reads and checks the files.
    pub fn load(files: TlsFiles) -> Result<Self, TlsError> {
        let loaded = Loaded::of(Texts::read(&files)?)?;
        Ok(Self(Arc::new((files, ArcSwap::from_pointee(loaded)))))
    }

    /// Reads the files again, and returns whether they have changed. After an error, the earlier
    /// certificates stay in use.
    pub fn reload(&self) -> Result<bool, TlsError> {
        let texts = Texts::read(self.files())?;
        if texts == self.loaded().texts {
            return Ok(false);
        }
        self.0.1.store(Arc::new(Loaded::of(texts)?));
        Ok(true)
    }

    #[must_use]
    pub fn files(&self) -> &TlsFiles {
        &self.0.0
    }

    pub(crate) fn loaded(&self) -> Arc<Loaded> {
        self.0.1.load_full()
    }

    /// Returns for each use when its first certificate ends, in seconds since 1970.
    #[must_use]
    pub fn expiries(&self) -> Vec<(&'static str, i64)> {
        let texts = &self.loaded().texts;
        let uses = [
            ("server", texts.server.as_ref().map(|[chain, _]| chain)),
            ("client_ca", texts.client_ca.as_ref()),
            ("peer", Some(&texts.peer[0])),
            ("peer_ca", Some(&texts.peer_ca)),
        ];
        let first_end = |pem: &Pem| pem.certificates().ok()?.iter().filter_map(expires).min();
        let ends = uses.into_iter();
        ends.filter_map(|(name, pem)| Some((name, first_end(pem?)?)))
            .collect()
    }

    /// Returns a sentence for each mistake that other nodes would report only as a failed handshake.
    /// They reach this node at `addresses`.
    #[must_use]
    pub fn warnings(&self, addresses: &[&str]) -> Vec<String> {
        let texts = &self.loaded().texts;
        let chain = texts.peer[0].certificates().unwrap_or_default();
        let (Some((own, rest)), Ok(peers)) = (chain.split_first(), verifier(&texts.peer_ca)) else {
            return Vec::new();
        };
        let mut warnings = Vec::new();
        if let Err(error) = peers.verify_client_cert(own, rest, UnixTime::now()) {
            warnings.push(format!(
                "the peers' CA does not accept the peer certificate: {error}; other nodes will \
                 refuse this node"
            ));
        }
        let own = PeerCertificate(own.clone());
        if let Some(address) = addresses.iter().find(|address| !own.names(address)) {
            warnings.push(format!(
                "the peer certificate lacks the host of {address}; other nodes will refuse it"
            ));
        }
        let of_peers = texts.peer_ca.certificates().unwrap_or_default();
        let mut of_clients = texts.client_ca.iter().flat_map(Pem::certificates).flatten();
        if of_clients.any(|ca| of_peers.contains(&ca)) {
            let text = "clients and peers have the same CA, so each client can join as a node; give \
                        the peers their own CA";
            warnings.push(text.to_owned());
        }
        warnings
    }
}

impl Texts {
    fn read(files: &TlsFiles) -> Result<Self, TlsError> {
        let pair = |files: &KeyFiles| Ok([Pem::read(&files.certificate)?, Pem::read(&files.key)?]);
        Ok(Self {
            server: files.server.as_ref().map(pair).transpose()?,
            client_ca: match &files.client_auth {
                ClientAuth::Off => None,
                ClientAuth::Optional(ca) | ClientAuth::Required(ca) => Some(Pem::read(ca)?),
            },
            peer: pair(&files.peer)?,
            peer_ca: Pem::read(&files.peer_ca)?,
        })
    }
}

impl Loaded {
    fn of(texts: Texts) -> Result<Self, TlsError> {
        let client_cas = Arc::new(ClientCas::new(texts.client_ca.as_ref())?);
        let for_clients = texts.server.as_ref().map(identity).transpose()?;
        let for_clients =
            for_clients.map(|own| server_config(own, client_cas.clone(), &[b"h2", b"http/1.1"]));
        let own = identity(&texts.peer)?;
        let mut to_peers = ClientConfig::builder_with_provider(provider())
            .with_safe_default_protocol_versions()
            .expect(VERSIONS)
            .with_root_certificates(texts.peer_ca.roots()?)
            .with_client_cert_resolver(own.clone());
        to_peers.alpn_protocols = vec![PEER_PROTOCOL.to_vec()];
        // A resumed session would skip the check of a certificate that has expired since.
        to_peers.resumption = rustls::client::Resumption::disabled();
        Ok(Self {
            for_clients,
            client_cas,
            for_peers: server_config(own, verifier(&texts.peer_ca)?, &[PEER_PROTOCOL]),
            to_peers: Arc::new(to_peers),
            texts,
        })
    }
}

#[allow(
    deprecated,
    reason = "ring lacks post-quantum keys, but builds in seconds"
)]
pub(crate) fn ring_provider() -> CryptoProvider {
    ring::default_provider()
}

pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider {
        signature_verification_algorithms: *crate::p521::ALGORITHMS,
        ..ring_provider()
    })
}

fn identity([chain, key]: &[Pem; 2]) -> Result<Arc<SingleCertAndKey>, TlsError> {
    match CertifiedKey::from_der(chain.certificates()?, key.key()?, &provider()) {
        Ok(certified) => Ok(Arc::new(certified.into())),
        Err(rustls::Error::InconsistentKeys(_)) => {
            Err(key.error("the key does not belong to the first certificate of its chain"))
        }
        Err(error @ rustls::Error::InvalidCertificate(_)) => Err(chain.error(error)),
        Err(error) => Err(key.error(format!("{error}; a key must be {KEY_KINDS}"))),
    }
}

pub(crate) fn verifier(ca: &Pem) -> Result<Arc<dyn ClientCertVerifier>, TlsError> {
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(ca.roots()?), provider());
    builder.build().map_err(|error| ca.error(error))
}

fn server_config(
    own: Arc<SingleCertAndKey>,
    verifier: Arc<dyn ClientCertVerifier>,
    protocols: &[&[u8]],
) -> Arc<ServerConfig> {
    let mut config = ServerConfig::builder_with_provider(provider())
        .with_safe_default_protocol_versions()
        .expect(VERSIONS)
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(own);
    config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
    // Connections last for minutes, so resumed sessions would save nothing.
    config.session_storage = Arc::new(rustls::server::NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    Arc::new(config)
}
