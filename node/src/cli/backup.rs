//! `steadfast backup`: copies the state files of a running cluster into a folder or a store.

mod follow;
mod hold;
mod origin;
mod series;
pub(super) mod stored;

pub(super) use follow::StoredLog;
pub(super) use series::refuse_series;

use crate::cli::cluster::{Admin, ask_any, leader_of};
use crate::cli::remote::RemoteArgs;
use crate::cli::{Failure, Output, one_thread_runtime, released, say};
use hold::Hold;
pub(super) use origin::{Access, access_of};
use origin::{Origin, SUMMARY, check_cluster, replace_file};
use series::Keep;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_proto::internal::admin::v1::backup_part::Part;
use steadfast_sdk::client::ClientProfile;
use steadfast_server::config;
use steadfast_server::restore::Progress;
use steadfast_storage::disk::RealDisk;
use steadfast_storage::state::{Backup, BackupWriter, Manifest, StateError};
use stored::{StoreArgs, StoredSeries};
use tokio::time::timeout;
use tonic::Streaming;

/// Covers two waits of up to a minute each: the leader waits for its disk, and the asked node waits
/// for the mark.
const BEGIN_LIMIT: Duration = Duration::from_secs(130);
/// A node that sends nothing for this long has failed.
const IDLE_LIMIT: Duration = Duration::from_secs(60);
/// Limits one message. The manifest may have some megabytes; all other messages are small.
const MESSAGE_BYTES: usize = 8 << 20;
const CURE: &str = "continue it with --update";

/// Options of `steadfast backup`.
#[derive(Debug, Clone, clap::Args)]
pub struct BackupArgs {
    /// Copy from the first of these nodes that answers; gRPC addresses, separated by commas. Without
    /// this option: TEMPORAL_ADDRESS, or 127.0.0.1:7233
    #[arg(long, env = "STEADFAST_ADDRESS", value_delimiter = ',',
          value_name = "HOST:PORT",
          value_parser = config::peer_address)]
    pub address: Vec<String>,
    /// Write the backup into this new or empty folder
    #[arg(long, env = "STEADFAST_OUT", value_name = "DIR", default_value = "",
          hide_default_value = true, value_parser = released::optional_path())]
    pub out: PathBuf,
    /// Copy at most this many MiB a second
    #[arg(long, env = "STEADFAST_MIB_PER_SECOND", default_value_t = 64, value_name = "N",
          value_parser = clap::value_parser!(u64).range(1..=100_000))]
    pub mib_per_second: u64,
    /// Print the result as text or json
    #[arg(long, env = "STEADFAST_OUTPUT", default_value = "text")]
    pub output: Output,
}

/// More options of `steadfast backup`.
#[derive(Debug, Clone, clap::Args)]
pub(crate) struct MoreArgs {
    /// Add a backup to the series in this folder or store instead, and then delete old ones; a
    /// store is s3://BUCKET/PREFIX, gs://…, az://… or file:///…
    #[arg(
        long,
        env = "STEADFAST_INTO",
        hide_env_values = true,
        value_name = "DIR|URL"
    )]
    into: Option<PathBuf>,
    #[command(flatten)]
    keep: Keep,
    #[command(flatten)]
    store: StoreArgs,
    /// Update the backup of this cluster that the folder may hold; copy only the missing files
    #[arg(long, env = "STEADFAST_UPDATE")]
    update: bool,
    #[command(flatten)]
    follow: follow::FollowArgs,
    #[command(flatten)]
    remote: RemoteArgs,
}

/// Options of `steadfast verify-backup`.
#[derive(Debug, Clone, clap::Args)]
#[doc(hidden)]
pub struct VerifyArgs {
    /// The folder of one backup, or the URL of a series or of one of its backups
    #[arg(value_name = "DIR|URL")]
    dir: PathBuf,
    #[command(flatten)]
    store: StoreArgs,
}

/// One copy into one folder.
struct Job<'a> {
    profile: &'a ClientProfile,
    out: &'a Path,
    update: bool,
    mib_per_second: u64,
    hold: &'a Hold,
}

