//! The ports of the nodes. They are fixed for a data directory, because each node stores the
//! addresses of the members.

use crate::cli::dev::DevError;
use crate::cli::dev::file::write_atomically;
use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::path::Path;

/// Node *i* listens on these ports plus *i*.
const GRPC_BASE: u16 = 7260;
const RAFT_BASE: u16 = 7270;
const HTTP_BASE: u16 = 8260;
/// Free ports come from below the kernel's range for outgoing connections. Otherwise a client's
/// connection could take the port of a node while the node restarts.
const FREE_FIRST: u16 = 20_000;
const FREE_LAST: u16 = 31_999;
/// The file that stores the ports.
const NAME: &str = "ports.json";

/// The ports of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct NodePorts {
    pub id: u64,
    /// For workers and clients.
    pub grpc: u16,
    /// For the other nodes.
    pub raft: u16,
    /// For health and metrics.
    pub http: u16,
}

#[doc(hidden)]
pub use choose_ports as settle;

/// Returns the ports of a data directory's nodes: those of its first run, if there was one. A new
/// directory gets the usual ports, or free ones when `free` is set or a usual port is taken. Fails
/// when a stored port is taken.
pub fn choose_ports(data_dir: &Path, nodes: u64, free: bool) -> Result<Vec<NodePorts>, DevError> {
    let path = data_dir.join(NAME);
    let failed = |why: String| DevError::File {
        path: path.clone(),
        why,
    };
    match std::fs::read_to_string(&path) {
        Ok(text) => {
            let ports: Vec<NodePorts> =
                serde_json::from_str(&text).map_err(|error| failed(error.to_string()))?;
            if ports.len() as u64 != nodes {
                return Err(DevError::OtherSize {
                    dir: data_dir.into(),
                    found: ports.len(),
                });
            }
            check(&ports)?;
            return Ok(ports);
        }
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        Err(error) => return Err(failed(error.to_string())),
    }
    // Another cluster may use the usual ports. `dev.json` has the ports that were chosen.
    let usual = usual_ports(nodes);
    let ports = if free || check(&usual).is_err() {
        free_ports(nodes)?
    } else {
        usual
    };
    let text = serde_json::to_string_pretty(&ports).map_err(|error| failed(error.to_string()))?;
    write_atomically(&path, &text).map_err(|error| failed(error.to_string()))?;
    Ok(ports)
}

fn usual_ports(nodes: u64) -> Vec<NodePorts> {
    let ids = 1..=u16::try_from(nodes).unwrap_or(5);
    ids.map(|i| NodePorts {
        id: u64::from(i),
        grpc: GRPC_BASE + i,
        raft: RAFT_BASE + i,
        http: HTTP_BASE + i,
    })
    .collect()
}

fn free_ports(nodes: u64) -> Result<Vec<NodePorts>, DevError> {
    // Two clusters that start at the same time begin their search at different ports.
    let span = u32::from(FREE_LAST - FREE_FIRST + 1);
    let start = std::process::id().wrapping_mul(37) % span;
    let mut free = (0..span)
        .filter_map(|step| u16::try_from((start + step) % span).ok())
        .map(|offset| FREE_FIRST + offset)
        .filter(|port| TcpListener::bind((Ipv4Addr::LOCALHOST, *port)).is_ok());
    let mut next = || {
        free.next()
            .ok_or(DevError::NoFreePort(FREE_FIRST, FREE_LAST))
    };
    (1..=nodes)
        .map(|id| {
            Ok(NodePorts {
                id,
                grpc: next()?,
                raft: next()?,
                http: next()?,
            })
        })
        .collect()
}

fn check(ports: &[NodePorts]) -> Result<(), DevError> {
    for node in ports {
        for (port, what) in [
            (node.grpc, "gRPC"),
            (node.raft, "Raft"),
            (node.http, "HTTP"),
        ] {
            if TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_err() {
                return Err(DevError::PortInUse {
                    port,
                    what: format!("{what} of node {}", node.id),
                });
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ports_stay_with_the_directory() {
        let dir = tempfile::tempdir().unwrap();
        let first = choose_ports(dir.path(), 3, true).unwrap();
        assert_eq!(choose_ports(dir.path(), 3, false).unwrap(), first);
        let error = choose_ports(dir.path(), 5, true).unwrap_err().to_string();
        assert!(error.contains("--nodes 3"), "{error}");

        let taken = TcpListener::bind((Ipv4Addr::LOCALHOST, first[1].raft)).unwrap();
        let error = choose_ports(dir.path(), 3, true).unwrap_err().to_string();
        assert!(
            error.contains("Raft of node 2") && error.contains("--port 0"),
            "{error}"
        );
        drop(taken);
    }

    #[test]
    fn the_usual_ports() {
        let ports = usual_ports(3);
        assert_eq!(
            ports[0],
            NodePorts {
                id: 1,
                grpc: 7261,
                raft: 7271,
                http: 8261
            }
        );
    }
}
