//! The token with which a handler completes an operation.

use crate::id::RunRef;
use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bincode::Options as _;
use serde::{Deserialize, Serialize};

/// The callback URL that leads to this cluster without HTTP.
pub const SYSTEM_CALLBACK_URL: &str = "temporal://system";
/// The header of a callback that holds a [`CallbackToken`].
pub const CALLBACK_TOKEN_HEADER: &str = "temporal-callback-token";

/// The first byte of a token. Handlers keep tokens for weeks, so each version stays readable.
const VERSION: u8 = 1;
/// Limits the text of a token. So its id fits into a key.
const TEXT_BYTES_MAX: usize = 84 * 1024;

/// Names an operation. Only the request id proves that the sender got the token from the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CallbackToken {
    /// The run that has scheduled the operation. After a reset, a later run may own it.
    pub run: RunRef,
    pub scheduled_event_id: i64,
    pub request_id: String,
}

impl CallbackToken {
    /// Returns the value of [`CALLBACK_TOKEN_HEADER`].
    #[must_use]
    pub fn to_text(&self) -> String {
        let bytes = bincode::options().serialize(&(VERSION, self));
        URL_SAFE_NO_PAD.encode(bytes.expect("a token has only numbers and texts"))
    }

    /// Returns `None` if the text is not a token.
    #[must_use]
    pub fn from_text(text: &str) -> Option<Self> {
        if text.len() > TEXT_BYTES_MAX {
            return None;
        }
        let bytes = URL_SAFE_NO_PAD.decode(text).ok()?;
        let token = bytes.strip_prefix(&[VERSION])?;
        bincode::options().deserialize(token).ok()
    }
}
