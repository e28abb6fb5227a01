//! Walks through a range of one state file.

use super::block::{Block, Value};
use super::fault::StateError;
use super::table::{Reading, Table};
use bytes::Bytes;
use std::sync::Arc;

/// The records that a cursor visits: those with `from <= key < to`.
#[derive(Debug, Clone)]
pub(crate) struct Scan {
    pub(crate) from: Vec<u8>,
    pub(crate) to: Option<Vec<u8>>,
    pub(crate) reverse: bool,
    /// The hash under which filters know all keys of the range, if they share one.
    pub(crate) filter_hash: Option<u64>,
    pub(crate) reading: Reading,
}

impl Scan {
    /// Returns an ascending scan.
    pub(crate) fn new(from: &[u8], to: Option<&[u8]>, reading: Reading) -> Self {
        Self {
            from: from.to_vec(),
            to: to.map(<[u8]>::to_vec),
            reverse: false,
            filter_hash: None,
            reading,
        }
    }

    pub(crate) fn ends_after(&self, key: &[u8]) -> bool {
        self.to.as_ref().is_none_or(|to| key < &to[..])
    }

    pub(crate) fn is_empty(&self) -> bool {
        !self.ends_after(&self.from)
    }

    /// Returns whether the scan visits `key` before `other`.
    pub(crate) fn precedes(&self, key: &[u8], other: &[u8]) -> bool {
        if self.reverse {
            key > other
        } else {
            key < other
        }
    }
}

/// Stands at a record of a file, or at the end of its scan.
#[derive(Debug)]
pub(crate) struct TableCursor {
    pub(crate) table: Arc<Table>,
    scan: Arc<Scan>,
    depth: usize,
    /// The pages from the root down, each with the entry in use. Empty at the end.
    path: Vec<(Arc<Block>, usize)>,
}

impl TableCursor {
    pub(crate) fn open(table: Arc<Table>, scan: Arc<Scan>) -> Result<Self, StateError> {
        let root = table.root()?;
        let block = table.block(root.page, scan.reading)?;
        let mut cursor = Self {
            table,
            scan,
            depth: root.depth.into(),
            path: Vec::with_capacity(root.depth.into()),
        };
        cursor.enter(block);
        cursor.descend()?;
        Ok(cursor)
    }

    pub(crate) fn key(&self) -> Option<&[u8]> {
        self.path.last().map(|(block, at)| block.key(*at))
    }

    pub(crate) fn record(&self) -> Option<(&[u8], Value<'_>)> {
        let (block, at) = self.path.last()?;
        Some((block.key(*at), block.value(*at)))
    }

    /// Returns the value of the record, or `None` for a tombstone. Reads a large value.
    pub(crate) fn read_value(&self) -> Result<Option<Bytes>, StateError> {
        match self.record() {
            None | Some((_, Value::Deleted)) => Ok(None),
            Some((_, Value::Inline(value))) => Ok(Some(Bytes::copy_from_slice(value))),
            Some((_, Value::Large { page, .. })) => {
                self.table.contents(page, self.scan.reading).map(Some)
            }
        }
    }

    pub(crate) fn advance(&mut self) -> Result<(), StateError> {
        let Some((block, at)) = self.path.last().cloned() else {
            return Ok(());
        };
        self.step();
        let leaves_block = self.path.len() < self.depth;
        self.descend()?;
        let follows = |key| self.scan.precedes(block.key(at), key);
        if leaves_block && !self.key().is_none_or(follows) {
            return Err(self.table.damaged("its keys do not ascend"));
        }
        Ok(())
    }

    /// Goes down from the last entry of the path to a record of the range.
    fn descend(&mut self) -> Result<(), StateError> {
        while let Some((block, at)) = self.path.last() {
            let (key, is_record) = (block.key(*at), self.path.len() == self.depth);
            if !self.scan.ends_after(key) || is_record && key < &self.scan.from[..] {
                self.path.clear();
            } else if is_record {
                break;
            } else {
                let child = self.table.child(block, *at)?;
                match child.filter.zip(self.scan.filter_hash) {
                    Some((page, hash)) if !self.table.filter(page)?.may_contain(hash) => {
                        self.step();
                    }
                    Some(_) | None => self.enter(self.table.block(child.page, self.scan.reading)?),
                }
            }
        }
        Ok(())
    }

    /// Adds a page to the path, at its first entry that may lead into the range.
    fn enter(&mut self, block: Arc<Block>) {
        let from = &self.scan.from[..];
        let at = if self.scan.reverse {
            block.count(|key| self.scan.ends_after(key)).checked_sub(1)
        } else if self.path.len() + 1 == self.depth {
            Some(block.count(|key| key < from))
        } else {
            Some(block.count(|key| key <= from).saturating_sub(1))
        };
        match at.filter(|at| *at < block.len()) {
            Some(at) => self.path.push((block, at)),
            None => self.step(),
        }
    }

    /// Moves to the next entry of the lowest page that has one.
    fn step(&mut self) {
        while let Some((block, at)) = self.path.last_mut() {
            let next = match self.scan.reverse {
                true if block.key(*at) <= &self.scan.from[..] => None,
                true => at.checked_sub(1),
                false => Some(*at + 1).filter(|next| *next < block.len()),
            };
            match next {
                Some(next) => return *at = next,
                None => drop(self.path.pop()),
            }
        }
    }
}