/// The content of [`SUMMARY`], also printed with `--output json`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
struct Summary {
    cluster_id: String,
    cluster_name: String,
    /// The node that sent the files.
    node_id: u64,
    /// The backup holds everything up to this index of the log.
    index: u64,
    term: u64,
    bytes: u64,
    /// The bytes of files that the node has sent in this run.
    sent_bytes: u64,
    files: usize,
    /// The program version of that node.
    version: String,
}

impl Summary {
    fn of(head: &admin::BackupHead, manifest: &Manifest, sent_bytes: u64) -> Self {
        Self {
            cluster_id: head.cluster_id.clone(),
            cluster_name: head.cluster_name.clone(),
            node_id: head.node_id,
            index: head.index,
            term: head.term,
            bytes: head.bytes,
            sent_bytes,
            files: manifest.files().count(),
            version: head.version.clone(),
        }
    }

    fn write(&self, out: &Path) -> Result<(), Failure> {
        let json = serde_json::to_string(self).map_err(Failure::failed)?;
        replace_file(out, SUMMARY, &json)
    }
}

/// Makes a backup.
pub fn run(args: BackupArgs) -> Result<(), Failure> {
    run_with(&args, &released::without_flags()?)
}

pub(super) fn run_with(args: &BackupArgs, more: &MoreArgs) -> Result<(), Failure> {
    if more.follow.is_on() {
        return follow::run(args, more);
    }
    let (runtime, profile) = (one_thread_runtime()?, more.remote.resolve(&args.address)?);
    let make = |out: &Path, update, hold: &Hold| {
        runtime.block_on(make(&Job {
            profile: &profile,
            out,
            update,
            mib_per_second: args.mib_per_second,
            hold,
        }))
    };
    let cluster_id = || {
        let asked = runtime.block_on(ask_any(&profile.connection, &profile.addresses));
        asked.map(|(_, status)| status.cluster_id)
    };
    match (released::given(&args.out), &more.into) {
        (Some(out), None) if stored::is_url(out) => Err(Failure::Usage(
            "--out takes a folder; give the URL of a store to --into".to_owned(),
        )),
        (Some(out), None) => {
            more.store.refuse_key()?;
            let summary = make(out, more.update, &Hold::of_single_backups())?;
            report(&summary, &out.display(), args.output)
        }
        (None, Some(into)) => {
            if let Some(url) = stored::url_of(into)? {
                let cluster_id = cluster_id()?;
                let series = StoredSeries::open_to_write(&url, &more.store, &cluster_id);
                let series = runtime.block_on(series)?;
                let added = series.add(&profile, args.mib_per_second);
                let (backup, summary) = runtime.block_on(added)?;
                runtime.block_on(series.rotate(backup, more.keep, &profile))?;
                return report(&summary, &backup.url_in(&series), args.output);
            }
            more.store.refuse_key()?;
            let series = series::Series::lock(into)?;
            let (new, hold) = (series.begin(&cluster_id()?)?, series.hold()?);
            let summary = make(&new, true, &hold)?;
            check(&new)?;
            let done = series.finish(&summary.cluster_id, more.keep)?;
            if let Some(since) = series.begun_unix_ms(&summary.cluster_id)? {
                runtime.block_on(hold.move_to(&profile, since));
            }
            report(&summary, &done.display(), args.output)
        }
        (None, None) | (Some(_), Some(_)) => Err(Failure::Usage(
            "give either --out for one backup, or --into for a series; see --help".to_owned(),
        )),
    }
}

/// Reads a whole backup, and compares it with its checksums.
#[doc(hidden)]
pub fn verify(args: &VerifyArgs) -> Result<(), Failure> {
    if let Some(url) = stored::url_of(&args.dir)? {
        return one_thread_runtime()?.block_on(async {
            let series = StoredSeries::open(&url, &args.store).await?;
            let (files, bytes) = series.verify().await?;
            for backup in series.backups().await? {
                say(&backup.url_in(&series));
            }
            say(&format!("{url} is whole: {files} files, {bytes} bytes"));
            follow::verify_log(&series, &url).await
        });
    }
    args.store.refuse_key()?;
    if !args.dir.exists() {
        let missing = args.dir.display();
        return Err(Failure::failed(format!(
            "{missing} does not exist; check the path"
        )));
    }
    refuse_series(&args.dir)?;
    let (files, bytes) = check(&args.dir)?;
    say(&format!(
        "{} is whole: {files} files, {bytes} bytes",
        args.dir.display()
    ));
    Ok(())
}

