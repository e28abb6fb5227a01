//! `steadfast proxy`: gives clients one address for the whole cluster.
//!
//! The proxy connects each client to the leader if possible, else to another node that serves. It
//! resets the connections to a node that stopped serving while another serves, so that clients retry
//! at once instead of waiting for a time-out. It does not read the data that it forwards.

pub mod backend;
pub mod front;
mod members;
mod resets;

use crate::cli::{
    Failure, one_thread_runtime, released, remote, say, wait_for_stop_signal, watched,
};
use backend::{Backend, Backends, Lane};
use steadfast_net::Dialer;
use steadfast_server::config;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

/// Options of `steadfast proxy`.
#[derive(Debug, Clone, clap::Args)]
pub struct ProxyArgs {
    /// Listen for clients on this address
    #[arg(
        long,
        env = "STEADFAST_LISTEN",
        default_value = "127.0.0.1:7233",
        value_name = "HOST:PORT"
    )]
    pub listen: String,
    /// Connect to the node with these gRPC and HTTP addresses; repeat for each node
    #[arg(long, env = "STEADFAST_NODE", value_delimiter = ',', required = true,
          value_name = "GRPC-HOST:PORT=HTTP-HOST:PORT", value_parser = backend)]
    pub node: Vec<Backend>,
    /// Accept at most this many connections at once
    #[arg(long, env = "STEADFAST_MAX_CONNECTIONS", default_value_t = front::CONNECTIONS_MAX,
          value_parser = clap::value_parser!(u32).range(1..=65_536))]
    pub max_connections: u32,
}

/// More options of `steadfast proxy`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct MoreArgs {
    /// Probe the nodes by HTTPS, and trust the CAs of this file. The TLS of clients passes through
    #[arg(long, env = "STEADFAST_TLS_CA_PATH", value_name = "FILE")]
    tls_ca_path: Option<std::path::PathBuf>,
    /// Ask the nodes for the members with the key in this file; it needs temporal-system:read
    #[arg(long, env = "STEADFAST_API_KEY_FILE", value_name = "FILE")]
    api_key_file: Option<std::path::PathBuf>,
}

fn backend(text: &str) -> Result<Backend, String> {
    let (grpc, http) = text
        .split_once('=')
        .ok_or("write GRPC-HOST:PORT=HTTP-HOST:PORT")?;
    Ok(Backend {
        grpc: config::peer_address(grpc)?,
        http: config::peer_address(http)?,
    })
}

/// Forwards connections until SIGTERM or Ctrl-C.
pub fn run(args: ProxyArgs) -> Result<(), Failure> {
    run_with(args, released::without_flags()?)
}

pub(super) fn run_with(args: ProxyArgs, more: MoreArgs) -> Result<(), Failure> {
    one_thread_runtime()?.block_on(watched(async {
        let listener = TcpListener::bind(&args.listen).await.map_err(|error| {
            Failure::failed(format!(
                "cannot listen on {}: {error}; choose another --listen",
                args.listen
            ))
        })?;
        let stop = CancellationToken::new();
        let dialer = more.tls_ca_path.map_or(Dialer::Plaintext, Dialer::Trusting);
        dialer
            .check()
            .map_err(|error| Failure::Usage(error.to_string()))?;
        let api_key = more
            .api_key_file
            .as_deref()
            .map(config::read_text)
            .transpose()?;
        let backends = Backends::watch_with(args.node, dialer.clone(), stop.clone());
        let learner = members::Learner {
            backends: backends.clone(),
            dialer,
            api_key: api_key.as_deref().map(remote::first_line),
        };
        let address = listener.local_addr().map_err(Failure::failed)?;
        say(&format!(
            "steadfast proxy: {address} connects clients to {} nodes",
            backends.len()
        ));
        let front = front::Front {
            lane: Lane::Grpc,
            backends,
            connections: args.max_connections,
        };
        tokio::select! {
            ended = wait_for_stop_signal() => ended.map_err(Failure::failed)?,
            () = learner.run() => {}
            () = front.serve(listener, stop.clone()) => {}
        }
        stop.cancel();
        Ok(())
    }))
}
