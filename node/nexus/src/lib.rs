//! The Nexus protocol: its links, failures and addresses, and its form in HTTP.

pub mod address;
pub mod answer;
pub mod client;
pub mod completion;
pub mod content;
pub mod failure;
pub mod link;
pub mod message;
pub mod request;
pub mod route;
mod serve;

pub use address::{AllowedAddresses, SYSTEM_URL};
pub use serve::{PATHS, router};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Escapes a segment of a path, or a value of a query.
fn escape(text: &str) -> String {
    const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    match text {
        // Servers would take these for steps in the path.
        "." | ".." => text.replace('.', "%2E"),
        _ => utf8_percent_encode(text, RESERVED).to_string(),
    }
}

/// Returns the segments of a path that begins with a slash; `None` if one of them is not UTF-8.
fn segments(path: &str) -> Option<Vec<String>> {
    // No route and no link has more.
    const SEGMENTS_MAX: usize = 10;
    let all = path.strip_prefix('/')?.splitn(SEGMENTS_MAX, '/');
    all.map(|it| Some(percent_decode_str(it).decode_utf8().ok()?.into_owned()))
        .collect()
}

/// Returns the first value that a query has for a name.
fn parameter(query: &str, name: &str) -> Option<String> {
    let mut pairs = form_urlencoded::parse(query.as_bytes());
    let (_, value) = pairs.find(|(key, _)| key == name)?;
    Some(value.into_owned())
}
