//! Counts the requests to the store.

use crate::telemetry::{Counter, Page};
use bytes::Bytes;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;
use steadfast_objects::{Listed, Store, StoreError};
use tokio::time::timeout;

#[derive(Debug, Default)]
struct Counts {
    requests: Counter,
    failures: Counter,
    bytes: Counter,
}

impl Counts {
    async fn count<T>(
        &self,
        answer: impl Future<Output = Result<T, StoreError>>,
        bytes: impl FnOnce(&T) -> usize,
    ) -> Result<T, StoreError> {
        self.requests.add(1);
        let answer = answer.await;
        match &answer {
            Ok(value) => self.bytes.add(bytes(value) as u64),
            Err(_) => self.failures.add(1),
        }
        answer
    }
}

#[derive(Debug, Default)]
pub(super) struct Requests {
    put: Counts,
    get: Counts,
    list: Counts,
    delete: Counts,
}

impl Requests {
    pub(super) fn render(&self, page: &mut Page) {
        let all = [
            ("put", &self.put),
            ("get", &self.get),
            ("list", &self.list),
            ("delete", &self.delete),
        ];
        let mut family = |name: &str, value: fn(&Counts) -> &Counter| {
            page.family(name, "counter");
            for (operation, counts) in all {
                let labels = format!("operation=\"{operation}\"");
                page.sample(name, &labels, value(counts).get());
            }
        };
        family("object_requests_total", |counts| &counts.requests);
        family("object_failures_total", |counts| &counts.failures);
        family("object_bytes_total", |counts| &counts.bytes);
    }
}

/// The calls of a [`Store`] that a node makes.
#[derive(Debug)]
pub(crate) struct Counted {
    store: Arc<dyn Store>,
    requests: Arc<Requests>,
}

impl Counted {
    pub(super) fn new(store: Arc<dyn Store>, requests: Arc<Requests>) -> Self {
        Self { store, requests }
    }

    pub(crate) fn url(&self) -> &str {
        self.store.url()
    }

    pub(crate) async fn put(&self, name: &str, object: Bytes) -> Result<(), StoreError> {
        let bytes = object.len();
        let answer = self.store.put(name, object);
        self.requests.put.count(answer, |()| bytes).await
    }

    pub(crate) async fn get(
        &self,
        name: &str,
        range: Range<u64>,
        within: Duration,
    ) -> Result<Bytes, StoreError> {
        let answer = async {
            let late = |_| StoreError::Unavailable("it has not answered in time".to_owned());
            let answer = timeout(within, self.store.get(name, Some(range)));
            answer.await.map_err(late)?
        };
        self.requests.get.count(answer, Bytes::len).await
    }

    pub(crate) async fn list(
        &self,
        folder: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<Listed>, StoreError> {
        let answer = self.store.list(folder, after, limit);
        self.requests.list.count(answer, |_| 0).await
    }

    pub(crate) async fn delete(&self, name: &str) -> Result<(), StoreError> {
        let answer = self.store.delete(name);
        self.requests.delete.count(answer, |()| 0).await
    }
}
