//! Runs programs written for each release against the crates of today.

use crate::jepsen::SKIPPED;
use crate::program::{run_build, run_command, run_in};
use crate::{release, root, say, target_dir};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;

/// The programs and documents from which users could copy code.
const PROGRAMS: [&str; 3] = ["examples", "sdk/README.md", "sdk/testing/README.md"];

/// The folders with the members of today's workspace.
const ROOMS: [&str; 6] = ["examples", "jepsen", "node", "proto", "sdk", "tests"];
/// The folder of a release's programs beside them.
const OLD: &str = "released";

/// A package that contains the documentation of the release.
const DOCUMENTS: &str = r#"[package]
name = "documents-RELEASE"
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

const DOCUMENTED: &str = r#"#[doc = include_str!("../sdk/README.md")]
pub struct Sdk;
#[doc = include_str!("../sdk/testing/README.md")]
pub struct Testing;
"#;

pub(crate) fn run() -> Result<(), String> {
    for release in release::recorded()? {
        if !is_in_history(&release) {
            say(&format!(
                "{SKIPPED} the programs of {release}: this clone lacks that commit"
            ));
        } else if is_unchanged(&release) {
            say(&format!(
                "the programs of {release} are today's, so the workspace tests them"
            ));
        } else {
            test_programs(&release)?;
        }
    }
    Ok(())
}

/// Takes the programs from git, and runs their own tests.
fn test_programs(release: &str) -> Result<(), String> {
    let folder = target_dir().join("releases").join(release);
    // The folder may be missing. Its links are removed, not followed.
    fs::remove_dir_all(&folder).ok();
    take_programs(&folder.join(OLD), release)?;
    write_workspace(&folder, release).map_err(|error| format!("{}: {error}", folder.display()))?;
    let test = |what: &[&str]| {
        let mut command = Command::new("cargo");
        command
            .args(["test", "--quiet", "--workspace", "--manifest-path"])
            .arg(folder.join("Cargo.toml"))
            .args(what)
            .env("CARGO_TARGET_DIR", target_dir())
            .current_dir(root());
        run_command(command, &format!("a program of {release} fails"))
    };
    test(&["--test", "released_examples"])?;
    // Also repeats today's documents, because a choice of packages would change the features.
    test(&["--doc"])
}

/// Returns whether the programs of a release are today's. Comments and prose do not count.
fn is_unchanged(release: &str) -> bool {
    let git = |arguments: &[&str]| run_in(&root(), "git", arguments);
    let [examples, pages @ ..] = PROGRAMS;
    let has_same_code = |page: &&str| {
        let today = fs::read_to_string(root().join(page)).unwrap_or_default();
        let released = git(&["show", &format!("{release}:{page}")]);
        released.is_ok_and(|released| rust_blocks(&released).eq(rust_blocks(&today)))
    };
    // The filter leaves out added files.
    let diff = ["diff", "--diff-filter=a", "-I^ *// ", release];
    let changes = git(&[&diff[..], &["--", examples, ":!*.md"]].concat());
    changes.is_ok_and(|changes| changes.is_empty()) && pages.iter().all(has_same_code)
}

fn rust_blocks(page: &str) -> impl Iterator<Item = &str> {
    page.split("```").filter(|part| part.starts_with("rust"))
}

fn is_in_history(release: &str) -> bool {
    let mut command = Command::new("git");
    command
        .args(["cat-file", "-e", &format!("{release}^{{commit}}")])
        .current_dir(root());
    command.output().is_ok_and(|output| output.status.success())
}

fn take_programs(folder: &Path, release: &str) -> Result<(), String> {
    fs::create_dir_all(folder).map_err(|error| format!("{}: {error}", folder.display()))?;
    let archive = folder.join("programs.tar");
    let mut pack = Command::new("git");
    pack.args(["archive", release, "--output"])
        .arg(&archive)
        .args(PROGRAMS)
        .current_dir(root());
    run_build(pack)?;
    let mut unpack = Command::new("tar");
    unpack.arg("-xf").arg(&archive).arg("-C").arg(folder);
    run_build(unpack)
}

/// Creates a copy of this workspace with the programs as further members. Its crates have the same
/// relative paths and features, so cargo does not build them again.
fn write_workspace(folder: &Path, release: &str) -> std::io::Result<()> {
    let members = format!("\nmembers = [\"{OLD}/documents\", \"{OLD}/examples\", ");
    let ours = fs::read_to_string(root().join("Cargo.toml"))?.replace("\nmembers = [", &members);
    let profile = format!("[profile.dev.package.examples-{release}]\nopt-level = 0\n");
    fs::write(folder.join("Cargo.toml"), ours + &profile)?;
    fs::copy(root().join("Cargo.lock"), folder.join("Cargo.lock"))?;
    let link = |room: &&str| symlink(root().join(room), folder.join(room));
    ROOMS.iter().try_for_each(link)?;
    write_packages(&folder.join(OLD), release)
}

fn write_packages(folder: &Path, release: &str) -> std::io::Result<()> {
    let examples = folder.join("examples/Cargo.toml");
    // Today's workspace has a package and a test with these names.
    let renamed = fs::read_to_string(&examples)?
        .replace("\"steadfast-examples\"", &format!("\"examples-{release}\""))
        .replace("name = \"examples\"", "name = \"released_examples\"")
        .replace("[lib]", "[lib]\nname = \"steadfast_examples\"");
    fs::write(examples, renamed)?;
    let documents = folder.join("documents");
    fs::create_dir_all(&documents)?;
    fs::write(
        documents.join("Cargo.toml"),
        DOCUMENTS.replace("RELEASE", release),
    )?;
    fs::write(documents.join("lib.rs"), DOCUMENTED)
}
