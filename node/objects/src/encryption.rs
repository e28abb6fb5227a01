//! Encrypts each object with AES-256-GCM, under a key of its own.
//!
//! An object is the magic, the version, the id of the key file's key, a random salt, the encrypted
//! bytes and the tag. HKDF-SHA-256 derives the object's key from the salt. The tag also covers the
//! header and the object's name, so one object cannot stand in for another.

mod key;

pub use key::Key;

use crate::store::slice;
use crate::{Answer, Listed, Store, StoreError};
use bytes::Bytes;
use ring::aead::{Aad, MAX_TAG_LEN, NONCE_LEN, Nonce};
use ring::rand::{SecureRandom, SystemRandom};
use std::ops::Range;
use std::sync::Arc;

const MAGIC: &[u8; 7] = b"SFCRYPT";
const VERSION: u8 = 1;
const KEY_ID: Range<usize> = 8..16;
const SALT: Range<usize> = 16..48;
const HEADER_BYTES: usize = SALT.end;

/// Returns a store that encrypts what it writes, and reads only what this key has encrypted. A
/// read of a range fetches the whole object.
pub fn encrypted(store: Arc<dyn Store>, key: Key) -> Arc<dyn Store> {
    Arc::new(Encrypted { store, key })
}

/// Returns whether the bytes are those of an encrypted object.
#[must_use]
pub fn is_encrypted(object: &[u8]) -> bool {
    object.starts_with(MAGIC)
}

#[derive(Debug)]
struct Encrypted {
    store: Arc<dyn Store>,
    key: Key,
}

/// Each key encrypts one message only, so the nonce can be fixed.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

fn seal(key: &Key, name: &str, plain: &[u8]) -> Result<Bytes, StoreError> {
    let failed = |_| StoreError::Refused(format!("the object {name} cannot be encrypted"));
    let mut salt = [0; SALT.end - SALT.start];
    SystemRandom::new().fill(&mut salt).map_err(failed)?;
    let mut object = Vec::with_capacity(HEADER_BYTES + plain.len() + MAX_TAG_LEN);
    for part in [&MAGIC[..], &[VERSION], key.id(), &salt, plain] {
        object.extend_from_slice(part);
    }
    let (header, body) = object.split_at_mut(HEADER_BYTES);
    let covered = Aad::from([header, name.as_bytes()].concat());
    let cipher = key.for_object(&salt);
    let tag = cipher.seal_in_place_separate_tag(nonce(), covered, body);
    object.extend_from_slice(tag.map_err(failed)?.as_ref());
    Ok(object.into())
}

fn unseal(key: &Key, name: &str, object: Bytes) -> Result<Bytes, StoreError> {
    let damaged = |why: &str| StoreError::Damaged(format!("the object {name} {why}"));
    if !is_encrypted(&object) {
        return Err(damaged("is not encrypted"));
    }
    let mut object = Vec::from(object);
    let Some((header, body)) = object.split_at_mut_checked(HEADER_BYTES) else {
        return Err(damaged("is damaged: it is too short"));
    };
    if header[MAGIC.len()] != VERSION {
        return Err(damaged("is damaged, or needs a newer program"));
    }
    if header[KEY_ID] != *key.id() {
        return Err(StoreError::Refused(format!(
            "the object {name} was encrypted with another key; check the key file"
        )));
    }
    let covered = Aad::from([header, name.as_bytes()].concat());
    let cipher = key.for_object(&header[SALT]);
    let plain = cipher.open_in_place(nonce(), covered, body);
    let plain = plain.map_err(|_| damaged("is damaged, or was renamed"))?;
    let end = HEADER_BYTES + plain.len();
    Ok(Bytes::from(object).slice(HEADER_BYTES..end))
}

impl Store for Encrypted {
    fn url(&self) -> &str {
        self.store.url()
    }

    fn put(&self, name: &str, bytes: Bytes) -> Answer<()> {
        let put = seal(&self.key, name, &bytes).map(|object| self.store.put(name, object));
        Box::pin(async { put?.await })
    }

    fn create(&self, name: &str, bytes: Bytes) -> Answer<()> {
        let create = seal(&self.key, name, &bytes).map(|object| self.store.create(name, object));
        Box::pin(async { create?.await })
    }

    fn get(&self, name: &str, range: Option<Range<u64>>) -> Answer<Bytes> {
        let (get, key) = (self.store.get(name, None), self.key.clone());
        let name = name.to_owned();
        Box::pin(async move { slice(&name, unseal(&key, &name, get.await?)?, range) })
    }

    fn list(&self, folder: &str, after: Option<&str>, limit: usize) -> Answer<Vec<Listed>> {
        let list = self.store.list(folder, after, limit);
        Box::pin(async {
            let mut objects = list.await?;
            for object in &mut objects {
                // A shorter object is damaged, which its read reports.
                let added = (HEADER_BYTES + MAX_TAG_LEN) as u64;
                object.bytes = object.bytes.saturating_sub(added);
            }
            Ok(objects)
        })
    }

    fn delete(&self, name: &str) -> Answer<()> {
        self.store.delete(name)
    }
}
