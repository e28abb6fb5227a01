//! The record that holds a restored cluster. See [`crate::hold`].

use super::key::{Key, KeyWriter, SYSTEM};
use crate::time::Timestamp;
use serde::{Deserialize, Serialize};

/// The cluster waits for its release. The state has at most one such record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hold {
    /// The id of the cluster that was backed up.
    pub from_cluster_id: String,
    /// The time of that cluster's last mutation in the restored state.
    pub time: Timestamp,
}

#[must_use]
pub fn hold_key() -> Key {
    KeyWriter::new(SYSTEM, 2).byte(32).done()
}
