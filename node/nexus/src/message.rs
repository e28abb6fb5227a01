//! An HTTP message as a whole, and the headers of Nexus.

use crate::{failure, link};
use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue};
use std::time::Duration;
use steadfast_proto::temporal::nexus::v1::{Failure, Link};

pub(crate) const CONTENT_TYPE: &str = "content-type";
pub(crate) const CONTENT_PREFIX: &str = "content-";
pub(crate) const CALLBACK_PREFIX: &str = "nexus-callback-";
pub(crate) const FAILURE_SUPPORT: &str = "temporal-nexus-failure-support";
pub(crate) const JSON: &str = "application/json";
pub(crate) const LINK: &str = "nexus-link";
pub(crate) const OPERATION_STATE: &str = "nexus-operation-state";
pub(crate) const OPERATION_TOKEN: &str = "nexus-operation-token";
pub(crate) const REQUEST_ID: &str = "nexus-request-id";
pub(crate) const REQUEST_TIMEOUT: &str = "request-timeout";

/// Limits the headers of a message that arrives from another node.
pub(crate) const HEADERS_MAX: usize = 200;
/// These headers belong to one connection. A user's value could change where a request ends, or
/// which server behind a proxy gets it.
const OF_CONNECTION: [&str; 9] = [
    "connection",
    "content-length",
    "expect",
    "host",
    "keep-alive",
    "te",
    "trailer",
    "transfer-encoding",
    "upgrade",
];

/// The headers and the body of a request or an answer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Message {
    pub headers: HeaderMap,
    pub body: Bytes,
}

pub(crate) fn is_of_connection(name: &str) -> bool {
    OF_CONNECTION.contains(&name) || name.starts_with("proxy-")
}

impl Message {
    /// Returns the first value of a header; an empty text if there is none, or if it is not UTF-8.
    #[must_use]
    pub fn header(&self, name: &str) -> &str {
        let value = self.headers.get(name).map(HeaderValue::as_bytes);
        str::from_utf8(value.unwrap_or_default()).unwrap_or_default()
    }

    /// Returns the name and the first value of each header.
    pub(crate) fn first_values(&self) -> impl Iterator<Item = (&str, &str)> {
        let names = self.headers.keys().map(HeaderName::as_str);
        names.map(|name| (name, self.header(name)))
    }

    /// Sets a header. Leaves out the headers of the connection. The error never holds the value,
    /// which may be a secret.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        let invalid = || format!("HTTP cannot carry the header {name:?}");
        let name = name.parse::<HeaderName>().map_err(|_| invalid())?;
        let value = HeaderValue::from_bytes(value.as_bytes()).map_err(|_| invalid())?;
        if !is_of_connection(name.as_str()) {
            let inserted = self.headers.try_insert(name, value);
            inserted.map_err(|_| invalid())?;
        }
        Ok(())
    }

    pub(crate) fn set_static(&mut self, name: &'static str, value: &'static str) {
        self.headers.insert(name, HeaderValue::from_static(value));
    }

    /// Replaces the links. Leaves out those that a header cannot hold.
    pub(crate) fn set_links(&mut self, links: &[Link]) {
        self.headers.remove(LINK);
        let texts = links.iter().filter_map(link::to_header);
        for text in texts.take(link::LINKS_MAX) {
            if let Ok(value) = HeaderValue::try_from(text) {
                self.headers.append(LINK, value);
            }
        }
    }

    pub(crate) fn links(&self) -> Result<Vec<Link>, String> {
        let values = self.headers.get_all(LINK).iter();
        let texts: Option<Vec<_>> = values.map(|value| value.to_str().ok()).collect();
        let links = texts.and_then(|texts| link::from_header(&texts.join(",")));
        links.ok_or_else(|| format!("invalid {LINK:?} header"))
    }

    pub(crate) fn of_json(text: String) -> Self {
        let (headers, body) = (HeaderMap::new(), text.into());
        let mut message = Self { headers, body };
        message.set_static(CONTENT_TYPE, JSON);
        message
    }

    pub(crate) fn is_json(&self) -> bool {
        let media_type = self.header(CONTENT_TYPE).split(';').next();
        media_type.is_some_and(|it| it.trim().eq_ignore_ascii_case(JSON))
    }

    /// Returns the failure in the body, if there is one.
    pub(crate) fn failure(&self) -> Option<Failure> {
        self.is_json().then(|| failure::from_json(&self.body))?
    }

    /// Writes the headers as lines. No name has a colon, and no value a line break.
    pub(crate) fn head(&self) -> Bytes {
        let lines = self.headers.iter();
        let lines = lines.map(|(name, it)| [name.as_ref(), &b":"[..], it.as_ref(), &b"\n"[..]]);
        lines.flatten().collect::<Vec<&[u8]>>().concat().into()
    }

    /// Reads headers that are written as lines of `NAME:VALUE`.
    #[must_use]
    pub fn from_head(head: &[u8], body: Bytes) -> Option<Self> {
        let mut headers = HeaderMap::new();
        for line in head.split_inclusive(|byte| *byte == b'\n') {
            let line = line.strip_suffix(b"\n")?;
            let (name, value) = line.split_at(line.iter().position(|byte| *byte == b':')?);
            let value = HeaderValue::from_bytes(&value[1..]).ok()?;
            headers.append(HeaderName::from_bytes(name).ok()?, value);
            if headers.len() > HEADERS_MAX {
                return None;
            }
        }
        Some(Self { headers, body })
    }
}

/// Reads a number and one of the units `ms`, `s` and `m`.
#[must_use]
pub fn parse_duration(text: &str) -> Option<Duration> {
    let unit = text.trim_start_matches(|next: char| next.is_ascii_digit() || next == '.');
    let number = &text[..text.len() - unit.len()];
    if number.starts_with('.') || number.ends_with('.') {
        return None;
    }
    let seconds = match unit {
        "ms" => 0.001,
        "s" => 1.0,
        "m" => 60.0,
        _ => return None,
    };
    Duration::try_from_secs_f64(number.parse::<f64>().ok()? * seconds).ok()
}
