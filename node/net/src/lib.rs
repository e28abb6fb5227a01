//! Listens and connects, with and without TLS. All ports of a node and all its outgoing connections
//! go through this crate.
//!
//! ```text
//! Listener --> Connection --> handshake (plaintext, client or peer) --> Origin of each request
//! Dialer   --> Stream     --> gRPC channel, or HttpConnection
//! ```

mod blocking;
mod client_certificate;
mod connection;
mod dial;
mod handshake;
pub mod http_fetch;
pub mod http_get;
pub mod http_post;
mod listener;
mod origin;
mod p521;
mod pem;
mod tls;

pub use blocking::blocking;
pub use connection::Connection;
pub use dial::{Dialer, Duplex, Stream};
pub use handshake::Port;
pub use listener::{Listener, PortCounts};
pub use origin::{ConnectionId, Origin, PeerCertificate, Refusal, Trust};
pub use pem::TlsError;
pub use tls::{ClientAuth, KeyFiles, Plaintext, Tls, TlsFiles};
