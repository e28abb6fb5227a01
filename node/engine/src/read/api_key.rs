//! API keys, by id and in pages.

use crate::reply::Fault;
use crate::tables::keys::{api_key_key, api_key_prefix, key_after, prefix_end};
use crate::tables::{ApiKey, Record, Tables, wrong_record};
use std::ops::Deref;
use std::sync::Arc;

/// An API key's record, shared with the state.
#[derive(Debug, Clone)]
pub struct StoredApiKey(Arc<Record>);

impl StoredApiKey {
    fn new(record: Arc<Record>) -> Result<Self, Fault> {
        match &*record {
            Record::ApiKey(_) => Ok(Self(record)),
            other => Err(wrong_record(other)),
        }
    }
}

impl Deref for StoredApiKey {
    type Target = ApiKey;
    fn deref(&self) -> &ApiKey {
        let Record::ApiKey(key) = &*self.0 else {
            unreachable!("checked when it was made")
        };
        key
    }
}

/// Returns the key with this id, also a revoked or expired one. The id may be any text.
pub fn by_id(tables: &dyn Tables, id: &str) -> Result<Option<StoredApiKey>, Fault> {
    if id.len() > ApiKey::ID_BYTES_MAX {
        return Ok(None);
    }
    let record = tables.get(&api_key_key(id.as_bytes()))?;
    record.map(StoredApiKey::new).transpose()
}

/// Returns up to `limit` keys with ids above `after_id`, by id. The first page follows the empty id.
pub fn page(tables: &dyn Tables, after_id: &str, limit: usize) -> Result<Vec<StoredApiKey>, Fault> {
    // No id is longer, so further bytes do not change the order.
    let after = &after_id.as_bytes()[..after_id.len().min(ApiKey::ID_BYTES_MAX)];
    let from = key_after(&api_key_key(after));
    let found = tables.scan(&from, &prefix_end(&api_key_prefix()), limit, false)?;
    found
        .into_iter()
        .map(|(_, record)| StoredApiKey::new(record))
        .collect()
}
