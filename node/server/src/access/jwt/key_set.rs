//! Fetches the public keys of the issuers of tokens (JWKS).

use crate::access::Denied;
use crate::access::api_key::{Hash, hash};
use crate::config;
use arc_swap::{ArcSwap, ArcSwapOption};
use http::Uri;
use jsonwebtoken::DecodingKey;
use quick_cache::sync::Cache;
use serde_json::Value;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use steadfast_net::http_fetch;
use steadfast_raft::Watchdog;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

const REFRESH_INTERVAL: Duration = Duration::from_secs(60);
/// Tokens with unknown keys cause at most one fetch in this time.
pub(super) const FETCH_PAUSE: Duration = Duration::from_secs(10);
const FETCH_LIMIT: Duration = Duration::from_secs(30);
/// Nobody waits longer for a fetch. It goes on, and a later call gets its keys.
pub(super) const WAIT_LIMIT: Duration = Duration::from_secs(4);
/// Limits the unknown ids of keys that the node remembers. A forgotten id counts as new again.
const UNKNOWN_IDS_MAX: usize = 1_000;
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
                let fetched = timeout(FETCH_LIMIT, http_fetch::fetch(url, FETCH_LIMIT)).await;
                let fetched = fetched.unwrap_or_else(|late| Err(late.into()));
                let place = self.place();
                let text = fetched.map_err(|error| format!("cannot fetch {place}: {error}"))?;
                parse(place, &text)
            }
        }
    }

    fn place(&self) -> String {
        match self {
            Self::File(path) => path.display().to_string(),
            Self::Url(url) => http_fetch::shown(url),
        }
    }
}

fn read(path: &Path) -> Result<Vec<Value>, String> {
    let text = config::read_text(path).map_err(|error| error.to_string())?;
    parse(path.display(), text.as_bytes())
}

fn parse(place: impl Display, text: &[u8]) -> Result<Vec<Value>, String> {
    let set: Value = serde_json::from_slice(text)
        .map_err(|error| format!("{place} is not JSON with a list `keys`: {error}"))?;
    match set["keys"].as_array() {
        Some(keys) if keys.len() <= KEYS_MAX => Ok(keys.clone()),
        Some(_) => Err(format!("{place} has more than {KEYS_MAX} keys")),
        None => Err(format!("{place} is not JSON with a list `keys`")),
    }
}

/// The keys of all sources.
#[derive(Debug)]
pub(super) struct KeySets {
    sources: Vec<KeySource>,
    /// A number that changes with the keys, and the keys of each source.
    known: ArcSwap<(u64, Vec<Vec<Value>>)>,
    /// `None` before the end of the first fetch.
    last: ArcSwapOption<Fetch>,
    /// Allows only one fetch at a time.
    turn: Arc<Mutex<()>>,
    /// When a token first named an unknown key, by the hash of the key's id.
    unknown: Cache<Hash, Instant>,
}

#[derive(Debug)]
struct Fetch {
    began_at: Instant,
    ended_at: Instant,
    errors: Vec<String>,
}

impl Fetch {
    /// A failed fetch is repeated after [`FETCH_PAUSE`], whatever `age` allows.
    fn is_fresh(&self, age: Duration) -> bool {
        let has_failed = !self.errors.is_empty();
        self.ended_at.elapsed() < if has_failed { FETCH_PAUSE } else { age }
    }
}

impl KeySets {
    pub(super) fn new(sources: Vec<KeySource>) -> Self {
        Self {
            known: ArcSwap::from_pointee((0, vec![Vec::new(); sources.len()])),
            sources,
            last: ArcSwapOption::empty(),
            turn: Arc::default(),
            unknown: Cache::new(UNKNOWN_IDS_MAX),
        }
    }

    pub(super) fn version(&self) -> u64 {
        self.known.load().0
    }

    pub(super) async fn refresh(self: &Arc<Self>) -> Result<bool, String> {
        let before = self.version();
        match self.fetch_if_older(REFRESH_INTERVAL).await {
            Some(fetch) if fetch.errors.is_empty() => Ok(self.version() != before),
            Some(fetch) => Err(fetch.errors.join("; ")),
            None => Err("cannot fetch the key sets yet, because a source is slow".to_owned()),
        }
    }

    /// Returns the keys with an id. Fetches the sets first if the id is new.
    pub(super) async fn find(self: &Arc<Self>, id: &str) -> Result<Vec<DecodingKey>, Denied> {
        let keys = self.with_id(id);
        if !keys.is_empty() {
            return Ok(keys);
        }
        let id_hash = hash(id);
        let first_asked_at = self.unknown.get(&id_hash).unwrap_or_else(Instant::now);
        self.unknown.insert(id_hash, first_asked_at);
        let fetch = self.fetch_if_older(FETCH_PAUSE).await;
        let keys = self.with_id(id);
        match fetch.filter(|fetch| fetch.errors.is_empty()) {
            None if keys.is_empty() => Err(Denied::CannotTell("a key set cannot be read".into())),
            // An issuer publishes a key before it signs with it, so only a later fetch is proof.
            Some(fetch) if keys.is_empty() && fetch.began_at < first_asked_at => {
                Err(Denied::NewIssuerKey)
            }
            Some(_) | None => Ok(keys),
        }
    }

    fn with_id(&self, id: &str) -> Vec<DecodingKey> {
        let known = self.known.load();
        let keys = known.1.iter().flatten().filter(|key| key["kid"] == id);
        keys.filter_map(decoding_key).collect()
    }

    /// Returns the last fetch that has ended.
    async fn fetch_if_older(self: &Arc<Self>, age: Duration) -> Option<Arc<Fetch>> {
        let fetched = async {
            let turn = self.turn.clone().lock_owned().await;
            let last = self.last.load_full();
            if !last.is_some_and(|last| last.is_fresh(age)) {
                // A task of its own, so that a caller who leaves cannot stop the fetch.
                let sets = self.clone();
                let fetch = async move {
                    sets.fetch().await;
                    drop(turn);
                };
                Watchdog::current().task("key sets", fetch).await.ok();
            }
        };
        timeout(WAIT_LIMIT, fetched).await.ok();
        self.last.load_full()
    }

    async fn fetch(&self) {
        let (began_at, is_first) = (Instant::now(), self.last.load().is_none());
        let fetched = futures::future::join_all(self.sources.iter().map(KeySource::fetch)).await;
        let known = self.known.load_full();
        let (mut sets, mut errors) = (known.1.clone(), Vec::new());
        for ((set, fetched), source) in sets.iter_mut().zip(fetched).zip(&self.sources) {
            match fetched {
                Ok(keys) if is_first || keys != *set => {
                    warn_if_useless(source, &keys);
                    *set = keys;
                }
                Ok(_) => {}
                Err(error) => errors.push(error),
            }
        }
        if sets != known.1 {
            self.known.store(Arc::new((known.0 + 1, sets)));
        }
        let ended_at = Instant::now();
        self.last.store(Some(Arc::new(Fetch {
            began_at,
            ended_at,
            errors,
        })));
    }
}

fn warn_if_useless(source: &KeySource, keys: &[Value]) {
    let is_usable = |key: &Value| key["kid"].is_string() && decoding_key(key).is_some();
    if !keys.iter().any(is_usable) {
        tracing::warn!(
            "{} has no RSA or EC key for signatures with a `kid`, so its tokens are refused",
            source.place()
        );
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
