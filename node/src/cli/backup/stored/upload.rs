//! Passes the files of a node on to a store, through memory.

use super::chunks::{self, Chunk, Files, TRANSFERS_MAX};
use super::lease::{ADDS, Lease};
use super::record::Record;
use super::{StoredBackup, StoredSeries};
use crate::cli::Failure;
use crate::cli::backup::hold::{self, Hold};
use crate::cli::backup::origin::{Access, Origin};
use crate::cli::backup::{Summary, begin, choose_node, next_chunk, take_mark};
use crate::cli::cluster::leader_of;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use steadfast_objects::{Answer, StoreError, list_all};
use steadfast_proto::internal::admin::v1 as admin;
use steadfast_sdk::client::ClientProfile;
use steadfast_server::restore::Progress;
use steadfast_storage::state::{BackupWriter, FileEntry, Manifest};

use tonic::Streaming;
use xxhash_rust::xxh3::Xxh3;

/// Limits the half files that one backup continues, because each keeps a chunk in memory.
const CONTINUED_FILES_MAX: usize = 8;
const CURE: &str = "run the command again, and it continues";

/// A file on its way.
struct Arriving {
    entry: FileEntry,
    /// The chunk that is being filled, and its bytes so far.
    chunk: Chunk,
    bytes: Vec<u8>,
    /// Missing if an earlier command has written the first chunks.
    hasher: Option<Box<Xxh3>>,
}

/// One transfer. The last chunk of a file is written only when the file's checksum is right, so a
/// complete file needs no second look.
struct Upload<'a> {
    series: &'a StoredSeries,
    puts: FuturesUnordered<Answer<()>>,
    /// Files whose first chunks must be read back, each with its last chunk.
    continued: Vec<Arriving>,
}

impl StoredSeries {
    /// Adds a backup. [`Self::rotate`] then deletes those that do not stay.
    pub(in crate::cli::backup) async fn add(
        &self,
        profile: &ClientProfile,
        mib_per_second: u64,
    ) -> Result<(StoredBackup, Summary), Failure> {
        let lease = Lease::take(&self.store, ADDS).await?;
        let copy = Box::pin(self.copy(&lease, profile, mib_per_second));
        lease.during(copy).await
    }

    pub(super) fn hold(&self) -> Hold {
        Hold::of_series(&self.identity.series_id)
    }

    async fn files(&self) -> Result<Files, Failure> {
        Ok(Files::of(&list_all(&*self.store, chunks::FOLDER).await?))
    }

    async fn copy(
        &self,
        lease: &Lease,
        profile: &ClientProfile,
        mib_per_second: u64,
    ) -> Result<(StoredBackup, Summary), Failure> {
        lease.wait_for_rotation().await?;
        let last = match self.backups().await?.pop() {
            // A damaged backup must not prevent the next one.
            Some(last) => self.record(last).await.ok(),
            None => None,
        };
        let (mut files, mut sent_bytes) = (self.files().await?, 0);
        let (mut near, status) =
            choose_node(profile, last.as_ref().map(|last| &last.origin)).await?;
        self.check_cluster(&status.cluster_id)?;
        let mut leader = leader_of(&mut near, &status).await?;
        let begun_unix_ms = hold::now_unix_ms();
        self.hold().extend(&mut leader).await;
        // The second round sends the files again whose older chunks are damaged.
        for _ in 0..2 {
            let request = admin::BackupRequest {
                index: take_mark(&mut leader).await?,
                bytes_per_second: mib_per_second << 20,
                held: announced(&files, last.as_ref().map(|last| &last.manifest)),
            };
            let (head, manifest, mut parts) = begin(near.clone(), request, CURE).await?;
            self.check_cluster(&head.cluster_id)?;
            let backup = StoredBackup {
                index: head.index,
                time: hold::now_unix_ms().div_euclid(1_000),
            };
            let mut upload = Upload {
                series: self,
                puts: FuturesUnordered::new(),
                continued: Vec::new(),
            };
            sent_bytes += upload.receive(&mut parts, &manifest, &files).await?;
            let damaged = upload.finish().await?;
            files = self.files().await?;
            files.0.retain(|name, _| !damaged.contains(name));
            if manifest.files().all(|file| files.missing_bytes(file) == 0) {
                let record = Record {
                    origin: Origin::of(&head, Access::of(&near.options), begun_unix_ms),
                    summary: Summary::of(&head, &manifest, sent_bytes),
                    manifest,
                };
                lease.check()?;
                let object = record.encode(&head.manifest)?;
                let written = self.store.put(&backup.object(), object.into()).await;
                return written.map(|()| (backup, record.summary)).map_err(broken);
            }
        }
        Err(broken(format!("{} has lost files", self.store.url())))
    }
}

/// Returns the bytes that the node need not send. If there are too many files, those of the last
/// backup come first, then the newest.
fn announced(files: &Files, last: Option<&Manifest>) -> BTreeMap<String, u64> {
    let in_last = last.into_iter().flat_map(Manifest::files);
    let in_last: BTreeSet<&String> = in_last.map(|file| &file.name).collect();
    let mut all: Vec<_> = files.0.iter().filter(|(_, file)| file.bytes > 0).collect();
    all.sort_by_key(|(name, file)| Reverse((in_last.contains(name), file.written_at)));
    let (whole, half): (Vec<_>, Vec<_>) = all
        .into_iter()
        .partition(|(_, file)| file.bytes == file.file_len);
    let chosen = half.into_iter().take(CONTINUED_FILES_MAX).chain(whole);
    chosen
        .take(BackupWriter::MAX_HELD_FILES)
        .map(|(name, file)| (name.clone(), file.bytes))
        .collect()
}

