//! The evidence of a run with an object store: what a client saw of the runs of an archiving
//! namespace, and the objects at the end.

use bytes::Bytes;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use steadfast_proto::temporal::history::v1::HistoryEvent;
use tonic::Code;

/// Begins each secret. Sixteen hexadecimal digits follow.
const SECRET: &str = "secret-";
const SECRET_BYTES: usize = SECRET.len() + 16;
const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];

/// A whole history, or the refusal of its read.
pub type Read = Result<Vec<HistoryEvent>, (Code, String)>;

/// The objects of a store, by name.
pub type Objects = BTreeMap<String, Bytes>;

/// A run that the client has started, signalled and terminated.
#[derive(Debug, Clone)]
pub struct ClosedRun {
    pub workflow_id: String,
    pub run_id: String,
    /// The text of its input, its memo and its signal. No other run has it.
    pub secret: String,
    /// The read before its end, when the history could not have moved.
    pub open: Read,
    /// The reads after its end, and before a deletion.
    pub reads: Vec<Read>,
    /// Whether the cluster has acknowledged its deletion.
    pub is_deleted: bool,
}

/// The input of the checkers of the object store.
#[derive(Debug, Clone, Default)]
pub struct Archive {
    pub runs: Vec<ClosedRun>,
    /// The ids of the runs that the ordinary list still had long after their retention.
    pub unexpired: Vec<String>,
    /// The run ids in the list of the archive, or why it was refused.
    pub listed: Option<Result<Vec<String>, (Code, String)>>,
    /// The read of each run after the retention, by run id.
    pub last_reads: BTreeMap<String, Read>,
    /// The objects of the cluster after it had time to erase.
    pub objects: Objects,
    /// The objects after the deletion of the namespace, or the end of the archive's retention.
    pub emptied: Option<Objects>,
    /// How many of the other namespace's final histories came from the store.
    pub moved_runs: usize,
}

impl Archive {
    /// Returns whether the objects have the secrets of exactly the runs that were not deleted.
    #[must_use]
    pub fn is_erased(&self) -> bool {
        let found = secrets_in(&self.objects);
        let is_right = |run: &ClosedRun| found.contains_key(&run.secret) != run.is_deleted;
        self.runs.iter().all(is_right)
    }
}

/// Returns the secret with this number.
#[must_use]
pub fn secret(number: u64) -> String {
    format!("{SECRET}{number:016x}")
}

/// Returns each secret with the names of the objects that have it. The search does not use the
/// format of packs, because an index does not name the bytes that a wrong rewrite leaves behind.
#[must_use]
pub fn secrets_in(objects: &Objects) -> BTreeMap<String, BTreeSet<&str>> {
    let mut found: BTreeMap<String, BTreeSet<&str>> = BTreeMap::new();
    for (name, object) in objects {
        let frames = (0..object.len()).filter(|at| object[*at..].starts_with(&ZSTD_MAGIC));
        let frames = frames.map(|at| decompress(&object[at..]));
        for bytes in frames.chain([object.to_vec()]) {
            let texts = bytes.windows(SECRET_BYTES);
            for text in texts.filter(|text| text.starts_with(SECRET.as_bytes())) {
                let text = String::from_utf8_lossy(text).into_owned();
                found.entry(text).or_default().insert(name);
            }
        }
    }
    found
}

/// Returns as much of the first frame as can be read.
fn decompress(bytes: &[u8]) -> Vec<u8> {
    let mut plain = Vec::new();
    if let Ok(decoder) = zstd::Decoder::with_buffer(bytes) {
        // Other bytes can look like the beginning of a frame.
        decoder.single_frame().read_to_end(&mut plain).ok();
    }
    plain
}
