//! The key file: 32 random bytes, as they are, in hex or in base64.

use crate::StoreError;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use ring::aead::{AES_256_GCM, LessSafeKey, UnboundKey};
use ring::hkdf::{HKDF_SHA256, Prk, Salt};
use std::fmt;
use std::fs::File;
use std::io::Read;
use std::path::Path;

const KEY_BYTES: usize = 32;
/// A longer file is no key, and a device may have no end.
const FILE_BYTES_MAX: u64 = 1_024;

/// The key from which the keys of objects are derived.
#[derive(Clone)]
pub struct Key {
    secret: Prk,
    /// Tells a wrong key from a damaged object.
    id: [u8; 8],
}

impl Key {
    /// Reads a key file.
    pub fn read(path: &Path) -> Result<Self, StoreError> {
        let mut bytes = Vec::new();
        let read =
            File::open(path).and_then(|file| file.take(FILE_BYTES_MAX).read_to_end(&mut bytes));
        // The path is not shown, because people give the key itself by mistake.
        read.map_err(|error| StoreError::Refused(format!("cannot read the key file: {error}")))?;
        Self::parse(&bytes)
    }

    /// Reads the content of a key file. A password is refused, because it can be guessed.
    pub fn parse(file: &[u8]) -> Result<Self, StoreError> {
        let key = decode(file).filter(|key| key.len() == KEY_BYTES);
        let key = key.ok_or_else(|| {
            StoreError::Refused(
                "the key file must hold 32 random bytes: as they are, in hex or in base64; \
                 `openssl rand -hex 32` makes such a key"
                    .to_owned(),
            )
        })?;
        let secret = Salt::new(HKDF_SHA256, b"steadfast objects 1").extract(&key);
        let (mut derived, mut id) = ([0; KEY_BYTES], [0; 8]);
        secret
            .expand(&[b"id"], HKDF_SHA256)
            .and_then(|output| output.fill(&mut derived))
            .expect("HKDF gives 32 bytes");
        id.copy_from_slice(&derived[..8]);
        Ok(Self { secret, id })
    }

    pub(super) fn id(&self) -> &[u8] {
        &self.id
    }

    pub(super) fn for_object(&self, salt: &[u8]) -> LessSafeKey {
        let info = [b"object", salt];
        let output = self.secret.expand(&info, &AES_256_GCM);
        LessSafeKey::new(UnboundKey::from(output.expect("HKDF gives 32 bytes")))
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Key")
    }
}

fn decode(file: &[u8]) -> Option<Vec<u8>> {
    // Of random keys, fewer than one in a billion is a text.
    let is_text = |text: &str| !text.contains(|c: char| c.is_control() && !c.is_whitespace());
    if file.len() == KEY_BYTES && !std::str::from_utf8(file).is_ok_and(is_text) {
        return Some(file.to_vec());
    }
    // Editors add a byte order mark and line breaks, and PowerShell writes UTF-16.
    let marks: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];
    let unmarked = marks.iter().find_map(|mark| file.strip_prefix(*mark));
    let mut text = unmarked.unwrap_or(file).to_vec();
    text.retain(|byte| *byte != 0 && !byte.is_ascii_whitespace());
    if text.len() == 2 * KEY_BYTES {
        let digit = |byte: u8| char::from(byte).to_digit(16);
        let byte = |pair: &[u8]| u8::try_from(digit(pair[0])? << 4 | digit(pair[1])?).ok();
        return text.chunks(2).map(byte).collect();
    }
    let text = text.strip_suffix(b"=").unwrap_or(&text);
    let standard = STANDARD_NO_PAD.decode(text);
    standard.or_else(|_| URL_SAFE_NO_PAD.decode(text)).ok()
}
