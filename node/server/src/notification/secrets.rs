//! The secrets of `--notification-secret-file`. They stay out of the state, which backups contain.

use crate::config::{self, ConfigError};
use crate::shard::Shard;
use arc_swap::ArcSwap;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD};
use ring::hmac;
use std::fmt;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

const PREFIX: &str = "whsec_";
/// The sizes that the specification allows.
const SECRET_BYTES: RangeInclusive<usize> = 24..=64;
/// Limits the signatures of a request. A rotation needs two.
const SECRETS_MAX: usize = 8;

/// One or more secrets. All copies see a reload.
#[derive(Clone)]
pub struct Secrets {
    path: Option<PathBuf>,
    keys: Arc<ArcSwap<Vec<Vec<u8>>>>,
}

impl fmt::Debug for Secrets {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_struct("Secrets").finish_non_exhaustive()
    }
}

impl Secrets {
    /// Reads one secret from each line that is not blank. No error shows a secret.
    pub fn parse(text: &str) -> Result<Self, String> {
        let keys = Arc::new(ArcSwap::from_pointee(parse(text)?));
        Ok(Self { path: None, keys })
    }

    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Ok(Self {
            path: Some(path.to_owned()),
            keys: Arc::new(ArcSwap::from_pointee(read(path)?)),
        })
    }

    /// Reads the file again, and returns whether it has changed. After an error, the earlier secrets stay.
    pub fn reload(&self) -> Result<bool, ConfigError> {
        let Some(path) = &self.path else {
            return Ok(false);
        };
        let keys = Arc::new(read(path)?);
        Ok(self.keys.swap(keys.clone()) != keys)
    }

    /// Lets a node sign its notifications with these secrets.
    pub fn give_to(&self, shard: &Shard) {
        let secrets = Some(Arc::new(self.clone()));
        shard.notification_secrets().store(secrets);
    }

    /// Returns the value of the header `webhook-signature`: one signature for each secret.
    #[must_use]
    pub fn sign(&self, id: &str, timestamp: i64, body: &[u8]) -> String {
        let sign = |key: &Vec<u8>| {
            let mut context = hmac::Context::with_key(&hmac::Key::new(hmac::HMAC_SHA256, key));
            context.update(format!("{id}.{timestamp}.").as_bytes());
            context.update(body);
            format!("v1,{}", STANDARD.encode(context.sign()))
        };
        let signatures: Vec<String> = self.keys.load().iter().map(sign).collect();
        signatures.join(" ")
    }
}

fn read(path: &Path) -> Result<Vec<Vec<u8>>, ConfigError> {
    let keys = parse(&config::read_text(path)?);
    keys.map_err(|why| ConfigError::Contradiction(format!("{}: {why}", path.display())))
}

fn parse(text: &str) -> Result<Vec<Vec<u8>>, String> {
    if text.contains('\0') {
        return Err("it seems to be UTF-16 without a byte order mark; save it as UTF-8".to_owned());
    }
    let mut keys = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        // Files that were joined have a byte order mark in the middle.
        let line = line.trim_matches(|it: char| it.is_whitespace() || it == '\u{feff}');
        if !line.is_empty() {
            keys.push(parse_line(line).map_err(|why| format!("line {number}: {why}"))?);
        }
    }
    match keys.len() {
        0 => Err(format!(
            "there is no secret; write {PREFIX} and 32 random bytes in Base64"
        )),
        1..=SECRETS_MAX => Ok(keys),
        count => Err(format!(
            "at most {SECRETS_MAX} secrets are allowed, got {count}"
        )),
    }
}

fn parse_line(line: &str) -> Result<Vec<u8>, String> {
    let Some(encoded) = line.strip_prefix(PREFIX) else {
        return Err(format!(
            "a secret begins with {PREFIX}, without quotes, and stands on one line"
        ));
    };
    let key = STANDARD_NO_PAD.decode(encoded.trim_end_matches('='));
    let key = key.map_err(|_| format!("the text after {PREFIX} is not Base64"))?;
    if !SECRET_BYTES.contains(&key.len()) {
        let (least, most, count) = (SECRET_BYTES.start(), SECRET_BYTES.end(), key.len());
        return Err(format!("a secret has {least} to {most} bytes, got {count}"));
    }
    Ok(key)
}
