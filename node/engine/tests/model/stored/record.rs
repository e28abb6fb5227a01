//! Records the walks and encodings of this program.

use super::{Encodings, STATE_AFTER, Stored, check_walk, edges, files, folder, hex, replay};
use crate::model::memory::Memory;
use crate::model::walk::Walk;
use std::io::Write;
use std::path::{Path, PathBuf};
use steadfast_engine::{ENGINE_VERSION, Mutation, Timestamp};

/// Random mutations of a recorded walk.
const WALK: u64 = 2_000;
/// Walks that follow the newest rules from their beginning.
const NEWEST_WALKS: u64 = 4;
/// A day in June 2025.
const BEGIN: Timestamp = Timestamp(1_750_000_000_000_000_000);

/// `cargo xtask release` keeps these files: it sets `RECORD_INTO`.
#[test]
fn this_program_s_recording_passes_as_a_release() {
    let temporary = Path::new(env!("CARGO_TARGET_TMPDIR")).join("walks");
    let temporary = temporary.join(std::process::id().to_string());
    let kept = std::env::var_os("RECORD_INTO").map(PathBuf::from);
    let into = kept.as_ref().unwrap_or(&temporary);
    std::fs::create_dir_all(into).unwrap();
    let walks = walks();
    for (name, walk) in &walks {
        write_walk(&into.join(format!("{name}.walk")), walk);
    }
    let unreleased = std::fs::read_to_string(folder().join("unreleased.txt")).unwrap();
    let mut text = "# Encodings that this release stored. None changes.\n".to_owned();
    for line in unreleased.lines().filter(|line| !line.starts_with('#')) {
        text.push_str(&format!("{line}\n"));
    }
    for (name, bytes) in encodings(&walks) {
        text.push_str(&format!("{name} from a walk {}\n", hex(&bytes)));
    }
    std::fs::write(into.join("encodings.txt"), text).unwrap();
    let rules = format!("{ENGINE_VERSION} {}\n", super::rules_up_to(ENGINE_VERSION));
    std::fs::write(into.join("rules.count"), rules).unwrap();
    files(into, "walk").iter().for_each(|path| check_walk(path));
    if kept.is_none() {
        std::fs::remove_dir_all(&temporary).unwrap();
    }
}

/// Returns walks by their names: for the previous engine version, for its raise, and for the newest.
pub(super) fn walks() -> Vec<(String, Walk)> {
    let seed = crate::model::number("MODEL_CHECK_SEED", 1).wrapping_mul(100);
    let (old, new) = (ENGINE_VERSION - 1, ENGINE_VERSION);
    let newest = (0..NEWEST_WALKS).map(|number| (new, new, number == 0));
    let plans = [(old, old, true), (old, new, false)].into_iter();
    let walk = |(number, (first, last, has_edges)): (u64, (u32, u32, bool))| {
        let mut walk = Walk::bootstrapped(seed.wrapping_add(number));
        walk.now = BEGIN;
        for (version, until) in [(first, WALK / 2), (last, WALK)] {
            walk.engine_version_max = version;
            walk.propose(Mutation::RaiseEngineVersion(version));
            walk.walk(until);
        }
        if has_edges {
            edges::add(&mut walk);
        }
        (format!("{number}-version-{first}-to-{last}"), walk)
    };
    (1..).zip(plans.chain(newest)).map(walk).collect()
}

/// Returns the first encoding of each kind, from the last walk that has it.
pub(super) fn encodings(walks: &[(String, Walk)]) -> Encodings {
    let mut encodings = Encodings::new();
    for (_, walk) in walks.iter().rev() {
        replay(
            &mut Memory::default(),
            &walk.log,
            0,
            |_, proposed, changes| {
                let name = format!("mutation {}", kind(&proposed.mutation));
                encodings
                    .entry(name)
                    .or_insert_with(|| bincode::serialize(proposed).unwrap());
                for record in changes.values().flatten() {
                    let name = format!("record {}", kind(record));
                    encodings
                        .entry(name)
                        .or_insert_with(|| bincode::serialize(&**record).unwrap());
                }
            },
        );
    }
    encodings
}

/// The variant's name, as `Debug` writes it.
fn kind(of: &dyn std::fmt::Debug) -> String {
    let mut start = [0; 64];
    // The buffer ends the formatting of a large value early.
    write!(&mut start[..], "{of:?}").ok();
    let name = start.into_iter().take_while(u8::is_ascii_alphanumeric);
    name.map(char::from).collect()
}

fn write_walk(path: &Path, walk: &Walk) {
    let (mut state, mut steps) = (Vec::new(), Vec::new());
    replay(
        &mut Memory::default(),
        &walk.log,
        0,
        |before, proposed, changes| {
            steps.extend(super::step_digest(before, changes));
            if proposed.proposal.sequence == STATE_AFTER + 1 {
                for (key, record) in &before.0 {
                    state.push((key.to_vec(), bincode::serialize(&**record).unwrap()));
                }
            }
        },
    );
    let stored = Stored {
        log: walk.log.clone(),
        digests: walk.digests.clone(),
        state,
    };
    let file = std::fs::File::create(path).unwrap();
    let mut packed = flate2::write::GzEncoder::new(file, flate2::Compression::default());
    packed
        .write_all(&bincode::serialize(&stored).unwrap())
        .unwrap();
    packed.write_all(&steps).unwrap();
    packed.finish().unwrap();
}