fn broken(why: impl std::fmt::Display) -> Failure {
    Failure::failed(format!("the new backup is incomplete: {why}; {CURE}"))
}

impl Upload<'_> {
    /// Writes the rest of the stream into the store. Returns the number of bytes.
    async fn receive(
        &mut self,
        parts: &mut Streaming<admin::BackupPart>,
        manifest: &Manifest,
        files: &Files,
    ) -> Result<u64, Failure> {
        let missing = manifest.files().map(|file| files.missing_bytes(file));
        let mut progress = Progress::new("backing up", missing.sum());
        let entries: BTreeMap<_, _> = manifest.files().map(|file| (&file.name, file)).collect();
        let (mut arriving, mut sent_bytes) = (None::<Arriving>, 0);
        while let Some(part) = self.beside_puts(next_chunk(parts, CURE)).await? {
            sent_bytes += part.bytes.len() as u64;
            progress.add(part.bytes.len() as u64);
            let disorder = || broken("the node sent its files out of order");
            let entry = *entries.get(&part.name).ok_or_else(disorder)?;
            // An older node sends all files.
            if files.missing_bytes(entry) == 0 {
                continue;
            }
            let file = arriving.take().unwrap_or_else(|| Arriving {
                entry: entry.clone(),
                chunk: Chunk::at(entry, part.offset),
                bytes: Vec::new(),
                hasher: (part.offset == 0).then(Box::default),
            });
            if file.entry.name != part.name
                || file.chunk.offset + file.bytes.len() as u64 != part.offset
                || part.offset + part.bytes.len() as u64 > entry.len
            {
                return Err(disorder());
            }
            arriving = self.take(file, &part.bytes).await?;
        }
        Ok(sent_bytes)
    }

    /// Lets the puts go on during a wait for the node.
    async fn beside_puts<T>(
        &mut self,
        wait: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let mut wait = std::pin::pin!(wait);
        loop {
            tokio::select! {
                biased;
                Some(done) = self.puts.next() => done.map_err(broken)?,
                ended = &mut wait => return ended,
            }
        }
    }

    /// Adds bytes to a file. Returns it unless it has ended.
    async fn take(&mut self, mut file: Arriving, new: &[u8]) -> Result<Option<Arriving>, Failure> {
        file.bytes.extend_from_slice(new);
        if let Some(hasher) = &mut file.hasher {
            hasher.update(new);
        }
        while file.bytes.len() as u64 >= file.chunk.bytes() && !file.chunk.is_last() {
            let rest = file.bytes.split_off(file.chunk.bytes() as usize);
            let full = std::mem::replace(&mut file.bytes, rest);
            self.put(&file.chunk, full).await?;
            file.chunk = Chunk::at(&file.entry, file.chunk.offset + file.chunk.bytes());
        }
        if (file.bytes.len() as u64) < file.chunk.bytes() {
            return Ok(Some(file));
        }
        match &file.hasher {
            None => self.continued.push(file),
            Some(hasher) if hasher.digest128() == file.entry.checksum => {
                self.put(&file.chunk, file.bytes).await?;
            }
            // The node checks the file next, and reports the damage.
            Some(_) => tracing::warn!(file = file.entry.name, "the node sent a damaged file"),
        }
        Ok(None)
    }

    async fn put(&mut self, chunk: &Chunk, bytes: Vec<u8>) -> Result<(), Failure> {
        self.wait_until(TRANSFERS_MAX - 1).await?;
        let put = self.series.store.put(&chunk.object(), bytes.into());
        self.puts.push(put);
        Ok(())
    }

    async fn wait_until(&mut self, puts: usize) -> Result<(), Failure> {
        while self.puts.len() > puts
            && let Some(done) = self.puts.next().await
        {
            done.map_err(broken)?;
        }
        Ok(())
    }

    /// Completes the continued files. Returns the names of those that are damaged.
    async fn finish(mut self) -> Result<BTreeSet<String>, Failure> {
        self.wait_until(0).await?;
        let mut damaged = BTreeSet::new();
        for file in std::mem::take(&mut self.continued) {
            let mut hasher = Box::<Xxh3>::default();
            for chunk in Chunk::all_of(&file.entry) {
                if !chunk.is_last() {
                    match self.series.read_chunk(&chunk).await {
                        Ok(bytes) => hasher.update(&bytes),
                        Err(error @ StoreError::Unavailable(_)) => return Err(broken(error)),
                        Err(_) => break,
                    }
                }
            }
            hasher.update(&file.bytes);
            if hasher.digest128() == file.entry.checksum {
                self.put(&file.chunk, file.bytes).await?;
            } else {
                let name = file.entry.name;
                tracing::warn!("the stored part of {name} is damaged; sending the file again");
                damaged.insert(name);
            }
        }
        self.wait_until(0).await.map(|()| damaged)
    }
}
