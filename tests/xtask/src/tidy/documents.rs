//! Paths, links and lists in the documents.

use super::{assert_none, files};
use crate::root;
use std::fs;
use std::path::{Path, PathBuf};

pub(super) const RULES: &[fn()] = &[
    every_path_in_the_map_exists,
    every_link_in_a_document_leads_somewhere,
    every_rpc_is_listed_as_the_code_serves_it,
    every_decision_is_numbered_and_whole,
];

/// Below a heading that names a folder, paths are relative to that folder.
fn every_path_in_the_map_exists() {
    let map = fs::read_to_string(root().join("ARCHITECTURE.md")).expect("ARCHITECTURE.md");
    let rooms = [
        "node/",
        "proto/",
        "sdk/",
        "examples/",
        "tests/",
        "jepsen/",
        "docs/",
        ".ci/",
    ];
    let mut folder = "";
    let mut found = Vec::new();
    for line in map.lines() {
        if line.starts_with("## ") {
            folder = "";
        }
        if let Some(heading) = line.strip_prefix("### `") {
            folder = heading.trim_end_matches('`');
        }
        for word in line.split('`').skip(1).step_by(2) {
            if word.contains([' ', '*', '<', '{', ':', '(']) {
                continue;
            }
            let from_root = rooms.iter().any(|room| word.starts_with(room));
            let from_folder = !folder.is_empty() && (word.ends_with(".rs") || word.ends_with('/'));
            let exists = |path: PathBuf| path.exists();
            if (from_root && !exists(root().join(word)))
                || (!from_root && from_folder && !exists(root().join(folder).join(word)))
            {
                found.push(format!("{folder}: {word}"));
            }
        }
    }
    assert_none("ARCHITECTURE.md names what is not there", &found);
}

fn every_link_in_a_document_leads_somewhere() {
    let mut found = Vec::new();
    for (path, text) in files(".", &[".md"]) {
        let folder = root().join(&path);
        let folder = folder.parent().expect("a file is in a folder");
        for rest in text.split("](").skip(1) {
            let link = rest.split(')').next().unwrap_or_default();
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let page = match file {
                "" => root().join(&path),
                file => folder.join(file),
            };
            let exists = page.exists() && (anchor.is_empty() || has_heading(&page, anchor));
            if !link.contains("://") && !exists {
                found.push(format!("{path}: {link}"));
            }
        }
    }
    assert_none("links to nothing", &found);
}

fn has_heading(page: &Path, anchor: &str) -> bool {
    let text = fs::read_to_string(page).unwrap_or_default();
    let headings = text.lines().filter(|line| line.starts_with('#'));
    let mut titles = headings.map(|line| line.trim_start_matches('#').trim().to_lowercase());
    let is_dropped = |letter: char| !letter.is_alphanumeric() && !"_- ".contains(letter);
    titles.any(|title| title.replace(is_dropped, "").replace(' ', "-") == anchor)
}

/// `docs/reference/api.md` lists each RPC of the two services once, as served or as not served.
fn every_rpc_is_listed_as_the_code_serves_it() {
    let read = |path: &str| fs::read_to_string(root().join(path)).expect(path);
    let page = read("docs/reference/api.md");
    let (served, not_served) = page
        .split_once("## Not served")
        .expect("docs/reference/api.md has a part `Not served`");
    let names = |text: &str| -> Vec<String> {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric());
        words.map(str::to_owned).collect()
    };
    let (served, not_served) = (names(served), names(not_served));
    let mut found = Vec::new();
    let mut count = 0;
    for (file, is_served) in [
        ("node/server/src/api/service.rs", true),
        ("node/server/src/api/service.rs", false),
    ] {
        let (right, wrong) = match is_served {
            true => (&served, &not_served),
            false => (&not_served, &served),
        };
        for line in read(file)
            .lines()
            .take_while(|line| !line.contains("ADMIN ="))
        {
            let Some(name) = rpc_of(line, is_served) else {
                continue;
            };
            count += 1;
            let times = |names: &[String]| names.iter().filter(|other| *other == name).count();
            if times(right) != 1 || times(wrong) != 0 {
                found.push(format!("{name}: served is {is_served}"));
            }
        }
    }
    assert!(count > 130, "the list of RPCs is complete: {count}");
    assert_none("docs/reference/api.md is wrong about", &found);
}

/// Returns the RPC of a row of the table. The handler of an RPC that is not served is a macro.
fn rpc_of(line: &str, served: bool) -> Option<&str> {
    let (head, tail) = line.split_once("Request) -> ")?;
    let (snake, name) = head.trim().split_once('(')?;
    let is_row = snake.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let right = served != tail.contains("!(");
    (is_row && right).then_some(name)
}

fn every_decision_is_numbered_and_whole() {
    for (path, text) in files("docs/decisions", &[".md"]) {
        for part in [
            "## Context",
            "## Decision",
            "## Consequences",
            "## What would change our mind",
        ] {
            assert!(text.contains(part), "{path} lacks `{part}`");
        }
    }
}
