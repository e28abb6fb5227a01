//! The object that makes a backup complete: its summary and the list of its files.

use super::StoredSeries;
use crate::cli::Failure;
use crate::cli::backup::Summary;
use crate::cli::backup::origin::Origin;
use crate::cli::backup::series::{name, time_of};
use steadfast_objects::{StoreError, list_all};
use steadfast_storage::state::Manifest;

pub(super) const FOLDER: &str = "backups";
/// The last byte is the version. A checksum of the rest, a line of JSON and the manifest follow.
const MAGIC: &[u8; 8] = b"SFSTORE\x01";

/// One backup of a series. The index orders them, because a clock can go back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::cli) struct StoredBackup {
    pub(in crate::cli) index: u64,
    /// The command's clock after the mark, in seconds since 1970.
    pub(in crate::cli) time: i64,
}

impl StoredBackup {
    pub(super) fn object(self) -> String {
        format!("{FOLDER}/{}-{}", name(self.time), self.index)
    }

    fn parse(object: &str) -> Option<Self> {
        let rest = object.strip_prefix(FOLDER)?.strip_prefix('/')?;
        let (time, index) = rest.rsplit_once('-')?;
        let backup = Self {
            index: index.parse().ok()?,
            time: time_of(time)?,
        };
        (backup.object() == object).then_some(backup)
    }

    /// Returns the series of a URL, and the backup if the URL names one.
    pub(super) fn split(url: &str) -> (&str, Option<Self>) {
        let named = url.rfind(&format!("/{FOLDER}/")).and_then(|at| {
            let backup = Self::parse(&url[at + 1..])?;
            Some((&url[..at], Some(backup)))
        });
        named.unwrap_or((url, None))
    }

    pub(in crate::cli) fn url_in(self, series: &StoredSeries) -> String {
        format!("{}/{}", series.store.url(), self.object())
    }
}

/// The content of a backup's object.
#[derive(serde::Serialize, serde::Deserialize)]
pub(super) struct Record {
    pub(super) origin: Origin,
    pub(super) summary: Summary,
    #[serde(skip)]
    pub(super) manifest: Manifest,
}

impl Record {
    /// Takes the manifest as the node has encoded it.
    pub(super) fn encode(&self, manifest: &[u8]) -> Result<Vec<u8>, Failure> {
        let json = serde_json::to_vec(self).map_err(Failure::failed)?;
        let rest = [&json[..], b"\n", manifest].concat();
        Ok([&MAGIC[..], &crc32fast::hash(&rest).to_le_bytes(), &rest].concat())
    }

    fn decode(object: &[u8]) -> Option<Self> {
        let (checksum, rest) = object.strip_prefix(MAGIC)?.split_first_chunk::<4>()?;
        if crc32fast::hash(rest).to_le_bytes() != *checksum {
            return None;
        }
        let (json, manifest) = rest.split_at(rest.iter().position(|byte| *byte == b'\n')? + 1);
        Some(Self {
            manifest: Manifest::decode(manifest).ok()?,
            ..serde_json::from_slice(json).ok()?
        })
    }
}

impl StoredSeries {
    /// Returns the backups, oldest first; only one if the URL names it.
    pub(in crate::cli) async fn backups(&self) -> Result<Vec<StoredBackup>, Failure> {
        let objects = list_all(&*self.store, FOLDER).await?;
        let mut backups: Vec<StoredBackup> = objects
            .iter()
            .filter_map(|object| StoredBackup::parse(&object.name))
            .collect();
        backups.sort_unstable();
        match (self.only, backups.last()) {
            (Some(only), _) if backups.contains(&only) => Ok(vec![only]),
            (Some(only), Some(newest)) => Err(Failure::failed(format!(
                "{} does not exist; the newest backup is {}",
                only.url_in(self),
                newest.url_in(self)
            ))),
            (Some(_), None) | (None, _) => Ok(backups),
        }
    }

    pub(in crate::cli) async fn newest(&self) -> Result<StoredBackup, Failure> {
        self.backups().await?.pop().ok_or_else(|| {
            let url = self.store.url();
            Failure::failed(format!("the series at {url} has no complete backup"))
        })
    }

    pub(super) async fn record(&self, backup: StoredBackup) -> Result<Record, StoreError> {
        let name = backup.object();
        let record = Record::decode(&self.store.get(&name, None).await?);
        let damaged = |why: &str| StoreError::Damaged(format!("the object {name} {why}"));
        let record = record.ok_or_else(|| damaged("is damaged, or needs a newer program"))?;
        if record.origin.cluster_id != self.cluster_id() || record.summary.index != backup.index {
            return Err(damaged("is of another cluster, or was renamed"));
        }
        Ok(record)
    }

    pub(in crate::cli) async fn manifest(&self, backup: StoredBackup) -> Result<Manifest, Failure> {
        Ok(self.record(backup).await?.manifest)
    }
}
