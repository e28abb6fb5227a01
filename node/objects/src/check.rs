//! Finds a wrong bucket, region or key before work depends on the store.

use crate::{Listed, Store, StoreError};
use bytes::Bytes;

/// S3 answers with at most this many names.
const PAGE_OBJECTS: usize = 1_000;

/// Checks with one request that the bucket exists and accepts the credentials.
pub async fn check(store: &dyn Store) -> Result<(), StoreError> {
    store.list("", None, 1).await.map(drop)
}

/// Writes, reads, lists and deletes a small object.
pub async fn check_writable(store: &dyn Store, name: &str) -> Result<(), StoreError> {
    // Some servers create a mistyped bucket at the first write.
    let folder = name.rsplit_once('/').map_or("", |(folder, _)| folder);
    store.list(folder, None, 1).await?;
    store.put(name, Bytes::from_static(b"a check")).await?;
    let read = store.get(name, Some(2..7)).await;
    store.delete(name).await?;
    if read? != "check" {
        let why = format!("{} returns other bytes than it has got", store.url());
        return Err(StoreError::Refused(why));
    }
    Ok(())
}

/// Returns all objects below a folder, in order.
pub async fn list_all(store: &dyn Store, folder: &str) -> Result<Vec<Listed>, StoreError> {
    let mut all: Vec<Listed> = Vec::new();
    loop {
        let after = all.last().map(|object| object.name.as_str());
        let page = store.list(folder, after, PAGE_OBJECTS).await?;
        let is_last = page.len() < PAGE_OBJECTS;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}
