//! Temporal has a port each for its UI, its HTTP API and its metrics. A node has one for all three, so
//! further ports pass their connections on to it.

use crate::cli::Failure;
use std::net::SocketAddr;
use steadfast_net::Listener;
use steadfast_raft::Watchdog;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

/// Limits the connections of a port: far more than a browser and a few scripts open.
const CONNECTIONS_MAX: u64 = 256;

pub(super) async fn listen(address: SocketAddr) -> Result<Listener, Failure> {
    let socket = TcpListener::bind(address).await.map_err(|source| {
        Failure::failed(steadfast_server::node::StartError::Listen {
            what: "HTTP",
            address: address.to_string(),
            source,
        })
    })?;
    Ok(Listener::new(socket, CONNECTIONS_MAX))
}

/// Passes each connection on to `target`, until the future is dropped.
pub(super) async fn serve(mut listener: Listener, target: String) {
    loop {
        let (mut outer, target) = (listener.accept().await, target.clone());
        Watchdog::current().task("HTTP connection", async move {
            // Only the client can act on a failure, and it sees that its connection ends.
            if let Ok(mut inner) = TcpStream::connect(target).await {
                inner.set_nodelay(true).ok();
                copy_bidirectional(&mut outer, &mut inner).await.ok();
            }
        });
    }
}
