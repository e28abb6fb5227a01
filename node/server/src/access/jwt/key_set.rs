//! Fetches the public keys of the issuers of tokens (JWKS).

use crate::access::Denied;
use crate::config;
use arc_swap::ArcSwap;
use http::Uri;
use jsonwebtoken::DecodingKey;
use serde_json::Value;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use steadfast_net::Dialer;
use steadfast_net::http_get::HttpConnection;
use steadfast_raft::Watchdog;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// Tokens with unknown keys cause at most one fetch in this time.
pub(super) const FETCH_PAUSE: Duration = Duration::from_secs(10);
const FETCH_LIMIT: Duration = Duration::from_secs(4);
/// Limits the keys of a source. Issuers have two or three.
pub(super) const KEYS_MAX: usize = 1_000;

/// A place with a set of keys.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeySource {
    Url(Uri),
    File(PathBuf),
}

impl FromStr for KeySource {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text.split_once("://") {
            None => Ok(Self::File(text.into())),
            Some(("file", path)) => Ok(Self::File(path.into())),
            Some(("http" | "https", _)) => {
                let url = text.parse().map_err(|error| format!("not a URL: {error}"));
                url.map(Self::Url)
            }
            Some(_) => Err("write a file, or a URL with https or http".to_owned()),
        }
    }
}

impl KeySource {
    /// Reads the source if it is a file. A URL may fail for a while, so the start does not need it.
    ///
    /// # Errors
    /// Says why the file is no set of keys.
    pub fn check_file(&self) -> Result<(), String> {
        match self {
            Self::File(path) => read(path).map(drop),
            Self::Url(_) => Ok(()),
        }
    }

    async fn fetch(&self) -> Result<Vec<Value>, String> {
        match self {
            Self::File(path) => read(path),
            Self::Url(url) => {
                let fetched = timeout(FETCH_LIMIT, get(url)).await;
                let fetched = fetched.unwrap_or_else(|late| Err(late.into()));
                let text = fetched.map_err(|error| format!("cannot fetch {url}: {error}"))?;
                parse(url, &text)
            }
        }
    }
}

fn read(path: &Path) -> Result<Vec<Value>, String> {
    let text = config::read_text(path).map_err(|error| error.to_string())?;
    parse(path.display(), text.as_bytes())
}

fn parse(place: impl Display, text: &[u8]) -> Result<Vec<Value>, String> {
    let set = serde_json::from_slice(text).unwrap_or(Value::Null);
    match set["keys"].as_array() {
        Some(keys) if keys.len() <= KEYS_MAX => Ok(keys.clone()),
        Some(_) => Err(format!("{place} has more than {KEYS_MAX} keys")),
        None => Err(format!("{place} is not JSON with a list `keys`")),
    }
}

async fn get(url: &Uri) -> std::io::Result<Vec<u8>> {
    let (dialer, port) = match url.scheme_str() {
        Some("http") => (Dialer::Plaintext, 80),
        Some(_) | None => (Dialer::Public, 443),
    };
    let (host, port) = (url.host().unwrap_or(""), url.port_u16().unwrap_or(port));
    let address = format!("{host}:{port}");
    let mut connection = HttpConnection::dial(&dialer, &address, FETCH_LIMIT).await?;
    let path = url.path_and_query().map_or("/", |path| path.as_str());
    match connection.get(path, FETCH_LIMIT).await? {
        (200, body) => Ok(body),
        (code, _) => Err(std::io::Error::other(format!("the status is {code}"))),
    }
}

/// The end and the errors of a fetch.
type Fetch = (Instant, Vec<String>);

/// The keys of all sources.
#[derive(Debug)]
pub(super) struct KeySets {
    sources: Vec<KeySource>,
    /// A number that changes with the keys, and the keys of each source.
    known: ArcSwap<(u64, Vec<Vec<Value>>)>,
    /// The last fetch. The lock allows only one fetch at a time.
    last: Arc<Mutex<Option<Fetch>>>,
}

impl KeySets {
    pub(super) fn new(sources: Vec<KeySource>) -> Self {
        Self {
            known: ArcSwap::from_pointee((0, vec![Vec::new(); sources.len()])),
            sources,
            last: Arc::default(),
        }
    }

    pub(super) fn version(&self) -> u64 {
        self.known.load().0
    }

    pub(super) async fn refresh(self: &Arc<Self>) -> Result<bool, String> {
        let before = self.version();
        match self.fetch_if_older(REFRESH_INTERVAL).await {
            (_, errors) if errors.is_empty() => Ok(self.version() != before),
            (_, errors) => Err(errors.join("; ")),
        }
    }

    /// Returns the keys with an id. Fetches the sets first if the id is new.
    pub(super) async fn find(self: &Arc<Self>, id: &str) -> Result<Vec<DecodingKey>, Denied> {
        let (keys, asked_at) = (self.with_id(id), Instant::now());
        if !keys.is_empty() {
            return Ok(keys);
        }
        let (fetched_at, errors) = self.fetch_if_older(FETCH_PAUSE).await;
        let keys = self.with_id(id);
        let why = match (keys.is_empty(), errors.is_empty()) {
            (true, false) => "a key set cannot be read",
            (true, true) if fetched_at < asked_at => "no key set has had the token's `kid` so far",
            (false, _) | (true, true) => return Ok(keys),
        };
        Err(Denied::CannotTell(why.to_owned()))
    }

    fn with_id(&self, id: &str) -> Vec<DecodingKey> {
        let known = self.known.load();
        let keys = known.1.iter().flatten().filter(|key| key["kid"] == id);
        keys.filter_map(decoding_key).collect()
    }

    async fn fetch_if_older(self: &Arc<Self>, age: Duration) -> Fetch {
        let mut last = self.last.clone().lock_owned().await;
        if let Some((at, errors)) = &*last
            && at.elapsed() < if errors.is_empty() { age } else { FETCH_PAUSE }
        {
            return (*at, errors.clone());
        }
        // A task of its own, so that a caller who leaves cannot stop the fetch.
        let sets = self.clone();
        let fetch = async move {
            let errors = sets.fetch().await;
            last.insert((Instant::now(), errors)).clone()
        };
        let task = tokio::spawn(Watchdog::current().watched("key sets", fetch));
        let failed = |error: tokio::task::JoinError| (Instant::now(), vec![error.to_string()]);
        task.await.unwrap_or_else(failed)
    }

    /// Returns the errors.
    async fn fetch(&self) -> Vec<String> {
        let fetched = futures::future::join_all(self.sources.iter().map(KeySource::fetch)).await;
        let known = self.known.load_full();
        let (mut sets, mut errors) = (known.1.clone(), Vec::new());
        for (set, fetched) in sets.iter_mut().zip(fetched) {
            match fetched {
                Ok(keys) => *set = keys,
                Err(error) => errors.push(error),
            }
        }
        if sets != known.1 {
            self.known.store(Arc::new((known.0 + 1, sets)));
        }
        errors
    }
}

/// Returns `None` for a key of another kind or use.
fn decoding_key(key: &Value) -> Option<DecodingKey> {
    let text = |name: &str| key[name].as_str().map(|text| text.trim_end_matches('='));
    match (text("kty")?, text("use").unwrap_or("sig")) {
        ("RSA", "sig") => DecodingKey::from_rsa_components(text("n")?, text("e")?).ok(),
        ("EC", "sig") => DecodingKey::from_ec_components(text("x")?, text("y")?).ok(),
        _ => None,
    }
}
