//! Reads from a request which form of JSON it sends, and which it wants.

use crate::json_text::indent;
use crate::payload::Payloads;
use http::request::Parts;
use http::{HeaderValue, header};

/// A pretty answer may be this many times as long as the compact one, and 64 KiB more. A longer
/// one stays compact.
const PRETTY_GROWTH_MAX: usize = 8;
const PRETTY_SLACK_BYTES: usize = 64 << 10;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Format {
    pub(crate) payloads: Payloads,
    is_pretty: bool,
}

impl Format {
    const USUAL: Self = Self::new(false, false);

    const fn new(is_pretty: bool, is_long: bool) -> Self {
        let payloads = match is_long {
            true => Payloads::Long,
            false => Payloads::Short,
        };
        Self {
            payloads,
            is_pretty,
        }
    }

    /// Returns `None` unless the content type is JSON. A form of another site cannot send that.
    pub(crate) fn of_body(request: &Parts) -> Option<Self> {
        Self::named(request.headers.get(header::CONTENT_TYPE)?)
    }

    /// The query decides, then `Accept`, then the content type.
    pub(crate) fn of_answer(request: &Parts) -> Self {
        let query = request.uri.query().unwrap_or_default().as_bytes();
        let has = |flag| form_urlencoded::parse(query).any(|(name, _)| name == flag);
        let (is_pretty, is_long) = (has("pretty"), has("noPayloadShorthand"));
        if is_pretty || is_long {
            return Self::new(is_pretty, is_long);
        }
        let mut accepted = request.headers.get_all(header::ACCEPT).iter();
        let format = accepted.find_map(Self::named);
        format.or(Self::of_body(request)).unwrap_or(Self::USUAL)
    }

    fn named(media_type: &HeaderValue) -> Option<Self> {
        let name = media_type.to_str().ok()?.split(';').next()?.trim();
        match name.to_ascii_lowercase().strip_prefix("application/json")? {
            "" => Some(Self::USUAL),
            "+pretty" => Some(Self::new(true, false)),
            "+no-payload-shorthand" => Some(Self::new(false, true)),
            "+pretty+no-payload-shorthand" => Some(Self::new(true, true)),
            _ => None,
        }
    }

    pub(crate) fn lay_out(self, compact: Vec<u8>) -> Vec<u8> {
        let bytes_max = compact.len() * PRETTY_GROWTH_MAX + PRETTY_SLACK_BYTES;
        match self.is_pretty {
            true => indent(&compact, bytes_max).unwrap_or(compact),
            false => compact,
        }
    }
}
