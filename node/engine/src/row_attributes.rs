//! Copies short custom search attributes into the rows of the lists. Rows lie side by side and runs do
//! not, so a sort that reads only rows is several times as fast.

use crate::places::WAITS_FOR;
use crate::read::visibility::is_reserved;
use crate::tables::{RowAttribute, RowFields};
use crate::visibility::SearchAttributes;
use bytes::Bytes;

/// Limits the name and the value of one copy together, and all copies of a row. Each list reads them.
const COPY_BYTES_MAX: usize = 160;
const ALL_BYTES_MAX: usize = 512;

/// The server changes its own attributes often, and without writing the row.
fn is_custom(name: &str) -> bool {
    !is_reserved(name) && name != WAITS_FOR
}

impl RowFields {
    pub(crate) fn of(attributes: &SearchAttributes) -> Self {
        let (mut copies, mut has_all_attributes, mut left) = (Vec::new(), true, ALL_BYTES_MAX);
        for (name, payload) in attributes.iter().filter(|(name, _)| is_custom(name)) {
            let bytes = name.len() + payload.data.len();
            if bytes > left.min(COPY_BYTES_MAX) {
                has_all_attributes = false;
                continue;
            }
            left -= bytes;
            // A shared buffer would keep a whole record or request in memory.
            let [name, json] = [name.as_bytes(), &payload.data].map(Bytes::copy_from_slice);
            copies.push(RowAttribute { name, json });
        }
        Self {
            attributes: copies,
            has_all_attributes,
        }
    }

    /// Returns the JSON of an attribute, which is `null` if the execution lacks it. Returns `None` if
    /// only the execution's record can tell.
    pub(crate) fn json(&self, name: &str) -> Option<&[u8]> {
        match self.attributes.iter().find(|copy| copy.name == name) {
            Some(copy) => Some(&copy.json),
            None => (self.has_all_attributes && is_custom(name)).then_some(b"null"),
        }
    }
}
