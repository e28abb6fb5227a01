//! A store behind the library `object_store`.

use crate::address::Address;
use crate::explain::explain;
use crate::folder::{Page, check_root};
use crate::store::{check_name, check_put, prefix_of};
use crate::{Answer, Listed, OBJECT_BYTES_MAX, Options, Store, StoreError, provider};
use bytes::Bytes;
use futures::{FutureExt, StreamExt};
use object_store::path::Path;
use object_store::{Error, GetOptions, ObjectStore, ObjectStoreExt, PutMode};
use std::fmt;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use steadfast_net::blocking;

/// Limits the wait for an answer, retries included.
const ANSWER_LIMIT: Duration = Duration::from_secs(30);
/// A slower transfer has failed.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;
/// The hash of a longer object would delay the other tasks of the thread.
const INLINE_BYTES_MAX: usize = 256 << 10;

/// Returns the store at a URL. Sends no request; [`crate::check`] does.
pub fn open(url: &str, options: &Options) -> Result<Arc<dyn Store>, StoreError> {
    let address = Address::parse(url)?;
    let (library, way) = provider::connect(&address, options)?;
    Ok(Arc::new(Real(Arc::new(Inner {
        library,
        url: address.to_string(),
        place: format!("{address}{way}"),
        address,
    }))))
}

struct Real(Arc<Inner>);

struct Inner {
    library: Box<dyn ObjectStore>,
    address: Address,
    url: String,
    /// The URL with the region and the endpoint.
    place: String,
}

/// The library's own text would show credentials.
impl fmt::Debug for Real {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.url)
    }
}

impl Inner {
    /// Returns the library's path of a name or a folder.
    async fn path(&self, name: &str) -> Result<Path, StoreError> {
        if let Some(root) = self.address.folder() {
            self.within(0, check_root(&root)).await??;
        }
        Path::parse(format!("{}/{name}", self.address.prefix))
            .map_err(|_| StoreError::Refused(format!("{name:?} is not the name of an object")))
    }

    async fn within<T>(&self, bytes: u64, call: impl Future<Output = T>) -> Result<T, StoreError> {
        let limit = ANSWER_LIMIT + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN);
        tokio::time::timeout(limit, call).await.map_err(|_| {
            let (place, seconds) = (&self.place, limit.as_secs());
            StoreError::Unavailable(format!("{place} has not answered within {seconds} s"))
        })
    }

    fn explain(&self, action: &str, name: &str, error: &Error) -> StoreError {
        explain(&self.place, self.address.scheme, action, name, error)
    }

    fn unavailable(&self, why: impl fmt::Display) -> StoreError {
        StoreError::Unavailable(format!("{}: {why}", self.place))
    }

    async fn write(
        self: Arc<Self>,
        name: String,
        bytes: Bytes,
        mode: PutMode,
    ) -> Result<(), StoreError> {
        check_put(&name, &bytes)?;
        let (path, len, own) = (self.path(&name).await?, bytes.len(), self.clone());
        let mut put =
            async move { own.library.put_opts(&path, bytes.into(), mode.into()).await }.boxed();
        if len > INLINE_BYTES_MAX {
            // The library hashes the bytes at the first poll.
            let begun = blocking(|| match (&mut put).now_or_never() {
                Some(done) => std::future::ready(done).boxed(),
                None => put,
            });
            put = begun.await.map_err(|error| self.unavailable(error))?;
        }
        let written = self.within(len as u64, put).await?;
        written
            .map(drop)
            .map_err(|error| self.explain("write", &name, &error))
    }

    async fn read(&self, name: &str, range: Option<Range<u64>>) -> Result<Bytes, StoreError> {
        check_name(name)?;
        // HTTP has no empty range.
        if range.as_ref().is_some_and(Range::is_empty) {
            return Ok(Bytes::new());
        }
        let (path, failed) = (self.path(name).await?, |error| {
            self.explain("read", name, &error)
        });
        let request = GetOptions::new().with_range(range.clone());
        let answer = self.within(0, self.library.get_opts(&path, request));
        let answer = answer.await?.map_err(failed)?;
        if range.is_some_and(|range| range != answer.range) {
            return Err(StoreError::TooShort(name.to_owned()));
        }
        let len = answer.range.end - answer.range.start;
        if len > OBJECT_BYTES_MAX {
            let why = format!("the object {name} has more than {OBJECT_BYTES_MAX} bytes");
            return Err(StoreError::Damaged(why));
        }
        self.within(len, answer.bytes()).await?.map_err(failed)
    }

    async fn list(&self, folder: &str, mut page: Page) -> Result<Vec<Listed>, StoreError> {
        let prefix = prefix_of(folder)?;
        let path = self.path(&prefix).await?;
        if let Some(root) = self.address.folder() {
            let walk = move || page.fill(&root, &prefix).map(|()| page.found);
            let walked = self.within(0, blocking(walk)).await?;
            let found = walked.map_err(|error| self.unavailable(error))?;
            return found.map_err(|error| self.unavailable(error));
        }
        let mut objects = if page.after > prefix {
            let after = self.path(&page.after).await?;
            self.library.list_with_offset(Some(&path), &after)
        } else {
            self.library.list(Some(&path))
        };
        while page.found.len() < page.limit
            && let Some(object) = self.within(0, objects.next()).await?
        {
            let object = object.map_err(|error| self.explain("list", folder, &error))?;
            let name = object.location.as_ref().strip_prefix(&self.address.prefix);
            let name = name.unwrap_or_default().trim_start_matches('/');
            // Consoles write an object for each folder, and other programs may share the bucket.
            if name.starts_with(&prefix) && *name > *page.after && check_name(name).is_ok() {
                page.found.push(Listed {
                    name: name.to_owned(),
                    bytes: object.size,
                    written_at: object.last_modified.into(),
                });
            }
        }
        Ok(page.found)
    }

    async fn delete(&self, name: &str) -> Result<(), StoreError> {
        check_name(name)?;
        let path = self.path(name).await?;
        let deleted = self.within(0, self.library.delete(&path)).await?;
        match deleted.map_err(|error| self.explain("delete", name, &error)) {
            Err(StoreError::NotFound(_)) => Ok(()),
            deleted => deleted,
        }
    }
}

impl Store for Real {
    fn url(&self) -> &str {
        &self.0.url
    }

    fn put(&self, name: &str, bytes: Bytes) -> Answer<()> {
        let store = self.0.clone();
        Box::pin(store.write(name.to_owned(), bytes, PutMode::Overwrite))
    }

    fn create(&self, name: &str, bytes: Bytes) -> Answer<()> {
        let store = self.0.clone();
        Box::pin(store.write(name.to_owned(), bytes, PutMode::Create))
    }

    fn get(&self, name: &str, range: Option<Range<u64>>) -> Answer<Bytes> {
        let (store, name) = (self.0.clone(), name.to_owned());
        Box::pin(async move { store.read(&name, range).await })
    }

    fn list(&self, folder: &str, after: Option<&str>, limit: usize) -> Answer<Vec<Listed>> {
        let (store, folder) = (self.0.clone(), folder.to_owned());
        let page = Page {
            after: after.unwrap_or_default().to_owned(),
            limit,
            found: Vec::new(),
        };
        Box::pin(async move { store.list(&folder, page).await })
    }

    fn delete(&self, name: &str) -> Answer<()> {
        let (store, name) = (self.0.clone(), name.to_owned());
        Box::pin(async move { store.delete(&name).await })
    }
}
