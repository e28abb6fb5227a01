//! Sizes and names of files, and what no file may contain.

use super::{assert_none, files, lines_with};
use std::path::{Component, Path, PathBuf};

/// Limit of a file's lines, tests included. Longer files must be split.
const LINES_MAX: usize = 600;

/// Each test program links all its libraries. So the other tests of a crate are modules of one.
const SEPARATE_TESTS: [&str; 3] = [
    "jepsen/tests/planted_bugs.rs",
    "sdk/tests/panics.rs",
    "sdk/testing/tests/virtual_time.rs",
];

pub(super) const RULES: &[fn()] = &[
    no_file_is_too_long_and_no_name_is_banned,
    every_source_file_is_compiled,
    no_left_overs,
    no_path_of_one_machine,
    lock_files_name_no_registry_address,
];

fn no_file_is_too_long_and_no_name_is_banned() {
    let mut found = Vec::new();
    for (path, text) in files(".", &[".rs", ".py"]) {
        let lines = text.lines().count();
        if lines > LINES_MAX {
            found.push(format!("{path}: {lines} lines, {LINES_MAX} at most"));
        }
        let name = path
            .rsplit('/')
            .next()
            .unwrap_or_default()
            .trim_end_matches(".rs");
        if matches!(
            name,
            "utils" | "util" | "common" | "helpers" | "manager" | "types" | "mod" | "misc"
        ) && path != "node/raft/src/types.rs"
        {
            found.push(format!("{path}: a name that says nothing"));
        }
    }
    assert_none("files", &found);
}

/// Cargo compiles a file only if a module or a manifest names it.
fn every_source_file_is_compiled() {
    let sources = files(".", &[".rs"]);
    let named = named_by_path(&[sources.clone(), files(".", &["Cargo.toml"])].concat());
    let mut found = Vec::new();
    for (path, _) in &sources {
        let path = Path::new(path);
        let folder = path.parent().unwrap_or(Path::new(""));
        let name = path.file_stem().unwrap_or_default().to_string_lossy();
        let is_root = matches!(&*name, "lib" | "main" | "build")
            || folder.ends_with("src/bin")
            || folder.ends_with("examples")
            // Each of these files contains a deliberate mistake.
            || folder.ends_with("tests/compiler")
            || SEPARATE_TESTS.iter().any(|test| path == Path::new(test));
        if is_root || named.iter().any(|named| named == path) {
            continue;
        }
        let module = format!("mod {name};");
        let declares = |(parent, text): &(String, String)| {
            let parent = Path::new(parent);
            let beside = parent.parent() == Some(folder);
            let is_parent = parent == folder.with_extension("rs")
                || (beside && (parent.ends_with("lib.rs") || parent.ends_with("main.rs")))
                || Some(parent) == folder.parent().map(|above| above.join("main.rs")).as_deref()
                || (beside && named.iter().any(|named| named == parent))
                // A module with a body in the library: `mod folder { mod name; }`.
                || Some(parent) == folder.parent().map(|above| above.join("lib.rs")).as_deref();
            is_parent && text.contains(&module)
        };
        if !sources.iter().any(declares) {
            found.push(path.display().to_string());
        }
    }
    assert_none("no module declares these files", &found);
}

/// Returns the files that `path = "…"` names in sources and manifests, as paths from the root.
fn named_by_path(texts: &[(String, String)]) -> Vec<PathBuf> {
    let mut named = Vec::new();
    for (from, text) in texts {
        let folder = Path::new(from).parent().unwrap_or(Path::new(""));
        let paths = text.lines().filter_map(|line| line.split_once("path = \""));
        for (path, _) in paths.filter_map(|(_, rest)| rest.split_once('"')) {
            let mut whole = PathBuf::new();
            for part in folder.join(path).components() {
                match part {
                    Component::ParentDir => drop(whole.pop()),
                    Component::CurDir => {}
                    Component::Prefix(_) | Component::RootDir | Component::Normal(_) => {
                        whole.push(part);
                    }
                }
            }
            named.push(whole);
        }
    }
    named
}

fn no_left_overs() {
    // Built from parts, so that this file does not match.
    for word in [
        ["todo", "!("].concat(),
        ["unimplemented", "!("].concat(),
        ["dbg", "!("].concat(),
        ["#[ign", "ore"].concat(),
    ] {
        for below in ["node", "proto", "sdk", "examples", "jepsen", "tests"] {
            assert_none(&word, &lines_with(below, &word, &[]));
        }
    }
}

fn no_path_of_one_machine() {
    let endings = [
        ".rs", ".toml", ".md", ".py", ".js", ".ts", ".json", ".txt", ".sh", "run", ".yml",
    ];
    let mut found = Vec::new();
    for (path, text) in files(".", &endings) {
        for (number, line) in text.lines().enumerate() {
            for word in [
                ["/ro", "ot/"].concat(),
                ["/wo", "rk/"].concat(),
                ["/ho", "me/"].concat(),
                // A folder beside the checkout, which a clone lacks.
                ["../sha", "red"].concat(),
            ] {
                if line.contains(&word) {
                    found.push(format!("{path}:{}: {}", number + 1, line.trim()));
                }
            }
        }
    }
    assert_none("paths outside of the repository", &found);
}

fn lock_files_name_no_registry_address() {
    for (path, text) in files("tests/sdk", &["package-lock.json", "requirements.txt"]) {
        assert!(
            !text.contains("\"resolved\"") && !text.contains("http://"),
            "{path}"
        );
    }
}
