//! Reads a range of records a few at a time. Thousands of records can have gigabytes, for example
//! pending activities with large heartbeat details.

use super::keys::{key_after, prefix_end};
use super::{Key, Record, Tables};
use crate::reply::Fault;
use std::sync::Arc;

/// The records of a range, ascending. A fault is the last item.
pub(crate) struct Records<'tables> {
    tables: &'tables dyn Tables,
    read: std::vec::IntoIter<(Key, Arc<Record>)>,
    /// `None` after the last scan.
    from: Option<Key>,
    to: Key,
}

impl<'tables> Records<'tables> {
    /// Limits the records that are in memory at once.
    const AT_ONCE: usize = 32;

    pub(crate) fn between(tables: &'tables dyn Tables, from: Key, to: Key) -> Self {
        Self {
            tables,
            read: Vec::new().into_iter(),
            from: Some(from),
            to,
        }
    }

    pub(crate) fn under(tables: &'tables dyn Tables, prefix: &[u8]) -> Self {
        Self::between(tables, Key::copy_from_slice(prefix), prefix_end(prefix))
    }
}

impl Iterator for Records<'_> {
    type Item = Result<(Key, Arc<Record>), Fault>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.read.as_slice().is_empty() {
            let read = match self
                .tables
                .scan(&self.from.take()?, &self.to, Self::AT_ONCE, false)
            {
                Ok(read) => read,
                Err(fault) => return Some(Err(fault)),
            };
            self.from = read.get(Self::AT_ONCE - 1).map(|(last, _)| key_after(last));
            self.read = read.into_iter();
        }
        self.read.next().map(Ok)
    }
}
