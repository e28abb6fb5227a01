//! Objects behind a key file.

use crate::{changed, refusal};
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::sync::Arc;
use steadfast_objects::{Key, MemoryStore, Store, StoreError, encrypted, is_encrypted};

/// The bytes from 224 to 255.
const HEX: &str = "e0e1e2e3e4e5e6e7e8e9eaebecedeeeff0f1f2f3f4f5f6f7f8f9fafbfcfdfeff";
const BASE64: &str = "4OHi4+Tl5ufo6err7O3u7/Dx8vP09fb3+Pn6+/z9/v8=";
/// The object `name` with the text `payload`, as another implementation of the format has made it.
const STORED: &str = "534643525950540105c9ed66efcfc4270505050505050505050505050505050505050505\
    05050505050505050505050505f9b00d43d3d52fe20387693e77558304ce4c914dbad7";

fn behind(memory: &MemoryStore, key_file: &[u8]) -> Arc<dyn Store> {
    encrypted(Arc::new(memory.clone()), Key::parse(key_file).unwrap())
}

#[tokio::test]
async fn each_form_of_a_key_file_reads_a_stored_object() {
    let memory = MemoryStore::new();
    let bytes = (0..STORED.len()).step_by(2);
    let bytes = bytes.map(|at| u8::from_str_radix(&STORED[at..at + 2], 16).unwrap());
    memory.put("name", bytes.collect()).await.unwrap();
    let utf_16 = format!("\u{feff}{HEX}\r\n");
    let url_safe = BASE64.replace('+', "-").replace('/', "_").replace('=', "");
    for file in [
        (224..=255).collect(),
        format!("{HEX}\n").into_bytes(),
        format!("\u{feff}{}\r\n", HEX.to_uppercase()).into_bytes(),
        format!("{}\n{}\n", &HEX[..60], &HEX[60..]).into_bytes(),
        utf_16.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        format!("{BASE64}\n").into_bytes(),
        url_safe.into_bytes(),
    ] {
        let read = behind(&memory, &file).get("name", None).await;
        assert_eq!(read.unwrap(), "payload");
    }
    let password = "a password of exactly 32 bytes.\n";
    for file in ["", password, &HEX[..32], &HEX[..62], &HEX.repeat(2)] {
        assert!(refusal(Key::parse(file.as_bytes())).contains("32 random bytes"));
    }
    assert!(!refusal(Key::read(HEX.as_ref())).contains(HEX));
}

#[test]
fn any_key_file_is_read_or_refused() {
    let mut random = StdRng::seed_from_u64(1);
    let files = [HEX, BASE64].repeat(3_000).into_iter();
    let accepted = files.filter(|file| Key::parse(changed(file, &mut random).as_bytes()).is_ok());
    assert!((100..6_000).contains(&accepted.count()));
}

#[tokio::test]
async fn a_wrong_key_is_named_and_each_change_of_an_object_is_found() {
    let memory = MemoryStore::new();
    let store = behind(&memory, HEX.as_bytes());
    store.put("a", "payload".into()).await.unwrap();
    let first = memory.objects()["a"].clone();
    store.put("a", "payload".into()).await.unwrap();
    let object = memory.objects()["a"].clone();
    assert!(is_encrypted(&object) && object[48..55] != first[48..55]);
    assert!(!object.windows(7).any(|part| part == b"payload"));
    let answer = refusal(behind(&memory, &[1; 32]).get("a", None).await);
    assert!(answer.contains("another key"), "{answer}");

    memory.put("b", object.clone()).await.unwrap();
    let renamed = store.get("b", None).await;
    assert!(matches!(renamed, Err(StoreError::Damaged(_))));
    for at in 0..object.len() {
        let mut flipped = object.to_vec();
        flipped[at] ^= 1;
        for wrong in [flipped.into(), object.slice(..at)] {
            memory.put("a", wrong).await.unwrap();
            store.get("a", None).await.unwrap_err();
        }
    }
}
