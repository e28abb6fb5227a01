//! Verifies and downloads the backups of a series.

use super::chunks::{self, Chunk, TRANSFERS_MAX};
use super::record::Record;
use super::{StoredBackup, StoredSeries};
use crate::cli::Failure;
use crate::cli::backup::series::create_private;
use futures::{StreamExt, stream};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use steadfast_objects::{Answer, StoreError};
use steadfast_server::restore::Progress;
use steadfast_storage::disk::RealDisk;
use steadfast_storage::state::{BackupWriter, FileEntry, StateError};
use xxhash_rust::xxh3::Xxh3;

impl StoredSeries {
    pub(super) fn read_chunk(&self, chunk: &Chunk) -> Answer<Vec<u8>> {
        let (name, expected) = (chunk.object(), chunk.bytes());
        let get = self.store.get(&name, None);
        Box::pin(async move {
            let bytes = get.await?;
            if bytes.len() as u64 != expected {
                let found = bytes.len();
                let why = format!("the object {name} has {found} bytes instead of {expected}");
                return Err(StoreError::Damaged(why));
            }
            Ok(bytes.into())
        })
    }

    /// Passes chunks to `take` in their order, and fetches the next ones meanwhile.
    async fn read_chunks(
        &self,
        (step, backup): (&'static str, StoredBackup),
        chunks: Vec<Chunk>,
        mut take: impl FnMut(&Chunk, &[u8]) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        let mut progress = Progress::new(step, chunks.iter().map(Chunk::bytes).sum());
        let reads = stream::iter(0..chunks.len()).map(|at| self.read_chunk(&chunks[at]));
        let mut reads = reads.buffered(TRANSFERS_MAX).enumerate();
        while let Some((at, read)) = reads.next().await {
            match read {
                Ok(bytes) => take(&chunks[at], &bytes)?,
                Err(error @ (StoreError::NotFound(_) | StoreError::Damaged(_))) => {
                    return Err(self.damaged(backup, &chunks[at].file, &error.to_string()));
                }
                Err(error) => return Err(error.into()),
            }
            progress.add(chunks[at].bytes());
        }
        Ok(())
    }

    fn damaged(&self, backup: StoredBackup, file: &str, why: &str) -> Failure {
        Failure::failed(format!(
            "{} cannot be restored: {why}; use another backup; to have the next backup send this \
             file again, delete the objects {}/{file}.*",
            backup.url_in(self),
            chunks::FOLDER
        ))
    }

    /// Reads each file of the backups once, and compares it with its checksum. Returns the number
    /// of the files and their bytes.
    pub(in crate::cli) async fn verify(&self) -> Result<(usize, u64), Failure> {
        self.newest().await?;
        let mut seen: BTreeMap<String, FileEntry> = BTreeMap::new();
        for backup in self.backups().await?.into_iter().rev() {
            let mut chunks = Vec::new();
            for file in self.manifest(backup).await?.files() {
                if seen.insert(file.name.clone(), file.clone()).is_none() {
                    chunks.extend(Chunk::all_of(file));
                }
            }
            let mut hasher = Box::<Xxh3>::default();
            let check = |chunk: &Chunk, bytes: &[u8]| {
                hasher.update(bytes);
                if chunk.is_last()
                    && std::mem::take(&mut hasher).digest128() != seen[&chunk.file].checksum
                {
                    let why = format!("the checksum of {} is wrong", chunk.file);
                    return Err(self.damaged(backup, &chunk.file, &why));
                }
                Ok(())
            };
            let step = ("verifying the backup", backup);
            self.read_chunks(step, chunks, check).await?;
        }
        Ok((seen.len(), seen.values().map(|file| file.len).sum()))
    }

    /// Makes a folder an ordinary, checked backup. Continues what an earlier call has left in it.
    pub(in crate::cli) async fn download(
        &self,
        backup: StoredBackup,
        dir: &Path,
    ) -> Result<(), Failure> {
        let record = self.record(backup).await?;
        // The writer reports why a folder cannot be made.
        create_private(dir).ok();
        let mut finished = self.fill(backup, &record, dir).await?.finish();
        // The bytes of an interrupted download can be checked only when their file is complete.
        if matches!(finished, Err(StateError::Staged(_))) {
            finished = self.fill(backup, &record, dir).await?.finish();
        }
        let _locked = finished.map_err(|error| {
            if let StateError::Staged(why) = &error {
                let url = backup.url_in(self);
                Failure::failed(format!("{url} is damaged: {why}; use another backup"))
            } else {
                Failure::failed(error)
            }
        })?;
        record.origin.write(dir)?;
        record.summary.write(dir)
    }

    async fn fill(
        &self,
        backup: StoredBackup,
        record: &Record,
        dir: &Path,
    ) -> Result<BackupWriter, Failure> {
        let mut folder = BackupWriter::update(Arc::new(RealDisk), dir).map_err(Failure::failed)?;
        let held = folder.held(|_| ()).map_err(Failure::failed)?;
        let writer = folder.begin(record.manifest.clone());
        let mut writer = writer.map_err(Failure::failed)?;
        let mut chunks = Vec::new();
        for file in record.manifest.files() {
            let here = held.get(&file.name).filter(|bytes| **bytes <= file.len);
            let is_missing = |chunk: &Chunk| Some(&(chunk.offset + chunk.bytes())) > here;
            chunks.extend(Chunk::all_of(file).into_iter().filter(is_missing));
        }
        let write = |chunk: &Chunk, bytes: &[u8]| {
            let written = writer.write(&chunk.file, chunk.offset, bytes);
            written.map_err(Failure::failed)
        };
        let step = ("downloading the backup", backup);
        self.read_chunks(step, chunks, write).await?;
        Ok(writer)
    }
}
