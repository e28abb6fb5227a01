//! Runs the code in documents, and the programs of each release, with the crates of today.

use crate::jepsen::SKIPPED;
use crate::program::{run_build, run_command, run_in};
use crate::{nextest, release, root, say, target_dir};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

/// The documents from which users could copy code.
const PAGES: [&str; 2] = ["sdk/README.md", "sdk/testing/README.md"];
/// The folders that the copy shares with today's workspace.
const ROOMS: [&str; 7] = [
    ".config", "examples", "jepsen", "node", "proto", "sdk", "tests",
];
/// The test program of a release's examples.
const TEST: &str = "released_examples";

/// One package has the documents of all releases, so that rustdoc links one program.
const DOCUMENTS: &str = r#"[package]
name = "released-documents"
edition = "2024"

[lib]
path = "lib.rs"

[dependencies]
futures.workspace = true
serde.workspace = true
steadfast-sdk.workspace = true
steadfast-testing.workspace = true
tokio.workspace = true
tracing-subscriber.workspace = true
"#;

pub(crate) fn run() -> Result<(), String> {
    let folder = target_dir().join("releases");
    let fault = |error: io::Error| format!("{}: {error}", folder.display());
    // The folder may be missing. Its links are removed, not followed.
    fs::remove_dir_all(&folder).ok();
    let (mut releases, mut changed) = (Vec::new(), Vec::new());
    for release in release::recorded()? {
        if release::name_of(&release).is_err() {
            say(&format!(
                "{SKIPPED} the programs of {release}: this clone lacks that commit"
            ));
            continue;
        }
        fs::create_dir_all(folder.join(&release)).map_err(fault)?;
        take_programs(&folder.join(&release), &release)?;
        if has_todays_examples(&release) {
            say(&format!(
                "the examples of {release} are today's, so the workspace tests them"
            ));
        } else {
            adapt_examples(&folder.join(&release).join("examples"), &release).map_err(fault)?;
            changed.push(release.clone());
        }
        releases.push(release);
    }
    write_documents(&folder, &releases).map_err(fault)?;
    write_workspace(&folder, &changed).map_err(fault)?;
    let run_in_copy = |mut command: Command, otherwise| {
        command
            .arg("--manifest-path")
            .arg(folder.join("Cargo.toml"))
            .env("CARGO_TARGET_DIR", target_dir())
            .current_dir(root());
        run_command(command, otherwise)
    };
    // Includes today's documents, because a choice of packages would change the features. This
    // comes first, because it adds the new members to the lock file.
    let mut documents = Command::new("cargo");
    documents.args(["test", "--workspace", "--doc", "--no-fail-fast"]);
    run_in_copy(documents, "the code in a document fails")?;
    if changed.is_empty() {
        return Ok(());
    }
    let mut examples = nextest::command(&format!("binary({TEST})"))?;
    examples.args(["--test", TEST]);
    run_in_copy(examples, "an example of a release fails")
}

fn take_programs(folder: &Path, release: &str) -> Result<(), String> {
    let archive = folder.join("programs.tar");
    let mut pack = Command::new("git");
    pack.args(["archive", release, "--output"])
        .arg(&archive)
        .arg("examples")
        .args(PAGES)
        .current_dir(root());
    run_build(pack)?;
    let mut unpack = Command::new("tar");
    unpack.arg("-xf").arg(&archive).arg("-C").arg(folder);
    run_build(unpack)
}

/// Compares only code and histories. Added files and comments do not count.
fn has_todays_examples(release: &str) -> bool {
    let diff = ["diff", "--diff-filter=a", "-I^ *//[/!]* ", release, "--"];
    let files = ["examples/*.rs", "examples/*/histories/*"];
    run_in(&root(), "git", &[&diff[..], &files].concat()).is_ok_and(|changes| changes.is_empty())
}

/// Gives the package names of its own, and turns its programs into modules of its test. So they are
/// checked but not linked, and they do not replace today's programs.
fn adapt_examples(folder: &Path, release: &str) -> io::Result<()> {
    let mut test = fs::read_to_string(folder.join("tests/main.rs"))?;
    let mut manifest = String::new();
    for table in fs::read_to_string(folder.join("Cargo.toml"))?.split_inclusive("\n\n") {
        let quoted: Vec<&str> = table.split('"').collect();
        match quoted[..] {
            [head, name, _, path, ..] if head.starts_with("[[bin]]") => test.push_str(&format!(
                "#[allow(dead_code)]\n#[path = \"../{path}\"]\nmod {name}_program;\n"
            )),
            _ => manifest.push_str(table),
        }
    }
    let manifest = manifest
        .replace("\"steadfast-examples\"", &format!("\"examples-{release}\""))
        .replace("name = \"examples\"", &format!("name = \"{TEST}\""))
        .replace("[lib]", "[lib]\nname = \"steadfast_examples\"");
    fs::write(folder.join("Cargo.toml"), manifest)?;
    fs::write(folder.join("tests/main.rs"), test)
}

/// Leaves out a page whose code is today's, or that of another release.
fn write_documents(folder: &Path, releases: &[String]) -> io::Result<()> {
    let mut source = String::new();
    for (number, page) in PAGES.into_iter().enumerate() {
        let mut tested = vec![code_of(&root().join(page))?];
        for release in releases {
            let code = code_of(&folder.join(release).join(page))?;
            if !tested.contains(&code) {
                tested.push(code);
                source.push_str(&format!(
                    "#[doc = include_str!(\"../{release}/{page}\")]\npub mod page_{number}_{release} {{}}\n"
                ));
            }
        }
    }
    fs::create_dir_all(folder.join("documents"))?;
    fs::write(folder.join("documents/Cargo.toml"), DOCUMENTS)?;
    fs::write(folder.join("documents/lib.rs"), source)
}

fn code_of(page: &Path) -> io::Result<String> {
    let page = fs::read_to_string(page)?;
    let blocks = page.split("```").filter(|part| part.starts_with("rust"));
    Ok(blocks.collect())
}

/// Creates a copy of this workspace with the programs as further members. Its crates have the same
/// relative paths and features, so cargo does not build them again.
fn write_workspace(folder: &Path, releases: &[String]) -> io::Result<()> {
    let mut members = "\nmembers = [\"documents\", ".to_owned();
    let mut manifest = fs::read_to_string(root().join("Cargo.toml"))?;
    for release in releases {
        members.push_str(&format!("\"{release}/examples\", "));
        manifest.push_str(&format!(
            "[profile.dev.package.examples-{release}]\nopt-level = 0\n"
        ));
    }
    fs::write(
        folder.join("Cargo.toml"),
        manifest.replace("\nmembers = [", &members),
    )?;
    fs::copy(root().join("Cargo.lock"), folder.join("Cargo.lock"))?;
    let link = |room: &&str| symlink(root().join(room), folder.join(room));
    ROOMS.iter().try_for_each(link)
}
