//! FarmHash's `Fingerprint32`. Temporal decides by it which workflows a ramp takes, so the same
//! workflow ids ramp here. The result is part of the engine's rules and never changes.

use std::num::Wrapping;

type Word = Wrapping<u32>;

const C1: Word = Wrapping(0xcc9e_2d51);
const C2: Word = Wrapping(0x1b87_3593);

/// Returns the hash that [`QueueRouting::target`](super::QueueRouting::target) takes.
#[must_use]
pub fn ramp_hash(workflow_id: &str) -> u32 {
    let bytes = workflow_id.as_bytes();
    let length = Wrapping(bytes.len() as u32);
    let hash = match bytes.len() {
        0..=4 => finish(up_to_4(bytes, length)),
        5..=12 => finish(up_to_12(bytes, length)),
        13..=24 => finish(up_to_24(bytes, length)),
        _ => longer(bytes, length),
    };
    hash.0
}

fn word(bytes: &[u8], at: usize) -> Word {
    let four = [bytes[at], bytes[at + 1], bytes[at + 2], bytes[at + 3]];
    Wrapping(u32::from_le_bytes(four))
}

fn rotate(value: Word, bits: u32) -> Word {
    Wrapping(value.0.rotate_right(bits))
}

fn scramble(value: Word) -> Word {
    rotate(value * C1, 17) * C2
}

fn stir(hash: Word) -> Word {
    rotate(hash, 19) * Wrapping(5) + Wrapping(0xe654_6b64)
}

fn mix(value: Word, hash: Word) -> Word {
    stir(hash ^ scramble(value))
}

fn finish(mut hash: Word) -> Word {
    hash = (hash ^ (hash >> 16)) * Wrapping(0x85eb_ca6b);
    hash = (hash ^ (hash >> 13)) * Wrapping(0xc2b2_ae35);
    hash ^ (hash >> 16)
}

fn up_to_4(bytes: &[u8], length: Word) -> Word {
    let (mut b, mut c) = (Wrapping(0), Wrapping(9));
    for byte in bytes {
        b = b * C1 + Wrapping(i32::from(byte.cast_signed()).cast_unsigned());
        c ^= b;
    }
    mix(b, mix(length, c))
}

fn up_to_12(bytes: &[u8], length: Word) -> Word {
    let seed = length * Wrapping(5);
    let a = length + word(bytes, 0);
    let b = seed + word(bytes, bytes.len() - 4);
    let c = Wrapping(9) + word(bytes, (bytes.len() / 2) & 4);
    mix(c, mix(b, mix(a, seed)))
}

fn up_to_24(bytes: &[u8], length: Word) -> Word {
    let (half, end) = (bytes.len() / 2, bytes.len());
    let [a, b, c, d, e, f] = [half - 4, 4, end - 8, half, 0, end - 4].map(|at| word(bytes, at));
    let a = rotate(a, 12) + f;
    let hash = mix(c, d * C1 + length) + a;
    let a = rotate(a, 3) + c;
    let hash = mix(e, hash) + a;
    mix(b, hash) + rotate(a + f, 12) + d
}

fn longer(bytes: &[u8], length: Word) -> Word {
    let back = |distance: usize| word(bytes, bytes.len() - distance);
    let mut h = mix(back(16), mix(back(4), length));
    let mut g = mix(back(12), mix(back(8), C1 * length));
    let mut f = rotate(C1 * length + scramble(back(20)), 19) + Wrapping(113);
    for round in 0..(bytes.len() - 1) / 20 {
        let [a, b, c, d, e] = [0, 4, 8, 12, 16].map(|at| word(bytes, 20 * round + at));
        h = mix(d, h + a) + e;
        g = mix(c, g + b) + a;
        f = mix(b + e * C1, f + c) + d + g;
        g += f;
    }
    for lane in [g, f] {
        let lane = rotate(rotate(lane, 11) * C1, 17) * C1;
        h = rotate(stir(h + lane), 17) * C1;
    }
    h
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The values are those of Google's library.
    #[test]
    fn each_length_has_farmhash_s_fingerprint() {
        for (id, expected) in [
            ("", 0xdc56_d17a),
            ("a", 0x3c97_3d4d),
            ("é", 0x75a8_6f6b),
            ("abcde", 0xa3f3_66ac),
            ("abcdefghijkl", 0x6976_62d2),
            ("abcdefghijklm", 0x6adb_d09c),
            ("order-0123456789-abcdefg", 0x7a1d_393e),
            ("order-0123456789-abcdefgh", 0x35da_9bfb),
            (&"x".repeat(41), 0x0bfc_1a84),
            (&"größer-".repeat(12), 0x0845_57e1),
        ] {
            assert_eq!(ramp_hash(id), expected, "{id}");
        }
    }
}
