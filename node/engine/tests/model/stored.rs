//! Checks the data that a released program stored, and how that program applied it. Neither may
//! ever change. A rule with another result needs a newer engine version, and a record that grows
//! must keep its old bytes.
//!
//! `cargo xtask release` writes the folder `stored/COMMIT`. Each `.walk` file there holds a walk of
//! that program: its mutations, the digests of the state, and the whole state in the middle.
//! `encodings.txt` has encodings of records and mutations. `rules.count` has the release's engine
//! version and the number of its rules.

mod edges;
mod record;

use crate::model::kinds;
use crate::model::memory::Memory;
use crate::model::walk::{DIGEST_EVERY, digest};
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use steadfast_engine::mutation::Proposed;
use steadfast_engine::rules::RULES;
use steadfast_engine::tables::{Changes, Record};
use steadfast_engine::{ENGINE_VERSION, apply};
use xxhash_rust::xxh3::Xxh3;

/// The state is stored after this many mutations.
const STATE_AFTER: u64 = 750;

/// A recorded walk. In its file, the [`step_digest`] of each mutation may follow.
#[derive(Serialize, Deserialize)]
struct Stored {
    /// Encoded mutations with their stamps.
    log: Vec<Vec<u8>>,
    /// Digests of the state, one every [`DIGEST_EVERY`] mutations.
    digests: Vec<u64>,
    /// Keys and records after [`STATE_AFTER`] mutations.
    state: Vec<(Vec<u8>, Vec<u8>)>,
}

/// One encoding of each kind, by a name such as `record Run`.
pub(crate) type Encodings = BTreeMap<String, Vec<u8>>;

fn folder() -> PathBuf {
    [env!("CARGO_MANIFEST_DIR"), "tests/model/stored"]
        .iter()
        .collect()
}

/// Returns the files with this extension in a folder and below it.
fn files(folder: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|own| own == extension) {
            found.push(path);
        }
    }
    found.sort();
    found
}

/// Returns a short hash of the difference that a mutation makes. It finds a wrong record that is gone
/// before the next digest of the state.
fn step_digest(before: &Memory, changes: &Changes) -> [u8; 2] {
    let encode = |record: Option<&Arc<Record>>| bincode::serialize(&record.map(|record| &**record));
    let mut hasher = Xxh3::new();
    for (key, record) in changes {
        let bytes = encode(record.as_ref()).unwrap();
        if bytes != encode(before.0.get(key)).unwrap() {
            hasher.update(key);
            hasher.update(&bytes);
        }
    }
    let [first, second, ..] = hasher.digest().to_le_bytes();
    [first, second]
}

/// Replays `log` on `memory` and returns the digests. `seen` gets the state before each mutation.
fn replay(
    memory: &mut Memory,
    log: &[Vec<u8>],
    from: u64,
    mut seen: impl FnMut(&Memory, &Proposed, &Changes),
) -> Vec<u64> {
    let mut digests = Vec::new();
    for (step, entry) in (1_u64..).zip(log).skip(usize::try_from(from).unwrap()) {
        let proposed: Proposed = bincode::deserialize(entry).unwrap();
        assert_eq!(
            &bincode::serialize(&proposed).unwrap(),
            entry,
            "step {step}"
        );
        let applied = apply(&*memory, &proposed).unwrap();
        seen(memory, &proposed, &applied.changes);
        memory.merge(applied.changes);
        if step.is_multiple_of(DIGEST_EVERY) {
            digests.push(digest(memory));
        }
    }
    digests
}

#[test]
fn a_released_program_s_log_gives_the_same_state_from_any_point_on() {
    let walks = files(&folder(), "walk");
    assert!(!walks.is_empty(), "no walk was recorded");
    walks.iter().for_each(|path| check_walk(path));
}

fn check_walk(path: &Path) {
    let (name, mut bytes) = (path.display(), Vec::new());
    let mut packed = flate2::read::GzDecoder::new(std::fs::File::open(path).unwrap());
    packed.read_to_end(&mut bytes).unwrap();
    let mut rest = &bytes[..];
    let stored: Stored = bincode::deserialize_from(&mut rest).unwrap();
    let mut steps = rest.chunks(2);
    let compare = |before: &Memory, proposed: &Proposed, changes: &Changes| {
        assert!(
            steps
                .next()
                .is_none_or(|kept| kept == step_digest(before, changes)),
            "{name}: mutation {} ({}) stores other bytes than in the release. The change needs a rule.",
            proposed.proposal.sequence,
            proposed.mutation.name()
        );
    };
    let whole = replay(&mut Memory::default(), &stored.log, 0, compare);
    assert_eq!(whole, stored.digests, "{name}");
    let mut memory = Memory::default();
    for (key, record) in &stored.state {
        let read: Record = bincode::deserialize(record).unwrap();
        assert_eq!(&bincode::serialize(&read).unwrap(), record);
        memory.0.insert(Bytes::copy_from_slice(key), Arc::new(read));
    }
    let rest = replay(&mut memory, &stored.log, STATE_AFTER, |_, _, _| {});
    assert!(!rest.is_empty() && whole.ends_with(&rest), "{name}");
}

