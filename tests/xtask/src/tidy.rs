//! Checks the rules of this repository. It needs no build, so it is the first step of the suite.

mod documents;
mod rooms;
mod sources;

use crate::{root, say};
use std::fs;

/// Checks all rules. A broken rule panics, and so prints its own message.
pub(crate) fn run() -> Result<(), String> {
    let rules = [rooms::RULES, sources::RULES, documents::RULES].concat();
    let is_broken = |rule: &&fn()| std::thread::spawn(**rule).join().is_err();
    let failed = rules.iter().filter(is_broken).count();
    let passed = rules.len() - failed;
    say(&format!("test result: {passed} passed; {failed} failed"));
    match failed {
        0 => Ok(()),
        _ => Err("a rule of the repository is broken".to_owned()),
    }
}

/// Returns all files below a folder with one of the endings, as (path from the root, text).
fn files(below: &str, endings: &[&str]) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut folders = vec![root().join(below)];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).into_iter().flatten().flatten() {
            let path = entry.path();
            let name = entry.file_name().to_string_lossy().into_owned();
            if path.is_dir() {
                if !matches!(
                    name.as_str(),
                    "target" | ".git" | "node_modules" | "venv" | "__pycache__" | "steadfast-data"
                ) {
                    folders.push(path);
                }
            } else if endings.iter().any(|ending| name.ends_with(ending)) {
                let text = fs::read_to_string(&path).unwrap_or_default();
                let short = path
                    .strip_prefix(root())
                    .unwrap_or(&path)
                    .to_string_lossy()
                    .into_owned();
                found.push((short, text));
            }
        }
    }
    found.sort();
    assert!(!found.is_empty(), "nothing to read below {below}");
    found
}

fn assert_none(rule: &str, found: &[String]) {
    assert!(found.is_empty(), "{rule}:\n{}", found.join("\n"));
}

/// Returns the lines of code, without comments, that contain a word. Ignores the allowed files.
fn lines_with(below: &str, word: &str, allowed: &[&str]) -> Vec<String> {
    let mut found = Vec::new();
    for (path, text) in files(below, &[".rs"]) {
        if !text.contains(word) || allowed.iter().any(|prefix| path.starts_with(prefix)) {
            continue;
        }
        for (number, line) in text.lines().enumerate() {
            let code = line.split("//").next().unwrap_or_default();
            if code.contains(word) {
                found.push(format!("{path}:{}: {}", number + 1, line.trim()));
            }
        }
    }
    found
}
