//! Interaction scripts. Each `scripts/*.txt` has the input of the engine, then `----`, then the
//! expected output. `UPDATE=1 cargo xtask t scripts::` writes the second part
//! again. Read the difference before you commit it.
//!
//! A line is a verb with words and `key=value` pairs. Indented lines below `complete_workflow` are
//! the commands. The verbs are in `verbs/`, one file per group. Each step is followed by a check of
//! the state's invariants and of the work that a new leader would resume. In the end, the scripts
//! must have used each row of each transition table, from each state that the row names.

use crate::verbs;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use steadfast_engine::transition::TABLES;

const SEPARATOR: &str = "----";

#[test]
fn scripts_have_their_transcripts() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/scripts");
    let entries = std::fs::read_dir(&folder)
        .unwrap()
        .map(|entry| entry.unwrap().path());
    let mut paths: Vec<PathBuf> = entries
        .filter(|path| path.extension().is_some_and(|end| end == "txt"))
        .collect();
    paths.sort();
    assert!(!paths.is_empty());
    let only = std::env::var("SCRIPT").unwrap_or_default();
    let update = ["UPDATE", "UPDATE_EXPECT"]
        .iter()
        .any(|name| std::env::var_os(name).is_some());
    let (mut differences, mut used_rows) = (String::new(), BTreeSet::new());
    for path in paths {
        let name = path.file_stem().unwrap().to_string_lossy().into_owned();
        if !name.contains(&only) {
            continue;
        }
        let text = std::fs::read_to_string(&path).unwrap();
        let (script, expected) = text.split_once(SEPARATOR).unwrap_or((&text, ""));
        let (transcript, rows_of_script) = verbs::run(&name, script);
        used_rows.extend(rows_of_script);
        if transcript.trim() == expected.trim() {
            continue;
        }
        if update {
            let whole = format!(
                "{}\n{SEPARATOR}\n{}\n",
                script.trim_end(),
                transcript.trim_end()
            );
            std::fs::write(&path, whole).unwrap();
        } else {
            write!(differences, "{}", difference(&name, expected, &transcript)).unwrap();
        }
    }
    assert!(differences.is_empty(), "{differences}");
    if only.is_empty() {
        let rows = TABLES.into_iter().flatten().copied().copied();
        let missing: Vec<String> = rows
            .flat_map(|row| row.from.iter().map(move |from| (row, *from)))
            .filter(|used| !used_rows.contains(used))
            .map(|(row, from)| format!("from {from}: {row}"))
            .collect();
        assert!(
            missing.is_empty(),
            "no script takes these rows of the transition tables:\n{}",
            missing.join("\n")
        );
    }
}

/// Returns the first lines that differ, with a few lines before them.
fn difference(name: &str, expected: &str, transcript: &str) -> String {
    let expected: Vec<&str> = expected.trim().lines().collect();
    let found: Vec<&str> = transcript.trim().lines().collect();
    let same = expected
        .iter()
        .zip(&found)
        .take_while(|(one, two)| one == two)
        .count();
    let mut text = format!("\n== {name}, transcript line {}\n", same + 1);
    for line in &found[same.saturating_sub(4)..same] {
        writeln!(text, "  {line}").unwrap();
    }
    for line in expected.iter().skip(same).take(4) {
        writeln!(text, "- {line}").unwrap();
    }
    for line in found.iter().skip(same).take(4) {
        writeln!(text, "+ {line}").unwrap();
    }
    text
}