fn rules_up_to(version: u32) -> usize {
    RULES.iter().filter(|(since, _)| *since <= version).count()
}

/// Nodes of the release would not follow such a rule, and the replicas would differ.
#[test]
fn a_released_engine_version_takes_no_new_rule() {
    let counts = files(&folder(), "count");
    assert!(!counts.is_empty(), "no count was recorded");
    for path in counts {
        let text = std::fs::read_to_string(path).unwrap();
        let (version, count) = text.trim().split_once(' ').unwrap();
        let now = rules_up_to(version.parse().unwrap()).to_string();
        assert_eq!(
            now, count,
            "engine version {version} is frozen; take a later one"
        );
    }
    assert_eq!(
        rules_up_to(ENGINE_VERSION),
        RULES.len(),
        "raise ENGINE_VERSION"
    );
}

#[test]
fn the_page_on_compatibility_lists_all_rules() {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/operate/upgrade.md");
    let page = std::fs::read_to_string(page).unwrap();
    let rows = page.lines().filter_map(|line| {
        let (version, rule) = line.strip_prefix("| ")?.split_once(" | ")?;
        Some((version.parse().ok()?, rule.strip_suffix(" |")?))
    });
    let mut documented: Vec<(u32, &str)> = rows.filter(|(version, _)| *version > 1).collect();
    let mut rules = RULES.to_vec();
    documented.sort_unstable();
    rules.sort_unstable();
    assert_eq!(documented, rules);
}

#[test]
fn one_encoding_of_each_kind_is_kept_and_read() {
    let known = known_encodings();
    for (name, bytes) in &all_encodings() {
        let again = match name.split_once(' ') {
            Some(("record", _)) => {
                let record: Record = bincode::deserialize(bytes).unwrap();
                bincode::serialize(&record).unwrap()
            }
            _ => {
                let proposed: Proposed = bincode::deserialize(bytes).unwrap();
                bincode::serialize(&proposed).unwrap()
            }
        };
        assert_eq!(&again, bytes, "{name}");
    }
    let records = kinds::records().iter().map(|name| format!("record {name}"));
    let mutations = kinds::mutations().iter();
    let mutations = mutations.map(|name| format!("mutation {name}"));
    let missing: Vec<_> = records
        .chain(mutations)
        .filter(|name| !known.contains_key(name))
        .collect();
    if !missing.is_empty() {
        let found = record::encodings(&record::walks());
        let line = |name: &String| match found.get(name) {
            Some(bytes) => format!("{name} {}\n", hex(bytes)),
            None => format!("{name} (no recorded walk reaches it)\n"),
        };
        let lines: String = missing.iter().map(line).collect();
        panic!("add these encodings to stored/unreleased.txt:\n{lines}");
    }
}

/// Metrics show these names.
#[test]
fn a_mutation_s_name_is_its_variant_in_snake_case() {
    let known = known_encodings();
    for variant in kinds::mutations() {
        let bytes = &known[&format!("mutation {variant}")];
        let proposed: Proposed = bincode::deserialize(bytes).unwrap();
        let words = proposed.mutation.name().split('_');
        let title = |word: &str| word[..1].to_uppercase() + &word[1..];
        assert_eq!(words.map(title).collect::<String>(), *variant);
    }
}

/// Returns the encodings of all releases.
pub(crate) fn known_encodings() -> Encodings {
    all_encodings().into_iter().collect()
}

/// Several releases may have an encoding with the same name.
fn all_encodings() -> Vec<(String, Vec<u8>)> {
    let read = |path| read_encodings(&std::fs::read_to_string(path).unwrap());
    files(&folder(), "txt").into_iter().flat_map(read).collect()
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn read_encodings(text: &str) -> Encodings {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines
        .map(|line| {
            let (name, hex) = line.rsplit_once(' ').unwrap();
            let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
            (
                name.to_owned(),
                (0..hex.len()).step_by(2).map(byte).collect(),
            )
        })
        .collect()
}
