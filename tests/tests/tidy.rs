//! Checks the rules of this repository: dependencies between crates, file sizes, forbidden words and
//! calls, paths of a single machine, the list of all RPCs, and the paths in ARCHITECTURE.md.

use std::fs;
use std::path::{Component, Path, PathBuf};

/// Limit of a file's lines, tests included. Longer files must be split.
const LINES_MAX: usize = 600;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .expect("tests/ has a parent")
        .to_path_buf()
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
        if allowed.iter().any(|prefix| path.starts_with(prefix)) {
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

#[test]
fn openraft_lives_in_node_raft_only() {
    for below in ["node", "tests", "sdk", "jepsen", "examples"] {
        let found = lines_with(below, &["openraft", "::"].concat(), &["node/raft/"]);
        assert_none("openraft outside node/raft", &found);
    }
    for (path, text) in files(".", &["Cargo.toml"]) {
        let names_it = text.lines().any(|line| line.starts_with("openraft"));
        let may = path == "Cargo.toml" || path == "node/raft/Cargo.toml";
        assert!(may || !names_it, "{path} depends on openraft");
    }
}

#[test]
fn sled_lives_in_one_file() {
    let allowed = ["node/storage/src/state/sled_index.rs"];
    assert_none(
        "sled:: outside its file",
        &lines_with("node", "sled::", &allowed),
    );
}

#[test]
fn only_what_plays_a_client_imports_the_sdk() {
    // Decisions 0006 and 0011.
    let clients = ["node/src/cli/", "node/tests"];
    assert_none("sdk", &lines_with("node", "steadfast_sdk", &clients));
    let demo = ["node/src/cli/demo"];
    assert_none(
        "an example",
        &lines_with("node", "steadfast_examples", &demo),
    );
}

/// Decision 0011: examples teach the SDK, so they must not use internal crates.
#[test]
fn examples_use_the_sdk_only() {
    for word in [
        "steadfast::",
        "steadfast_proto",
        "steadfast_engine",
        "steadfast_raft",
        "steadfast_storage",
    ] {
        assert_none(word, &lines_with("examples", word, &[]));
    }
    let manifest = fs::read_to_string(root().join("examples/Cargo.toml")).expect("manifest");
    let (shipped, _) = manifest
        .split_once("[dev-dependencies]")
        .expect("the examples have dependencies of tests");
    let ours = shipped.lines().filter(|line| line.starts_with("steadfast"));
    assert_eq!(ours.collect::<Vec<_>>(), ["steadfast-sdk.workspace = true"]);
}

#[test]
fn engine_knows_no_world() {
    for word in [
        "tokio",
        "tonic",
        "tracing",
        "rand::",
        "std::time",
        "std::fs",
        "std::net",
        "std::thread",
        "std::env",
        "HashMap",
        "HashSet",
        "Instant",
        "SystemTime",
        ".powf(",
        ".powi(",
    ] {
        assert_none(
            &format!("`{word}` in the engine"),
            &lines_with("node/engine/src", word, &[]),
        );
    }
}

#[test]
fn engine_manifest_has_no_forbidden_dependency() {
    let manifest = fs::read_to_string(root().join("node/engine/Cargo.toml")).expect("manifest");
    let dependencies = manifest
        .split("[dev-dependencies]")
        .next()
        .unwrap_or_default();
    for word in [
        "tokio", "tonic", "tracing", "rand", "openraft", "sled", "services",
    ] {
        assert!(
            !dependencies.contains(word),
            "the engine must not depend on {word}"
        );
    }
}

#[test]
fn storage_knows_neither_engine_nor_raft() {
    for word in ["steadfast_engine", "steadfast_raft", "steadfast_proto"] {
        assert_none(word, &lines_with("node/storage", word, &[]));
    }
    assert_none(
        "steadfast_engine in raft",
        &lines_with("node/raft", "steadfast_engine", &[]),
    );
}

/// Decision 0021.
#[test]
fn nexus_over_http_knows_only_the_api() {
    for word in ["steadfast_engine", "steadfast_storage", "steadfast_raft"] {
        assert_none(word, &lines_with("node/nexus", word, &[]));
    }
}

/// Decision 0008.
#[test]
fn planted_bugs_are_in_builds_of_tests_only() {
    let feature = "planted-bugs";
    for (path, text) in files(".", &["Cargo.toml"]) {
        let may = path == "node/planted/Cargo.toml" || path == "jepsen/Cargo.toml";
        assert!(may || !text.contains(feature), "{path} names {feature}");
        for line in text.lines().filter(|line| line.starts_with("default =")) {
            assert!(!line.contains("planted"), "{path}: {line}");
        }
    }
    let manifest = fs::read_to_string(root().join("jepsen/Cargo.toml")).expect("manifest");
    let (shipped, of_tests) = manifest
        .split_once("[dev-dependencies]")
        .expect("jepsen has dependencies of tests");
    assert!(!shipped.contains(feature) && of_tests.contains(feature));
    let bugs = fs::read_to_string(root().join("node/planted/src/lib.rs")).expect("the bugs");
    let refusal = "#[cfg(all(feature = \"planted-bugs\", not(debug_assertions)))]\ncompile_error!";
    assert!(bugs.contains(refusal), "a release refuses the feature");
    let manifest = fs::read_to_string(root().join("node/planted/Cargo.toml")).expect("manifest");
    assert!(
        !manifest.contains("dependencies]"),
        "the bugs know no other room"
    );
}

/// Only builds for Jepsen know the next engine version; released programs do not.
#[test]
fn the_next_engine_version_is_in_builds_of_jepsen_only() {
    let feature = "next-engine-version";
    for (path, text) in files(".", &["Cargo.toml"]) {
        let may = path == "node/planted/Cargo.toml" || path == "jepsen/Cargo.toml";
        assert!(may || !text.contains(feature), "{path} names {feature}");
    }
}

#[test]
fn only_two_command_lines_choose_a_bug_and_no_checker_knows_of_one() {
    let allowed = [
        "jepsen/src/bin/planted.rs",
        "jepsen/src/bin/torture.rs",
        "jepsen/tests/planted_bugs.rs",
    ];
    for below in ["jepsen", "tests", "sdk"] {
        let found = lines_with(below, &["steadfast_", "planted"].concat(), &allowed);
        assert_none("who knows of planted bugs", &found);
    }
    let choosers = lines_with("node", "plant(", &["node/planted/"]);
    assert_none("who chooses a bug", &choosers);
}

#[test]
fn clocks_and_chance_come_through_their_seams() {
    let clocks = [
        "node/src/clock.rs",
        "node/src/clock/",
        "node/src/cli/",
        "node/src/cli.rs",
        "node/raft/tests/",
        "node/storage/tests/",
        "node/tests/",
    ];
    for word in ["SystemTime::now", "std::time::Instant::now"] {
        assert_none(word, &lines_with("node", word, &clocks));
    }
    let chance = [
        // Implements a trait that has such a method.
        "node/raft/src/runtime.rs",
        "node/src/entropy.rs",
        "node/src/cli/",
        "node/raft/tests/",
        "node/tests/",
        "node/storage/tests/",
    ];
    for word in ["thread_rng", "rand::rng(", "rand::random", "OsRng"] {
        assert_none(word, &lines_with("node", word, &chance));
    }
}

/// The panic of a task that nobody watches leaves a node that looks ready and does nothing.
#[test]
fn the_watchdog_starts_all_tasks_and_threads() {
    // The others are no part of a running node, and wait for their tasks.
    let exempt = ["/watchdog.rs", "/cli/bench", "/restore", "/tests"];
    for (path, text) in files("node", &[".rs"]) {
        let tests = text.find("mod tests {").unwrap_or(text.len());
        for line in text[..tests].lines() {
            // `spawn()` starts a process.
            let starts =
                line.replace("spawn()", "").contains("spawn(") && !line.contains(".watched(");
            let hides = line.contains("spawn_blocking(") && !text.contains("resume_unwind");
            let is_exempt = exempt.iter().any(|part| path.contains(part));
            assert!(
                is_exempt || !(starts || hides),
                "{path}: use the Watchdog: {line}"
            );
        }
    }
}

#[test]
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
#[test]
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
            || (folder.ends_with("tests") && root().join(folder).join("../Cargo.toml").exists());
        if is_root || named.iter().any(|named| named == path) {
            continue;
        }
        let module = format!("mod {name};");
        let declares = |(parent, text): &(String, String)| {
            let parent = Path::new(parent);
            let beside = parent.parent() == Some(folder);
            let is_parent = parent == folder.with_extension("rs")
                || (beside && (parent.ends_with("lib.rs") || parent.ends_with("main.rs")))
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

#[test]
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

#[test]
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

#[test]
fn lock_files_name_no_registry_address() {
    for (path, text) in files("tests/sdk", &["package-lock.json", "requirements.txt"]) {
        assert!(
            !text.contains("\"resolved\"") && !text.contains("http://"),
            "{path}"
        );
    }
}

/// Below a heading that names a folder, paths are relative to that folder.
#[test]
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

#[test]
fn every_link_in_a_document_leads_somewhere() {
    let mut found = Vec::new();
    for (path, text) in files(".", &[".md"]) {
        let folder = root().join(&path);
        let folder = folder.parent().expect("a file is in a folder");
        for rest in text.split("](").skip(1) {
            let link = rest.split([')', '#']).next().unwrap_or_default();
            if !link.is_empty() && !link.contains("://") && !folder.join(link).exists() {
                found.push(format!("{path}: {link}"));
            }
        }
    }
    assert_none("links to nothing", &found);
}

/// `docs/api.md` lists each RPC of the two services once, as served or as not served.
#[test]
fn every_rpc_is_listed_as_the_code_serves_it() {
    let read = |path: &str| fs::read_to_string(root().join(path)).expect(path);
    let page = read("docs/api.md");
    let (served, not_served) = page
        .split_once("## Not served")
        .expect("docs/api.md has a part `Not served`");
    let names = |text: &str| -> Vec<String> {
        let words = text.split(|c: char| !c.is_ascii_alphanumeric());
        words.map(str::to_owned).collect()
    };
    let (served, not_served) = (names(served), names(not_served));
    let mut found = Vec::new();
    let mut count = 0;
    for (file, is_served) in [
        ("node/src/api/service.rs", true),
        ("node/src/api/service.rs", false),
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
    assert_none("docs/api.md is wrong about", &found);
}

/// Returns the RPC of a row of the table. The handler of an RPC that is not served is a macro.
fn rpc_of(line: &str, served: bool) -> Option<&str> {
    let (head, tail) = line.split_once("Request) -> ")?;
    let (snake, name) = head.trim().split_once('(')?;
    let is_row = snake.chars().all(|c| c.is_ascii_lowercase() || c == '_');
    let right = served != tail.contains("!(");
    (is_row && right).then_some(name)
}

#[test]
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
