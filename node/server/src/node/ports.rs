//! Opens the ports of a node, and says under which addresses others reach them.

use super::{Addresses, NodeOptions, StartError};
use crate::access::Security;
use crate::open_files::{self, ConnectionLimits, Ports};
use steadfast_net::{Listener, Port};
use steadfast_raft::Peer;
use steadfast_storage::directory::Identity;
use tokio::net::TcpListener;

/// The bound address of a port, and its counts if it is open.
type Described = (String, Ports);

pub(super) async fn http(
    options: &NodeOptions,
    security: &Security,
) -> Result<Option<Listener>, StartError> {
    let limit = ConnectionLimits::of(open_files::limit()).http;
    listen("HTTP", &options.http_address, limit, Port::Shared, security).await
}

pub(super) async fn grpc_and_raft(
    options: &NodeOptions,
    security: &Security,
) -> Result<(Option<Listener>, Option<Listener>), StartError> {
    let limits = ConnectionLimits::of(open_files::limit());
    let (grpc, raft) = (&options.grpc_address, &options.raft_address);
    Ok((
        listen("gRPC", grpc, limits.grpc, Port::Shared, security).await?,
        listen("other nodes", raft, limits.raft, Port::Peers, security).await?,
    ))
}

async fn listen(
    what: &'static str,
    address: &str,
    limit: u64,
    port: Port,
    security: &Security,
) -> Result<Option<Listener>, StartError> {
    if address.is_empty() {
        return Ok(None);
    }
    match TcpListener::bind(address).await {
        Ok(listener) => Ok(Some(
            Listener::new(listener, limit).serving(port, security.tls.clone()),
        )),
        Err(source) => Err(StartError::Listen {
            what,
            address: address.to_owned(),
            source,
        }),
    }
}

pub(super) fn describe(name: &'static str, listener: Option<&Listener>) -> Described {
    let address = listener.and_then(|listener| listener.address().ok());
    let counts = listener.map(|listener| (name, listener.counts()));
    let address = address.map(|bound| bound.to_string()).unwrap_or_default();
    (address, counts.into_iter().collect())
}

pub(super) fn describe_all(
    grpc: Option<&Listener>,
    raft: Option<&Listener>,
    http: Described,
) -> (Addresses, Ports) {
    let (grpc, raft) = (describe("grpc", grpc), describe("raft", raft));
    let addresses = Addresses {
        grpc: grpc.0,
        raft: raft.0,
        http: http.0,
    };
    let counts = [grpc.1, raft.1, http.1].into_iter().flatten();
    (addresses, counts.collect())
}

pub(super) fn advertised(options: &NodeOptions, bound: &Addresses, identity: &Identity) -> Peer {
    let or = |given: &String, bound: &String| match given.is_empty() {
        true => bound.clone(),
        false => given.clone(),
    };
    Peer {
        raft_address: or(&options.advertise_raft_address, &bound.raft),
        grpc_address: or(&options.advertise_grpc_address, &bound.grpc),
        http_address: or(&options.advertise_http_address, &bound.http),
        node_uuid: identity.node_uuid,
    }
}
