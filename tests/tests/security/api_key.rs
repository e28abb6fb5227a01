//! Makes API keys as a client of the admin service does. Users have stored keys of this form.

/// Returns the id and the key.
pub(super) fn from_random(random: [u8; 38]) -> (String, String) {
    let hex: String = random.iter().map(|byte| format!("{byte:02x}")).collect();
    let (id, secret) = hex.split_at(12);
    let key = format!("sfk_{id}_{secret}");
    let checksum = crc32fast::hash(key.as_bytes());
    (id.to_owned(), format!("{key}{checksum:08x}"))
}

pub(super) fn hash(key: &str) -> Vec<u8> {
    let hash = ring::digest::digest(&ring::digest::SHA256, key.as_bytes());
    hash.as_ref().to_vec()
}
