//! Blocks: the parts of a pack that are read and checked alone.

use super::Damage;
use bytes::{Buf, BufMut, Bytes};
use zstd::bulk::{Compressor, decompress};

/// The magic and the checksum.
pub(super) const HEAD_BYTES: usize = 8;
/// Limits a block before compression. This is twenty times the usual limit of a history.
const PLAIN_BYTES_MAX: usize = 1 << 30;

/// Adds a block that has these bytes as they are.
pub(super) fn seal(magic: [u8; 4], body: &[&[u8]], out: &mut Vec<u8>) {
    let mut checksum = crc32fast::Hasher::new();
    body.iter().for_each(|part| checksum.update(part));
    out.put_slice(&magic);
    out.put_u32_le(checksum.finalize());
    body.iter().for_each(|part| out.put_slice(part));
}

/// Checks a block, and returns what [`seal`] got.
pub(super) fn open(magic: [u8; 4], block: &[u8]) -> Result<&[u8], Damage> {
    let body = block.strip_prefix(&magic);
    let mut body = body.ok_or_else(|| Damage::new("a part begins with other bytes"))?;
    match body.try_get_u32_le() {
        Ok(checksum) if checksum == crc32fast::hash(body) => Ok(body),
        Ok(_) | Err(_) => Err(Damage::new("a checksum is wrong")),
    }
}

/// Returns a compressed block.
pub(super) fn pack(
    magic: [u8; 4],
    plain: &[u8],
    compressor: &mut Compressor<'_>,
) -> Result<Vec<u8>, Damage> {
    let length = u32::try_from(plain.len()).ok();
    let length = length.filter(|_| plain.len() <= PLAIN_BYTES_MAX);
    let length = length.ok_or_else(too_long)?.to_le_bytes();
    let compressed = compressor.compress(plain).map_err(Damage::new)?;
    let mut block = Vec::with_capacity(HEAD_BYTES + length.len() + compressed.len());
    seal(magic, &[&length, &compressed], &mut block);
    Ok(block)
}

/// Checks a compressed block, and returns what [`pack`] got.
pub(super) fn unpack(magic: [u8; 4], block: &[u8]) -> Result<Bytes, Damage> {
    let mut body = open(magic, block)?;
    let length = body.try_get_u32_le().map_err(|_| Damage::too_short())? as usize;
    if length > PLAIN_BYTES_MAX {
        return Err(too_long());
    }
    let plain = decompress(body, length).map_err(Damage::new)?;
    match plain.len() == length {
        true => Ok(plain.into()),
        false => Err(Damage::too_short()),
    }
}

pub(super) fn put_field(bytes: &[u8], out: &mut Vec<u8>) {
    // `pack` refuses a block with a longer field.
    out.put_u32_le(u32::try_from(bytes.len()).unwrap_or(u32::MAX));
    out.put_slice(bytes);
}

pub(super) fn take_field(bytes: &mut Bytes) -> Option<Bytes> {
    let length = bytes.try_get_u32_le().ok()? as usize;
    (length <= bytes.len()).then(|| bytes.split_to(length))
}

fn too_long() -> Damage {
    Damage::new(format!("a part has more than {PLAIN_BYTES_MAX} bytes"))
}
