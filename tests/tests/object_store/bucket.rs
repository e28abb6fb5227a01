//! The S3 server of a test, and what its objects contain.

use super::until;
use bytes::Bytes;
use std::collections::BTreeMap;
use std::io::Read;
use std::sync::Arc;
use steadfast_objects::{Options, Store, StoreError, list_all, open};
use steadfast_test_nodes::S3Server;
use steadfast_tests::skipped::report_skipped;
use tempfile::TempDir;

const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

pub(super) struct Bucket {
    pub(super) server: S3Server,
    pub(super) url: String,
    pub(super) store: Arc<dyn Store>,
    _folder: TempDir,
}

impl Bucket {
    /// Returns `None` if the server is not installed.
    pub(super) fn start() -> Option<Self> {
        if !S3Server::is_installed() {
            report_skipped(S3Server::MISSING);
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let server = S3Server::start(folder.path()).unwrap();
        let options = Options {
            variables: server.variables().into_iter().collect(),
            ..Options::default()
        };
        let url = server.url("shop");
        Some(Self {
            store: open(&url, &options).unwrap(),
            server,
            url,
            _folder: folder,
        })
    }

    pub(super) async fn packs(&self) -> BTreeMap<String, Bytes> {
        'list: loop {
            let mut packs = BTreeMap::new();
            for listed in list_all(&*self.store, "packs").await.unwrap() {
                match self.store.get(&listed.name, None).await {
                    // The list may lack the object that has replaced this one.
                    Err(StoreError::NotFound(_)) => continue 'list,
                    read => packs.insert(listed.name, read.unwrap()),
                };
            }
            packs.retain(|name, _| name.ends_with(".pack"));
            return packs;
        }
    }

    /// Returns the names of the packs that contain a text, compressed or not.
    pub(super) async fn holders(&self, text: &str) -> Vec<String> {
        let packs = self.packs().await.into_iter();
        let holding = packs.filter(|(_, bytes)| contains(bytes, text.as_bytes()));
        holding.map(|(name, _)| name).collect()
    }

    pub(super) async fn comes_to_hold(&self, text: &str) {
        let what = format!("no object has {text}");
        until(&what, async || !self.holders(text).await.is_empty()).await;
    }

    pub(super) async fn comes_to_lose(&self, text: &str) {
        let what = format!("an object still has {text}");
        until(&what, async || self.holders(text).await.is_empty()).await;
    }
}

fn contains(object: &[u8], text: &[u8]) -> bool {
    let has_text = |bytes: &[u8]| bytes.windows(text.len()).any(|part| part == text);
    let mut starts = (0..object.len()).filter(|at| object[*at..].starts_with(&ZSTD_MAGIC));
    has_text(object)
        || starts.any(|start| {
            let decoder = zstd::Decoder::new(&object[start..]).unwrap();
            let mut plain = Vec::new();
            // The magic can also occur by chance.
            decoder.single_frame().read_to_end(&mut plain).is_ok() && has_text(&plain)
        })
}
