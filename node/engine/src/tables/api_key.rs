//! API keys, by id. The state holds only a hash of each secret.

use super::key::{Key, KeyWriter, SYSTEM};
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// A key with which a caller proves who it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApiKey {
    /// Names the key in lists and logs. It is no secret.
    pub id: String,
    pub secret_hash: [u8; 32],
    pub owner: String,
    /// What the key allows. Only the shell interprets the roles.
    pub roles: Vec<String>,
    pub created_at: Timestamp,
    /// The key is invalid from this time on.
    pub expires_at: Option<Timestamp>,
    pub revoked_at: Option<Timestamp>,
}

impl ApiKey {
    /// Limits an id, in bytes.
    pub const ID_BYTES_MAX: usize = 64;

    /// Returns whether the key is neither revoked nor expired.
    #[must_use]
    pub fn is_valid_at(&self, now: Timestamp) -> bool {
        self.revoked_at.is_none() && self.expires_at.is_none_or(|end| now < end)
    }
}

/// Key of an API key's record. The id has no length in front, so that the records sort by id.
#[must_use]
pub fn api_key_key(id: &[u8]) -> Key {
    KeyWriter::new(SYSTEM, 2 + id.len()).byte(6).raw(id).done()
}

/// Prefix of all API keys.
#[must_use]
pub fn api_key_prefix() -> Key {
    api_key_key(&[])
}
