//! The start of an accepted connection: finds out whether it is plaintext, a client or a peer.

use crate::dial::Stream;
use crate::origin::{PeerCertificate, Refusal, Trust};
use crate::pem::subject;
use crate::tls::{ClientAuth, PEER_PROTOCOL, Plaintext, Tls};
use std::io;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::LazyConfigAcceptor;
use tokio_rustls::rustls::pki_types::UnixTime;
use tokio_rustls::rustls::server::Acceptor;

/// The first byte of each TLS connection. No request of HTTP begins with it.
pub(crate) const TLS_HANDSHAKE: u8 = 0x16;
/// A connection that takes longer only holds a place of its port.
const HANDSHAKE_LIMIT: Duration = Duration::from_secs(10);
pub(crate) const NO_TLS: &str = "a client tried TLS, but this port has no certificate; SDKs switch TLS on when they have an API key";

/// Who uses a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Port {
    /// Clients and peers: gRPC and HTTP.
    Shared,
    /// Only peers: Raft.
    Peers,
}

pub(crate) async fn accept(socket: TcpStream, tls: Tls, port: Port) -> io::Result<(Stream, Trust)> {
    timeout(HANDSHAKE_LIMIT, shake_hands(socket, &tls, port)).await?
}

async fn shake_hands(socket: TcpStream, tls: &Tls, port: Port) -> io::Result<(Stream, Trust)> {
    let mut first = [0];
    socket.peek(&mut first).await?;
    if first != [TLS_HANDSHAKE] {
        return Ok((Box::new(socket), trust_plaintext(tls, port)));
    }
    let start = LazyConfigAcceptor::new(Acceptor::default(), socket).await?;
    let loaded = tls.loaded();
    let offers = |mut protocols| Iterator::any(&mut protocols, |name| name == PEER_PROTOCOL);
    if port == Port::Peers || start.client_hello().alpn().is_some_and(offers) {
        let stream = start.into_stream(loaded.for_peers.clone()).await?;
        let Some([own, ..]) = stream.get_ref().1.peer_certificates() else {
            return Err(io::Error::other("the peer sent no certificate"));
        };
        let trust = Trust::Peer(PeerCertificate(own.clone()));
        return Ok((Box::new(stream), trust));
    }
    let config = loaded.for_clients.clone();
    let config = config.ok_or_else(|| io::Error::other(NO_TLS))?;
    let stream = start.into_stream(config).await?;
    let is_required = matches!(tls.files().client_auth, ClientAuth::Required(_));
    let trust = match stream.get_ref().1.peer_certificates() {
        Some([own, rest @ ..]) => match loaded.client_cas.check(own, rest, UnixTime::now()) {
            Ok(()) => Trust::Client(Some(subject(own))),
            Err(why) => Trust::Refused(Refusal::Certificate(why)),
        },
        Some([]) | None if is_required => Trust::Refused(Refusal::NoCertificate),
        Some([]) | None => Trust::Client(None),
    };
    Ok((Box::new(stream), trust))
}

fn trust_plaintext(tls: &Tls, port: Port) -> Trust {
    let files = tls.files();
    match (files.plaintext, port) {
        (Plaintext::All, _) => Trust::Unchecked,
        (Plaintext::Clients, Port::Shared) => Trust::Client(None),
        (Plaintext::Nobody, Port::Shared) if files.server.is_none() => Trust::Client(None),
        (Plaintext::Nobody, _) | (Plaintext::Clients, Port::Peers) => {
            Trust::Refused(Refusal::Plaintext)
        }
    }
}
