//! A series of backups in an object store.
//!
//! | object | content |
//! |---|---|
//! | `SERIES` | the cluster's id |
//! | `files/…` | the chunks of state files; backups share them |
//! | `backups/…` | the list of one backup's files; it is written last and deleted first |
//! | `log/…` | pieces of the log, from `--follow` |
//! | `writers/…` | the leases of running commands |

mod chunks;
mod lease;
mod read;
mod record;
mod rotate;
mod upload;

pub(in crate::cli) use record::StoredBackup;

use crate::cli::Failure;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use steadfast_objects::{self as objects, Key, Options, Store, StoreError};

const SERIES: &str = "SERIES";
const FORMAT: u32 = 1;

/// How a command reaches a series in a store.
#[derive(Debug, Clone, Default, clap::Args)]
pub(in crate::cli) struct StoreArgs {
    /// The objects in the store are encrypted with the key in this file
    #[arg(
        long,
        env = "STEADFAST_ENCRYPTION_KEY_FILE",
        hide_env_values = true,
        value_name = "FILE"
    )]
    encryption_key_file: Option<PathBuf>,
    /// Without other credentials for the store, ask the metadata service of this machine
    #[arg(long, env = "STEADFAST_OBJECT_STORE_INSTANCE_CREDENTIALS")]
    object_store_instance_credentials: bool,
}

impl StoreArgs {
    /// Refuses a key where it would have no effect.
    pub(in crate::cli) fn refuse_key(&self) -> Result<(), Failure> {
        if self.encryption_key_file.is_none() {
            return Ok(());
        }
        Err(Failure::Usage(
            "only a series in a store is encrypted; with --encryption-key-file give a URL, such \
             as s3://bucket/prefix or file:///backups"
                .to_owned(),
        ))
    }

    fn key(&self) -> Result<Option<Key>, Failure> {
        let key = self.encryption_key_file.as_deref().map(Key::read);
        key.transpose()
            .map_err(|error| Failure::failed(format!("--encryption-key-file: {error}")))
    }
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        Self::failed(error)
    }
}

/// Returns whether an argument is meant as a URL, even with a missing slash or colon.
pub(in crate::cli) fn is_url(place: &Path) -> bool {
    let text = place.to_string_lossy();
    let schemes = ["s3:", "gs:", "az:", "file:", "s3//", "gs//", "az//"];
    text.contains("://") || schemes.iter().any(|scheme| text.starts_with(scheme))
}

/// Returns the URL of a store, or of a folder that holds a series of this kind or is one of its
/// backups.
pub(in crate::cli) fn url_of(place: &Path) -> Result<Option<String>, Failure> {
    if is_url(place) {
        let url = objects::clean_url(&place.to_string_lossy());
        return url
            .map(Some)
            .map_err(|error| Failure::Usage(error.to_string()));
    }
    let text = place.to_string_lossy();
    let (series, _) = StoredBackup::split(&text);
    let is_series = Path::new(series).join(SERIES).is_file();
    is_series.then(|| folder_url(place)).transpose()
}

pub(in crate::cli) fn folder_url(dir: &Path) -> Result<String, Failure> {
    Ok(objects::folder_url(dir)?)
}

/// The content of [`SERIES`].
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
struct Identity {
    steadfast_series_format: u32,
    cluster_id: String,
    /// Names the hold on the cluster's packs.
    series_id: String,
}

/// A series in a store.
#[derive(Debug, Clone)]
pub(in crate::cli) struct StoredSeries {
    store: Arc<dyn Store>,
    identity: Identity,
    /// The backup that the URL names.
    only: Option<StoredBackup>,
}

/// A store, and the same store behind the key.
struct Stores {
    raw: Arc<dyn Store>,
    keyed: Option<Arc<dyn Store>>,
}

impl Stores {
    fn open(url: &str, args: &StoreArgs) -> Result<Self, Failure> {
        let options = Options::from_environment(args.object_store_instance_credentials);
        let raw = objects::open(url, &options)?;
        let keyed = args.key()?.map(|key| objects::encrypted(raw.clone(), key));
        Ok(Self { raw, keyed })
    }

    fn used(&self) -> &Arc<dyn Store> {
        self.keyed.as_ref().unwrap_or(&self.raw)
    }

