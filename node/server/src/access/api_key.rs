//! The text of an API key, and the admin keys of a node's own file.
//!
//! A key is `sfk_`, an id, `_`, 256 random bits and a checksum, in hexadecimal digits. The cluster
//! stores only its SHA-256. A slow hash would protect nothing, because the key cannot be guessed.

use crate::config::{self, ConfigError};
use arc_swap::ArcSwap;
use ring::digest::{SHA256, digest};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use subtle::ConstantTimeEq;

/// Lets scanners for secrets find a key.
pub(super) const PREFIX: &str = "sfk_";
const ID_BYTES: usize = 6;
const CHECKSUM_DIGITS: usize = 8;
/// A shorter admin key could be guessed.
const ADMIN_KEY_LENGTH_MIN: usize = 32;

/// The SHA-256 of a key.
pub type Hash = [u8; 32];

/// Returns the id and the text of a new key.
#[must_use]
pub fn from_random(random: [u8; ID_BYTES + 32]) -> (String, String) {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let (id, secret): (String, String) = (hex(&random[..ID_BYTES]), hex(&random[ID_BYTES..]));
    let key = format!("{PREFIX}{id}_{secret}");
    let checksum = crc32fast::hash(key.as_bytes());
    (id, format!("{key}{checksum:08x}"))
}

/// Returns the id of a key whose form and checksum are right.
#[must_use]
pub fn id_of(key: &str) -> Option<&str> {
    let (text, checksum) = key.split_at_checked(key.len().checked_sub(CHECKSUM_DIGITS)?)?;
    let (id, _) = text.strip_prefix(PREFIX)?.split_once('_')?;
    let is_whole = u32::from_str_radix(checksum, 16) == Ok(crc32fast::hash(text.as_bytes()));
    (is_whole && id.len() == 2 * ID_BYTES).then_some(id)
}

#[must_use]
pub fn hash(key: &str) -> Hash {
    let mut hash = Hash::default();
    hash.copy_from_slice(digest(&SHA256, key.as_bytes()).as_ref());
    hash
}

/// Compares in constant time.
pub(super) fn same(one: &[u8], other: &[u8]) -> bool {
    one.ct_eq(other).into()
}

/// The keys of `--admin-key-file`, one on each line. They work without the replicated state.
#[derive(Debug)]
pub struct AdminKeys {
    path: PathBuf,
    hashes: ArcSwap<Vec<Hash>>,
}

impl AdminKeys {
    pub fn load(path: &Path) -> Result<Self, ConfigError> {
        Ok(Self {
            path: path.to_owned(),
            hashes: ArcSwap::from_pointee(read(path)?),
        })
    }

    /// Reads the file again, and returns whether it has changed. After an error, the earlier keys stay.
    pub fn reload(&self) -> Result<bool, ConfigError> {
        let hashes = Arc::new(read(&self.path)?);
        Ok(self.hashes.swap(hashes.clone()) != hashes)
    }

    /// Returns whether the file holds no key.
    pub fn is_empty(&self) -> bool {
        self.hashes.load().is_empty()
    }

    pub(super) fn contain(&self, hash: &Hash) -> bool {
        self.hashes.load().iter().any(|known| same(known, hash))
    }
}

fn read(path: &Path) -> Result<Vec<Hash>, ConfigError> {
    let text = config::read_text(path)?;
    let keys = text.lines().map(str::trim).filter(|key| !key.is_empty());
    let is_usable = |key: &str| {
        key.len() >= ADMIN_KEY_LENGTH_MIN && key.bytes().all(|byte| byte.is_ascii_graphic())
    };
    if !keys.clone().all(is_usable) {
        return Err(ConfigError::Contradiction(format!(
            "{}: each line must be a key of at least {ADMIN_KEY_LENGTH_MIN} ASCII characters \
             without spaces",
            path.display()
        )));
    }
    Ok(keys.map(hash).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng, SeedableRng};

    #[test]
    fn a_key_has_its_id_until_a_character_changes() {
        let mut random = rand::rngs::StdRng::seed_from_u64(1);
        for _ in 0..2_000 {
            let (id, mut key) = from_random(random.random());
            assert_eq!(id_of(&key), Some(&*id));
            let (at, other) = (random.random_range(0..key.len()), random.random::<char>());
            if !key[at..].starts_with(other.to_ascii_lowercase()) {
                key.replace_range(at..=at, &other.to_string());
                assert_eq!(id_of(&key), None, "{key}");
            }
        }
    }

    #[test]
    fn a_bad_file_of_admin_keys_leaves_the_earlier_keys() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let key = "k".repeat(ADMIN_KEY_LENGTH_MIN);
        std::fs::write(&file, format!("\u{feff}{key} \r\n\r\n")).unwrap();
        let keys = AdminKeys::load(file.path()).unwrap();
        std::fs::write(&file, &key[1..]).unwrap();
        assert!(keys.reload().is_err() && keys.contain(&hash(&key)));
        std::fs::write(&file, "").unwrap();
        assert!(keys.reload().unwrap() && !keys.contain(&hash(&key)));
    }
}
