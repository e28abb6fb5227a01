//! Reads the keys of callbacks.

use super::value::Expected;
use crate::callback::{COUNT_MAX, CallbackLimits};
use serde_json::Value;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CallbackKey {
    Count,
    PerUpdate,
    UrlBytes,
    HeaderBytes,
    OnUpdates,
    OnActivities,
}

impl CallbackKey {
    pub(super) fn set(self, to: &mut CallbackLimits, value: &Value) -> Result<(), Expected> {
        let switch = || value.as_bool().ok_or("true or false");
        let bytes = || value.as_u64().ok_or("a whole number, not negative");
        let count = || {
            let count = value.as_u64().filter(|count| *count <= COUNT_MAX);
            count.ok_or("a whole number from 0 to 2000")
        };
        match self {
            Self::Count => to.count_max = count()?,
            Self::PerUpdate => to.per_update_max = count()?,
            Self::UrlBytes => to.url_bytes_max = bytes()?,
            Self::HeaderBytes => to.header_bytes_max = bytes()?,
            Self::OnUpdates => to.on_updates = switch()?,
            Self::OnActivities => to.on_activities = switch()?,
        }
        Ok(())
    }
}