    /// Returns the series, if there is one. Names a wrong or missing key.
    async fn series(&self) -> Result<Option<StoredSeries>, Failure> {
        let url = self.raw.url();
        let failed = |why: &str| Failure::failed(format!("the series at {url} {why}"));
        let raw = match self.raw.get(SERIES, None).await {
            Err(StoreError::NotFound(_)) => return Ok(None),
            raw => raw?,
        };
        let json = match (objects::is_encrypted(&raw), &self.keyed) {
            (false, None) => raw,
            (true, Some(keyed)) => keyed.get(SERIES, None).await?,
            (true, None) => return Err(failed("is encrypted; give --encryption-key-file")),
            (false, Some(_)) => {
                return Err(failed(
                    "is not encrypted; leave out --encryption-key-file, or choose another URL",
                ));
            }
        };
        let identity = serde_json::from_slice::<Identity>(&json).ok();
        let identity = identity.filter(|found| found.steadfast_series_format == FORMAT);
        let unknown = || failed("needs a newer program, or its object SERIES is damaged");
        Ok(Some(StoredSeries {
            store: self.used().clone(),
            identity: identity.ok_or_else(unknown)?,
            only: None,
        }))
    }

    /// Rotation deletes objects, so a new series must not take over those of anybody else.
    async fn create_series(&self, cluster_id: &str) -> Result<(), Failure> {
        for folder in [record::FOLDER, chunks::FOLDER, rotate::LOG] {
            if let Some(object) = self.raw.list(folder, None, 1).await?.first() {
                // Another command may have begun the series meanwhile.
                if self.series().await?.is_some() {
                    return Ok(());
                }
                return Err(Failure::failed(format!(
                    "{} holds no series, but other objects, such as {}; choose another prefix",
                    self.raw.url(),
                    object.name
                )));
            }
        }
        let identity = Identity {
            steadfast_series_format: FORMAT,
            cluster_id: cluster_id.to_owned(),
            series_id: uuid::Uuid::new_v4().to_string(),
        };
        let json = serde_json::to_vec(&identity).map_err(Failure::failed)?;
        match self.used().create(SERIES, json.into()).await {
            Ok(()) | Err(StoreError::Exists(_)) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

impl StoredSeries {
    /// Opens a series, or one backup of it, for reading.
    pub(in crate::cli) async fn open(url: &str, args: &StoreArgs) -> Result<Self, Failure> {
        let (url, only) = StoredBackup::split(url);
        let stores = Stores::open(url, args)?;
        match stores.series().await? {
            Some(series) => Ok(Self { only, ..series }),
            None => Err(Failure::failed(format!(
                "{} holds no series of backups; check the prefix",
                stores.raw.url()
            ))),
        }
    }

    /// Opens the series of a cluster, or begins it.
    pub(in crate::cli) async fn open_to_write(
        url: &str,
        args: &StoreArgs,
        cluster_id: &str,
    ) -> Result<Self, Failure> {
        let stores = Stores::open(url, args)?;
        let url = stores.raw.url();
        if let (series, Some(_)) = StoredBackup::split(url) {
            let why = format!("{url} is one backup; give its series, {series}");
            return Err(Failure::failed(why));
        }
        objects::create_folder(url)?;
        let mut series = stores.series().await?;
        if series.is_none() {
            stores.create_series(cluster_id).await?;
            series = stores.series().await?;
        }
        let series =
            series.ok_or_else(|| Failure::failed(format!("{url} has lost the object {SERIES}")))?;
        series.check_cluster(cluster_id)?;
        Ok(series)
    }

    fn check_cluster(&self, cluster_id: &str) -> Result<(), Failure> {
        if self.cluster_id() == cluster_id {
            return Ok(());
        }
        Err(Failure::failed(format!(
            "{} holds the backups of another cluster, {}; check the address, or choose another \
             prefix: a restored cluster needs a new series",
            self.store.url(),
            self.cluster_id()
        )))
    }

    /// Returns the store, which encrypts if there is a key.
    pub(in crate::cli) fn store(&self) -> &Arc<dyn Store> {
        &self.store
    }

    pub(in crate::cli) fn cluster_id(&self) -> &str {
        &self.identity.cluster_id
    }
}
