//! Decides to which addresses the cluster may send HTTP requests.
//!
//! A request can only be sent to an [`Address`], and only [`AllowedAddresses::check`] makes one. So the
//! host and the port that were compared are the ones that are dialed.

use http::Uri;
use serde_json::Value;
use std::net::{Ipv4Addr, Ipv6Addr};

/// The callback URL of operations whose caller is in the same cluster. It needs no HTTP.
pub const SYSTEM_URL: &str = "temporal://system";

/// The value of the key `callback.allowedAddresses`. The default allows nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AllowedAddresses(Vec<Pattern>);

#[derive(Debug, Clone, PartialEq, Eq)]
struct Pattern {
    host: String,
    /// Without one, only the usual port of the scheme matches.
    port: Option<String>,
    allows_plaintext: bool,
}

/// An HTTP URL that the operator allows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    is_tls: bool,
    /// In lower case. An IPv6 address has its brackets.
    host: String,
    port: u16,
    path: String,
    query: String,
}

impl AllowedAddresses {
    /// Reads a list of `{Pattern, AllowInsecure}`. A malformed entry allows nothing.
    #[must_use]
    pub fn from_json(value: &Value) -> Self {
        let entries = value.as_array().into_iter().flatten();
        Self(entries.filter_map(Pattern::from_json).collect())
    }

    /// Checks the URL of a callback. The error has Temporal's text.
    pub fn check_callback(&self, url: &str) -> Result<(), String> {
        match url {
            SYSTEM_URL => Ok(()),
            _ => self.check(url).map(drop),
        }
    }

    /// Returns the address of an HTTP URL, if the first pattern that matches allows it.
    pub fn check(&self, url: &str) -> Result<Address, String> {
        let address = Address::parse(url)?;
        let why = match self.0.iter().find(|pattern| pattern.matches(&address)) {
            Some(pattern) if address.is_tls || pattern.allows_plaintext => return Ok(address),
            Some(_) => "callback address does not allow insecure connections",
            None => "url does not match any configured callback address",
        };
        Err(format!("invalid url: {why}: {url}"))
    }
}

impl Pattern {
    fn from_json(entry: &Value) -> Option<Self> {
        let field = |name: &str| {
            let mut fields = entry.as_object()?.iter();
            Some(fields.find(|(key, _)| key.eq_ignore_ascii_case(name))?.1)
        };
        let text = field("Pattern")?.as_str()?.to_ascii_lowercase();
        let (host, port) = split_port(&text);
        // As in Temporal, a last star stands for the port, too.
        let port = port.or(host.ends_with('*').then_some("*"));
        Some(Self {
            host: host.to_owned(),
            port: port.map(str::to_owned),
            allows_plaintext: field("AllowInsecure") == Some(&Value::Bool(true)),
        })
    }

    fn matches(&self, address: &Address) -> bool {
        // Anybody can own the name 10.0.0.1.example.com, which 10.0.0.* would match.
        let is_numeric = self.host.bytes().any(|byte| byte.is_ascii_digit())
            && self
                .host
                .bytes()
                .all(|byte| b"0123456789.*".contains(&byte));
        let port_matches = match &self.port {
            Some(port) => glob(port, &address.port.to_string()),
            None => address.has_usual_port(),
        };
        port_matches
            && glob(&self.host, &address.host)
            && (!is_numeric || address.host.parse::<Ipv4Addr>().is_ok())
    }
}

/// Returns whether a text matches a pattern in which each star stands for any text.
pub(crate) fn glob(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let Some(rest) = text.strip_prefix(parts.next().unwrap_or_default()) else {
        return false;
    };
    let Some(last) = parts.next_back() else {
        return rest.is_empty();
    };
    let rest = parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1));
    rest.is_some_and(|rest| rest.ends_with(last))
}

fn split_port(authority: &str) -> (&str, Option<&str>) {
    match authority.rsplit_once(':') {
        Some((host, port)) if !authority.ends_with(']') => (host, Some(port)),
        Some(_) | None => (authority, None),
    }
}

impl Address {
    fn parse(url: &str) -> Result<Self, String> {
        let malformed = |why: &str| format!("invalid callback url: parse {url:?}: {why}");
        if url.starts_with(':') {
            return Err(malformed("missing protocol scheme"));
        }
        let (scheme, rest) = url.split_once(':').unwrap_or_default();
        let is_tls = scheme.eq_ignore_ascii_case("https");
        if !is_tls && !scheme.eq_ignore_ascii_case("http") {
            return Err(format!("invalid url: unknown scheme: {url}"));
        }
        let after_slashes = rest.strip_prefix("//").unwrap_or_default();
        if after_slashes.is_empty() || after_slashes.starts_with(['/', '?', '#']) {
            return Err("invalid url: missing host".to_owned());
        }
        let uri = url.parse::<Uri>();
        let uri = uri.map_err(|error| malformed(&error.to_string()))?;
        let authority = uri.authority().map_or("", |it| it.as_str());
        if authority.contains('@') {
            return Err("invalid url: user info is not supported; send a header".to_owned());
        }
        let (host, port) = split_port(authority);
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-._".contains(&byte);
        let is_host = match host.strip_prefix('[').and_then(|it| it.strip_suffix(']')) {
            Some(inner) => inner.parse::<Ipv6Addr>().is_ok(),
            None => !host.is_empty() && host.bytes().all(is_name),
        };
        if !is_host {
            return Err(malformed("invalid host"));
        }
        let port = match port {
            None => Some(usual_port(is_tls)),
            Some(port) => port.parse().ok().filter(|_| !port.starts_with(['+', '0'])),
        };
        Ok(Self {
            is_tls,
            host: host.to_ascii_lowercase(),
            port: port.ok_or_else(|| malformed("invalid port"))?,
            path: uri.path().to_owned(),
            query: uri.query().unwrap_or_default().to_owned(),
        })
    }

    fn has_usual_port(&self) -> bool {
        self.port == usual_port(self.is_tls)
    }

    #[must_use]
    pub fn is_tls(&self) -> bool {
        self.is_tls
    }

    /// Returns `HOST:PORT`.
    #[must_use]
    pub fn socket(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Returns the value of the header `Host`.
    #[must_use]
    pub fn authority(&self) -> String {
        match self.has_usual_port() {
            true => self.host.clone(),
            false => self.socket(),
        }
    }

    /// Returns the path and the query, with more segments and parameters.
    #[must_use]
    pub fn target(&self, segments: &[&str], parameters: &[(&str, &str)]) -> String {
        let mut target = self.path.clone();
        for segment in segments {
            target.extend((!target.ends_with('/')).then_some('/'));
            target += &crate::escape(segment);
        }
        let escaped = |(name, value): &(&str, &str)| format!("{name}={}", crate::escape(value));
        let own = (!self.query.is_empty()).then(|| self.query.clone());
        let query = own.into_iter().chain(parameters.iter().map(escaped));
        match query.collect::<Vec<_>>().join("&").as_str() {
            "" => target,
            query => format!("{target}?{query}"),
        }
    }
}

fn usual_port(is_tls: bool) -> u16 {
    if is_tls { 443 } else { 80 }
}