/// Returns the files and the bytes of a backup that is whole.
fn check(dir: &Path) -> Result<(usize, u64), Failure> {
    let backup = Backup::open(Arc::new(RealDisk), dir).map_err(Failure::failed)?;
    let bytes = backup.manifest().files().map(|file| file.len).sum();
    let mut progress = Progress::new("verifying the backup", bytes);
    backup
        .verify(|bytes| progress.add(bytes))
        .map_err(|error| {
            let why = if let StateError::Damaged { file, what } = &error {
                format!("{} is damaged: {what}; use another backup", file.display())
            } else {
                error.to_string()
            };
            Failure::failed(format!("the backup cannot be restored: {why}"))
        })?;
    Ok((backup.manifest().files().count(), bytes))
}

async fn make(args: &Job<'_>) -> Result<Summary, Failure> {
    if !args.update && std::fs::read_dir(args.out).is_ok_and(|mut files| files.next().is_some()) {
        return Err(Failure::failed(format!(
            "{} is not empty, and nothing in it was changed; choose an empty folder, or add \
             --update to update the backup in it",
            args.out.display()
        )));
    }
    let (writer, mut summary) = copy(args).await?;
    let _locked = match writer.finish() {
        // The bytes of an interrupted backup can be checked only when their file is complete.
        Err(StateError::Staged(why)) if args.update => {
            tracing::warn!("{why}; fetching the file again");
            let (writer, mut again) = copy(args).await?;
            again.sent_bytes += summary.sent_bytes;
            summary = again;
            writer.finish()
        }
        finished => finished,
    }
    .map_err(Failure::failed)?;
    summary.write(args.out)?;
    Ok(summary)
}

/// Copies the files of a new mark that the folder lacks.
async fn copy(args: &Job<'_>) -> Result<(BackupWriter, Summary), Failure> {
    let (disk, out) = (Arc::new(RealDisk), args.out);
    let (mut near, status) = choose_node(args.profile, Origin::read(out).as_ref()).await?;
    let mut leader = leader_of(&mut near, &status).await?;
    // The writer reports why a folder cannot be made.
    series::create_private(out).ok();
    let (folder, held) = if args.update {
        let mut folder = BackupWriter::update(disk.clone(), out).map_err(Failure::failed)?;
        check_cluster(out, folder.earlier().is_some(), &status.cluster_id)?;
        let files = folder.earlier().into_iter().flat_map(Manifest::files);
        let bytes = files.map(|file| file.len).sum();
        let mut progress = Progress::new("checking the earlier backup", bytes);
        // The check may take minutes, and the connections must answer pings meanwhile.
        let check = steadfast_net::blocking(move || {
            let held = folder.held(|bytes| progress.add(bytes));
            (folder, held)
        });
        let (folder, held) = check.await.map_err(Failure::failed)?;
        (Some(folder), held.map_err(Failure::failed)?)
    } else {
        (None, BTreeMap::new())
    };
    let begun_unix_ms = hold::now_unix_ms();
    args.hold.extend(&mut leader).await;
    let request = admin::BackupRequest {
        index: take_mark(&mut leader).await?,
        bytes_per_second: args.mib_per_second << 20,
        held,
    };
    let access = Access::of(&near.options);
    let (head, manifest, mut parts) = begin(near, request, CURE).await?;
    let mut summary = Summary::of(&head, &manifest, 0);
    let writer = match folder {
        Some(folder) => {
            // A proxy or a new process may have answered at the same address.
            check_cluster(out, folder.earlier().is_some(), &head.cluster_id)?;
            folder.begin(manifest)
        }
        None => BackupWriter::begin(disk, out, manifest),
    };
    let mut writer = writer.map_err(Failure::failed)?;
    Origin::of(&head, access, begun_unix_ms).write(out)?;
    summary.sent_bytes = receive(&mut parts, &mut writer).await?;
    Ok((writer, summary))
}

/// Returns the node that sent the earlier backup, or else the first that answers. Nodes merge at
/// their own pace, so another node may have other files.
async fn choose_node(
    profile: &ClientProfile,
    origin: Option<&Origin>,
) -> Result<(Admin, admin::StatusResponse), Failure> {
    if let Some(origin) = origin {
        for address in profile.addresses.chunks(1) {
            match ask_any(&profile.connection, address).await {
                Ok((node, status)) if status.node_id == origin.node_id => {
                    return Ok((node, status));
                }
                Ok(_) | Err(_) => {}
            }
        }
    }
    ask_any(&profile.connection, &profile.addresses).await
}

