//! Collects the licence texts of all that the program contains.

use super::failed;
use crate::program::run_in;
use crate::{licences, root};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

const HEADING: &str = "\
Steadfast contains the following works. Each list of works is followed by their licence.
The source of each crate is in Rust's package registry, under its name and version.

The program contains Rust's standard library (MIT OR Apache-2.0). The static program also
contains the GNU C Library (LGPL-2.1-or-later). To link it with another version of that library, run
`cargo xtask dist` in the source of Steadfast.
";

/// Stands for the text of a crate that has no licence file.
const NO_FILE: &str =
    "These crates hold no licence file. The standard texts of their licences apply.";

/// Licence files have names that begin with one of these words.
const NAMES: [&str; 6] = [
    "LICENSE",
    "LICENCE",
    "COPYING",
    "COPYRIGHT",
    "NOTICE",
    "UNLICENSE",
];

/// Crates keep the licences of bundled C libraries up to this many folders deep.
const DEPTH_MAX: usize = 4;

/// Where Debian keeps the notices and the licence of glibc.
const GLIBC: [&str; 2] = [
    "/usr/share/doc/libc6/copyright",
    "/usr/share/common-licenses/LGPL-2.1",
];

/// Returns each text once, after the works to which it applies.
pub(super) fn collect() -> Result<String, String> {
    let mut works = BTreeMap::<String, BTreeSet<String>>::new();
    let mut add = |text: &str, work: &str| {
        let text = text.replace('\r', "").trim_matches('\n').to_owned();
        works.entry(text).or_default().insert(work.to_owned());
    };
    add(
        &read(&root().join("proto/temporal.LICENSE"))?,
        "Temporal's API definitions",
    );
    for text in GLIBC.iter().filter_map(|path| read(Path::new(path)).ok()) {
        add(&text, "The GNU C Library");
    }
    for package in linked_crates()? {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let work = format!(
            "{} {} ({})",
            field("name"),
            field("version"),
            field("license")
        );
        let files = licence_files(
            &Path::new(field("manifest_path")).with_file_name(""),
            DEPTH_MAX,
        );
        if files.is_empty() {
            add(
                NO_FILE,
                format!("{work} {}", field("repository")).trim_end(),
            );
        }
        for file in files {
            add(&read(&file)?, &work);
        }
    }
    let rule = "=".repeat(79);
    let sections = works.into_iter().map(|(text, works)| {
        let works = Vec::from_iter(works).join("\n");
        format!("\n{rule}\n{works}\n\n{text}\n")
    });
    Ok(HEADING.to_owned() + &sections.collect::<String>())
}

/// Returns cargo's descriptions of the other people's crates that the program depends on.
fn linked_crates() -> Result<Vec<Value>, String> {
    let tree = "tree --locked --package steadfast --edges normal --prefix none";
    let tree = run_in(&root(), "cargo", &Vec::from_iter(tree.split(' ')))?;
    let linked: BTreeSet<Vec<&str>> = tree
        .lines()
        .map(|line| line.split(' ').take(2).collect())
        .collect();
    let is_linked = |package: &&Value| {
        let field = |name: &str| package[name].as_str().unwrap_or_default();
        let version = format!("v{}", field("version"));
        !package["source"].is_null() && linked.contains(&vec![field("name"), &version])
    };
    let metadata = licences::metadata()?;
    let packages = metadata["packages"].as_array().into_iter().flatten();
    Ok(packages.filter(is_linked).cloned().collect())
}

fn licence_files(folder: &Path, depth: usize) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        let path = entry.path();
        let name = entry.file_name().to_string_lossy().to_uppercase();
        if path.is_dir() {
            if depth > 0 && !["TESTS", "EXAMPLES", "BENCHES"].contains(&name.as_str()) {
                found.extend(licence_files(&path, depth - 1));
            }
        } else if !name.ends_with(".RS") && NAMES.iter().any(|word| name.starts_with(word)) {
            found.push(path);
        }
    }
    found
}

fn read(path: &Path) -> Result<String, String> {
    let bytes = fs::read(path).map_err(failed(path))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
