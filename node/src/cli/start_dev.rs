//! `steadfast server start-dev` and `steadfast PORT`: one node in this process, as the test environments of
//! Temporal's SDKs start their servers.

mod alias;
mod flags;
mod set_up;

use super::{Failure, ParseError, convert_clap_error, logging, say, wait_for_stop_signal};
use flags::Flags;
use futures::FutureExt;
use std::ffi::OsString;
use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use steadfast_server::access::Security;
use steadfast_server::clock::{Clock, RealClock, VirtualClock};
use steadfast_server::leader::time_skipping;
use steadfast_server::node::{Environment, Node, NodeOptions, Threads};
use steadfast_storage::disk::RealDisk;
use tokio::runtime::Builder;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// Differs from the name of every real cluster, so that the node refuses the directory of one.
const CLUSTER_NAME: &str = "start-dev";
/// Limits the orderly stop. What was acknowledged is in the log even without it.
const STOP_WITHIN: Duration = Duration::from_secs(5);
/// The first bytes of each SQLite database.
const SQLITE: &[u8; 16] = b"SQLite format 3\0";

/// Runs the server if the command line asks for it. Returns `None` for all other commands.
pub(super) fn run_if_asked(args: &[OsString]) -> Option<Result<(), Failure>> {
    Some(
        match Flags::of(args)?.map_err(|error| convert_clap_error(&error)) {
            Ok(flags) => run(&flags),
            Err(ParseError::Shown(text)) => {
                say(text.trim_end());
                Ok(())
            }
            Err(ParseError::Wrong(failure)) => Err(failure),
        },
    )
}

fn run(flags: &Flags) -> Result<(), Failure> {
    let (level, format) = flags.log();
    // That module would warn of changed ports, which `set_up` corrects.
    let filter = format!("{level},steadfast_raft::reach_log=off");
    logging::start(&filter, format, None).map_err(Failure::Usage)?;
    super::log_panics();
    steadfast_server::open_files::raise_limit();
    // Huge pages would cost each test some 60 MiB, and the time to clear them.
    rustix::thread::disable_transparent_huge_pages(true).ok();
    for flag in &flags.ignored {
        tracing::warn!("--{flag} has no effect on this server");
    }
    if let Some(path) = &flags.db_filename {
        check_data_path(path, flags.skips_time)?;
    }
    let (http, more_http) = flags.http_addresses();
    let mut addresses = more_http.into_iter().chain([http, flags.grpc_address()]);
    if let Some(open) = addresses.find(|address| !address.ip().is_loopback()) {
        tracing::warn!("listens on {open} without TLS and access control");
    }
    let mut builder = match flags.skips_time {
        true => Builder::new_current_thread(),
        false => Builder::new_multi_thread(),
    };
    let runtime = builder.thread_name("steadfast").enable_all().build();
    let runtime = runtime
        .map_err(|error| Failure::failed(format!("cannot start the async runtime: {error}")))?;
    let result = runtime.block_on(serve(flags));
    runtime.shutdown_background();
    result
}

/// Refuses a file, and leaves it as it is.
fn check_data_path(path: &Path, skips_time: bool) -> Result<(), Failure> {
    let refuse = |why: &str| {
        Err(Failure::Usage(format!(
            "--db-filename {}: {why}",
            path.display()
        )))
    };
    if skips_time {
        return refuse("a server that skips time keeps its data in memory; leave the flag out");
    }
    if !path.is_file() {
        return Ok(());
    }
    let mut head = [0; SQLITE.len()];
    let read = std::fs::File::open(path).and_then(|mut file| file.read_exact(&mut head));
    if read.is_ok() && head == *SQLITE {
        return refuse(
            "this is an SQLite database, which Steadfast can neither read nor convert; name a new \
             path, where Steadfast creates a directory",
        );
    }
    refuse("this is a file; name a new path, where Steadfast creates a directory")
}

async fn serve(flags: &Flags) -> Result<(), Failure> {
    let asked = wait_for_stop_signal();
    tokio::pin!(asked);
    let node = tokio::select! {
        // Catches the signals before a port opens.
        biased;
        ended = &mut asked => return ended.map_err(Failure::failed),
        node = Box::pin(start(flags)) => node?,
    };
    print_addresses(&node, flags);
    let ended = tokio::select! {
        ended = &mut asked => ended.map_err(Failure::failed),
        reason = node.failed() => Err(Failure::failed(format!("the node cannot go on: {reason}"))),
    };
    if timeout(STOP_WITHIN, node.stop()).await.is_err() {
        tracing::warn!("the orderly stop took too long; the process ends now");
    }
    ended
}

/// Starts the node. Its ports take connections at once, and answer them when it is set up.
async fn start(flags: &Flags) -> Result<Node, Failure> {
    let (http, more_http) = flags.http_addresses();
    let mut aliases = Vec::new();
    for address in more_http {
        aliases.push(alias::listen(address).await?);
    }
    let mut options = NodeOptions {
        cluster_name: CLUSTER_NAME.to_owned(),
        grpc_address: flags.grpc_address().to_string(),
        http_address: http.to_string(),
        ..NodeOptions::embedded()
    };
    let virtual_clock = flags.skips_time.then(|| Arc::new(VirtualClock::running()));
    let clock: Arc<dyn Clock> = match &virtual_clock {
        Some(clock) => clock.clone(),
        None => Arc::new(RealClock::default()),
    };
    let mut environment = Environment::embedded(clock).map_err(Failure::failed)?;
    if !flags.skips_time {
        environment.threads = Threads::Real;
    }
    if let Some(path) = &flags.db_filename {
        options.data_dir.clone_from(path);
        environment.disk = Arc::new(RealDisk);
    }
    let opened = CancellationToken::new();
    let opens = opened.clone().cancelled_owned().shared();
    let node = Node::start_closed(options, environment, Security::default(), opens).await;
    let node = node.map_err(Failure::failed)?;
    tokio::select! {
        leads = node.lead() => leads.map_err(Failure::failed)?,
        reason = node.failed() => return Err(Failure::failed(reason)),
    }
    set_up::run(&node, flags).await?;
    if let Some(clock) = virtual_clock {
        time_skipping::start(node.shard(), clock);
    }
    for listener in aliases {
        let served = alias::serve(listener, node.addresses().http.clone());
        node.shard().watchdog().task("HTTP port", served);
    }
    opened.cancel();
    Ok(node)
}

fn print_addresses(node: &Node, flags: &Flags) {
    let addresses = node.addresses();
    let data = match &flags.db_filename {
        Some(path) => format!("data in {}", path.display()),
        None if flags.skips_time => "data in memory, skips time".to_owned(),
        None => "data in memory".to_owned(),
    };
    say(&format!(
        "steadfast serves at {} (gRPC) and http://{} (page, HTTP API, metrics); {data}",
        addresses.grpc, addresses.http
    ));
}