/// Writes the rest of the stream into the backup. Returns the number of bytes.
async fn receive(
    parts: &mut Streaming<admin::BackupPart>,
    writer: &mut BackupWriter,
) -> Result<u64, Failure> {
    let mut progress = Progress::new("backing up", writer.missing_bytes());
    let mut sent_bytes = 0;
    while let Some(chunk) = next_chunk(parts, CURE).await? {
        writer
            .write(&chunk.name, chunk.offset, &chunk.bytes)
            .map_err(Failure::failed)?;
        sent_bytes += chunk.bytes.len() as u64;
        progress.add(chunk.bytes.len() as u64);
    }
    Ok(sent_bytes)
}

async fn take_mark(leader: &mut Admin) -> Result<u64, Failure> {
    match timeout(BEGIN_LIMIT, leader.take_mark(admin::TakeMarkRequest {})).await {
        Ok(Ok(answer)) => Ok(answer.into_inner().index),
        Ok(Err(status)) if status.code() == tonic::Code::PermissionDenied => {
            Err(Failure::failed(status.message()))
        }
        Ok(Err(status)) => Err(Failure::failed(format!(
            "the leader cannot prepare the backup: {}; see `steadfast cluster health`",
            status.message()
        ))),
        Err(_) => Err(Failure::failed("the leader does not answer")),
    }
}

/// Returns the list of the files, and the stream of their bytes.
async fn begin(
    near: Admin,
    request: admin::BackupRequest,
    cure: &str,
) -> Result<(admin::BackupHead, Manifest, Streaming<admin::BackupPart>), Failure> {
    let mut near = near.client.max_decoding_message_size(MESSAGE_BYTES);
    let mut parts = match timeout(BEGIN_LIMIT, near.backup(request)).await {
        Ok(Ok(answer)) => answer.into_inner(),
        Ok(Err(status)) => return Err(Failure::failed(status.message())),
        Err(_) => return Err(Failure::failed("the node does not answer")),
    };
    let Some(Part::Head(head)) = next(&mut parts, cure).await? else {
        return Err(Failure::failed("the node sent no list of files"));
    };
    let manifest = Manifest::decode(&head.manifest).map_err(Failure::failed)?;
    Ok((head, manifest, parts))
}

async fn next_chunk(
    parts: &mut Streaming<admin::BackupPart>,
    cure: &str,
) -> Result<Option<admin::BackupChunk>, Failure> {
    match next(parts, cure).await? {
        Some(Part::Chunk(chunk)) => Ok(Some(chunk)),
        Some(Part::Head(_)) => Err(Failure::failed("the node sent two lists of files")),
        None => Ok(None),
    }
}

async fn next(
    parts: &mut Streaming<admin::BackupPart>,
    cure: &str,
) -> Result<Option<Part>, Failure> {
    match timeout(IDLE_LIMIT, parts.message()).await {
        Ok(Ok(Some(admin::BackupPart { part: Some(part) }))) => Ok(Some(part)),
        Ok(Ok(Some(admin::BackupPart { part: None }))) => Err(Failure::failed(
            "the node sent an unknown message; it may run another version",
        )),
        Ok(Ok(None)) => Ok(None),
        Ok(Err(status)) => Err(Failure::failed(format!(
            "the new backup is incomplete and cannot be restored: {}; {cure}",
            status.message()
        ))),
        Err(_) => Err(Failure::failed(format!(
            "the node stopped sending; the new backup is incomplete and cannot be restored; {cure}"
        ))),
    }
}

fn report(summary: &Summary, out: &dyn std::fmt::Display, output: Output) -> Result<(), Failure> {
    let json = serde_json::to_string(summary).map_err(Failure::failed)?;
    match output {
        Output::Json => say(&json),
        Output::Text => say(&format!(
            "backed up cluster {} to {out}: {} files, {} bytes, everything up to log entry {}; {} bytes were sent",
            summary.cluster_id, summary.files, summary.bytes, summary.index, summary.sent_bytes
        )),
    }
    Ok(())
}
