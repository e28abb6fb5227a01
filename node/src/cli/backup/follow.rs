//! `steadfast backup --follow`: adds the committed log to a series, and a new backup now and then.
//!
//! ```text
//! source (asks the nodes) --> writer (stores pieces) --> Status --> backups, metrics
//! ```
//!
//! The log flows before the first backup begins and while each backup runs. So a long backup makes
//! no gap, and each backup lies within the pieces.

mod log;
mod source;
mod status;
mod writer;

pub(in crate::cli) use log::{StoredLog, verify_log};

use super::stored::{self, StoredSeries};
use super::{BackupArgs, MoreArgs};
use crate::cli::cluster::ask_any;
use crate::cli::{
    Failure, Output, one_thread_runtime, released, say, wait_for_stop_signal, watched,
};
use serde_json::{Value, json};
use source::{Members, Source};
use status::{Status, now};
use std::time::Duration;
use steadfast_engine::time::Span;
use steadfast_net::Listener;
use steadfast_sdk::client::ClientProfile;
use steadfast_server::{config, http};
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};

const BACKUP_INTERVAL: Duration = Duration::from_secs(24 * 3_600);
/// The pause after a failed backup doubles from the first to the second time.
const RETRY_PAUSES: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(300));
/// Limits the messages that wait for the store. Each has about 1 MiB, or one larger entry.
const WAITING_PARTS_MAX: usize = 16;
/// Limits the wait for the last piece when the command ends.
const STOP_LIMIT: Duration = Duration::from_secs(10);
const METRICS_CONNECTIONS_MAX: u64 = 64;

/// The options of a continuous backup.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct FollowArgs {
    /// With --into: keep running, and store each change within a second, for `restore --until`
    #[arg(long, env = "STEADFAST_FOLLOW")]
    follow: bool,
    /// With --follow: take a new backup after this time; 24h by default
    #[arg(long, env = "STEADFAST_BACKUP_EVERY", value_name = "DURATION", value_parser = interval)]
    backup_every: Option<Duration>,
    /// With --follow: serve /metrics here, with plain HTTP
    #[arg(long, env = "STEADFAST_METRICS_ADDRESS", value_name = "HOST:PORT",
          value_parser = |text: &str| config::host_and_port(text).map(|_| text.to_owned()))]
    metrics_address: Option<String>,
}

impl FollowArgs {
    /// Returns whether one of these options is given.
    pub(super) fn is_on(&self) -> bool {
        self.follow || self.backup_every.is_some() || self.metrics_address.is_some()
    }
}

/// A number without a unit is refused: it may be meant as hours.
fn interval(text: &str) -> Result<Duration, String> {
    let span = steadfast_engine::limits::span_of(&text.into());
    let span = span.filter(|span| *span >= Span::seconds(1) && text.parse::<f64>().is_err());
    span.map(|span| Duration::from_nanos(span.0.unsigned_abs()))
        .ok_or_else(|| "give a duration of at least 1s with its unit, such as 6h".to_owned())
}

pub(super) fn run(args: &BackupArgs, more: &MoreArgs) -> Result<(), Failure> {
    let usage = |text: &str| Err(Failure::Usage(format!("{text}; see --help")));
    if !more.follow.follow {
        return usage("--backup-every and --metrics-address need --follow");
    }
    let (Some(into), None, false) = (&more.into, released::given(&args.out), more.update) else {
        return usage("--follow needs --into, and takes neither --out nor --update");
    };
    let url = match stored::url_of(into)? {
        Some(url) => url,
        None if super::refuse_series(into).is_err() => {
            return usage("that folder has a series without a log; --follow needs a new folder");
        }
        None => stored::folder_url(into)?,
    };
    let profile = more.remote.resolve(&args.address)?;
    let runtime = one_thread_runtime()?;
    let result = runtime.block_on(watched(follow(args, more, &profile, &url)));
    // A backup that is in progress may wait for its disk.
    runtime.shutdown_background();
    result
}

