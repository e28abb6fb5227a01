//! Keeps a command from deleting files that another one counts on.
//!
//! Each command writes its lease, and only then lists those of the others. So of two commands at
//! least one sees the other, in any store. The one that adds then waits, and the one that deletes
//! leaves the files to a later rotation.

use crate::cli::Failure;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};
use steadfast_objects::{Store, list_all};
use tokio::time::sleep;

const FOLDER: &str = "writers";
const RENEWAL_INTERVAL: Duration = Duration::from_secs(20);
/// A command that could not renew its lease for this long stops.
const HELD_FOR: Duration = Duration::from_secs(120);
/// Others ignore a lease of this age, by the store's clock. The margin covers late requests.
const RESPECTED_FOR: Duration = Duration::from_secs(300);
/// Limits the wait for a rotation.
const WAIT_LIMIT: Duration = Duration::from_secs(3_600);
const WAIT_INTERVAL: Duration = Duration::from_millis(500);

pub(super) const ADDS: &str = "adds";
pub(super) const DELETES: &str = "deletes";

pub(super) struct Lease {
    store: Arc<dyn Store>,
    name: String,
    /// One clock stands still while the machine sleeps, and the other can go back.
    renewed_at: Mutex<(Instant, SystemTime)>,
}

impl Lease {
    /// `purpose` is [`ADDS`] or [`DELETES`].
    pub(super) async fn take(store: &Arc<dyn Store>, purpose: &str) -> Result<Self, Failure> {
        let lease = Self {
            store: store.clone(),
            name: format!("{FOLDER}/{}.{purpose}", uuid::Uuid::new_v4()),
            renewed_at: Mutex::new((Instant::now(), SystemTime::now())),
        };
        store.put(&lease.name, "lease".into()).await?;
        Ok(lease)
    }

    /// Renews the lease while the work runs, and then gives it up.
    pub(super) async fn during<T>(
        &self,
        work: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let done = tokio::select! {
            done = work => done,
            lost = self.renew() => Err(lost),
        };
        // A lease that stays expires by itself.
        self.store.delete(&self.name).await.ok();
        done
    }

    async fn renew(&self) -> Failure {
        loop {
            sleep(RENEWAL_INTERVAL).await;
            let now = (Instant::now(), SystemTime::now());
            let written = self.store.put(&self.name, "lease".into()).await;
            if let Err(lost) = self.check() {
                return lost;
            }
            if written.is_ok() {
                *self.renewed_at.lock() = now;
            }
        }
    }

    /// Fails if others may have ignored the lease for a moment.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let (steady, wall) = *self.renewed_at.lock();
        if steady.elapsed().max(wall.elapsed().unwrap_or_default()) < HELD_FOR {
            return Ok(());
        }
        Err(Failure::failed(format!(
            "{} has taken no write for {} s, or this command was paused",
            self.store.url(),
            HELD_FOR.as_secs()
        )))
    }

    /// Returns the names of the other leases that count. Deletes the expired ones.
    pub(super) async fn others(&self) -> Result<Vec<String>, Failure> {
        let mut leases = list_all(&*self.store, FOLDER).await?;
        let Some(own) = leases.iter().position(|lease| lease.name == self.name) else {
            let url = self.store.url();
            let why = format!("{url} does not list an object that it has just taken");
            return Err(Failure::failed(why));
        };
        let now = leases.swap_remove(own).written_at;
        leases.retain(|lease| lease.name.ends_with(ADDS) || lease.name.ends_with(DELETES));
        let mut others = Vec::new();
        for lease in leases {
            if now.duration_since(lease.written_at).unwrap_or_default() < RESPECTED_FOR {
                others.push(lease.name);
            } else {
                // It does no harm where it cannot be deleted.
                self.store.delete(&lease.name).await.ok();
            }
        }
        Ok(others)
    }

    /// Waits until nobody deletes files.
    pub(super) async fn wait_for_rotation(&self) -> Result<(), Failure> {
        let (begun, mut is_logged) = (Instant::now(), false);
        loop {
            let others = self.others().await?;
            let Some(other) = others.iter().find(|name| name.ends_with(DELETES)) else {
                return Ok(());
            };
            if begun.elapsed() > WAIT_LIMIT {
                let why =
                    format!("another command still deletes old backups; its lease is {other}");
                return Err(Failure::failed(why));
            }
            if !std::mem::replace(&mut is_logged, true) {
                tracing::info!(
                    "waiting for another command that deletes old backups; if it was killed, its \
                     lease ends within {} s",
                    RESPECTED_FOR.as_secs()
                );
            }
            sleep(WAIT_INTERVAL).await;
        }
    }
}