async fn follow(
    args: &BackupArgs,
    more: &MoreArgs,
    profile: &ClientProfile,
    url: &str,
) -> Result<(), Failure> {
    let listener = listen(more.follow.metrics_address.as_deref()).await?;
    let (_, cluster) = ask_any(&profile.connection, &profile.addresses).await?;
    if cluster.cluster_id.is_empty() {
        return Err(Failure::failed("the cluster has not begun yet"));
    }
    let series = StoredSeries::open_to_write(url, &more.store, &cluster.cluster_id).await?;
    let status = watch::Sender::new(Status::read(&series).await?);
    let (parts, waiting) = mpsc::channel(WAITING_PARTS_MAX);
    let members = Members::default();
    let source = Source::new(profile, &members, &series, status.borrow().tail, parts);
    let mut writer = Box::pin(writer::run(&series, &status, args.output, waiting));
    let ended = tokio::select! {
        stopped = wait_for_stop_signal() => stopped.map_err(Failure::failed),
        failure = Box::pin(source.run()) => Err(failure),
        written = &mut writer => return written,
        () = Box::pin(take_backups(args, more, profile, &members, &series, &status)) => Ok(()),
        () = announce(&series, status.subscribe(), args.output) => Ok(()),
        () = serve_metrics(listener, status.subscribe()) => Ok(()),
    };
    // The source is dropped, so the writer stores the rest and ends.
    let written = timeout(STOP_LIMIT, writer).await.unwrap_or_else(|_| {
        let text = "the store has not taken the last entries; the next start fetches them again";
        Err(Failure::failed(text))
    });
    ended.and(written)
}

async fn listen(address: Option<&str>) -> Result<Option<Listener>, Failure> {
    let Some(address) = address else {
        return Ok(None);
    };
    let socket = TcpListener::bind(address).await;
    let socket =
        socket.map_err(|why| Failure::failed(format!("cannot listen on {address}: {why}")));
    Ok(Some(Listener::new(socket?, METRICS_CONNECTIONS_MAX)))
}

async fn serve_metrics(listener: Option<Listener>, status: watch::Receiver<Status>) {
    match listener {
        Some(listener) => http::serve_metrics(listener, move || status.borrow().metrics()).await,
        None => std::future::pending().await,
    }
}

/// Takes a backup when the newest one is old, or lies before a gap. Never ends.
async fn take_backups(
    args: &BackupArgs,
    more: &MoreArgs,
    profile: &ClientProfile,
    members: &Members,
    series: &StoredSeries,
    status: &watch::Sender<Status>,
) {
    let interval = more.follow.backup_every.unwrap_or(BACKUP_INTERVAL);
    let (mut changes, mut pause) = (status.subscribe(), RETRY_PAUSES.0);
    loop {
        changes.wait_for(|status| status.flows).await.ok();
        let taken_at = status.borrow().backup.map_or(0, |backup| backup.time);
        let age = now().to_proto().seconds.saturating_sub(taken_at).max(0);
        let rest = interval.saturating_sub(Duration::from_secs(age.unsigned_abs()));
        timeout(rest, changes.wait_for(Status::lacks_backup))
            .await
            .ok();
        let mut profile = profile.clone();
        profile.addresses.extend(members.lock().iter().cloned());
        let added = series.add(&profile, args.mib_per_second).await;
        match added {
            Ok((backup, summary)) => {
                // Another backup would not help, and each would push an older one out of the series.
                if let Err(failure) = series.rotate(backup, more.keep, &profile).await {
                    tracing::warn!("{failure}; the next backup tries again");
                }
                pause = RETRY_PAUSES.0;
                let (id, url) = (series.cluster_id(), backup.url_in(series));
                let (index, sent) = (summary.index, summary.sent_bytes);
                let text = format!(
                    "backed up cluster {id} to {url}: everything up to log entry {index}; {sent} \
                     bytes were sent"
                );
                let event = json!({"event": "backup", "url": url, "backup": summary});
                report(args.output, &text, &event);
                status.send_modify(|status| status.add_backup(backup));
            }
            Err(failure) => {
                tracing::warn!("a backup has failed, and is tried again in {pause:?}: {failure}");
                sleep(pause).await;
                pause = (pause * 2).min(RETRY_PAUSES.1);
            }
        }
    }
}

/// Prints a line each time that the series can be restored to the present again. Never ends.
async fn announce(series: &StoredSeries, mut changes: watch::Receiver<Status>, output: Output) {
    loop {
        let is_following = |status: &Status| status.flows && status.is_restorable;
        changes.wait_for(is_following).await.ok();
        let (index, gap_at) = {
            let status = changes.borrow();
            (status.tail.map_or(0, |tail| tail.end), status.gap_at)
        };
        let (id, url) = (series.cluster_id(), series.store().url());
        let text = format!("following cluster {id} into {url} from log entry {index}");
        let event = json!({"event": "following", "cluster_id": id, "url": url, "index": index});
        report(output, &text, &event);
        changes.wait_for(|now| now.gap_at != gap_at).await.ok();
    }
}

fn report(output: Output, text: &str, event: &Value) {
    match output {
        Output::Text => say(text),
        Output::Json => say(&event.to_string()),
    }
}
