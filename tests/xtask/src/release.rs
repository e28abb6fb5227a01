//! Records what a release stores and offers. From then on, the tests hold each program to it.

use crate::program::{self, run_command, run_in};
use crate::{nextest, root, say, steps, target_dir};
use std::fs;
use std::path::{Path, PathBuf};

const WALKS: &str = "node/engine/tests/model/stored";
const DATA: &str = "tests/tests/stored_data";
const SURFACE: &str = "tests/tests/surface";
const TABLE: &str = "docs/operate/upgrade.md";

/// The modules of the tests that record, each with the folder of its releases.
const RECORDERS: [(&str, &str); 3] = [
    ("stored::record", WALKS),
    ("stored_data", DATA),
    ("surface", SURFACE),
];

/// The release to record.
#[derive(Debug, clap::Args)]
pub(crate) struct ReleaseArgs {
    /// Record this commit, which is released already; needs --program. Its engine and its SDK must
    /// be those of the working tree
    #[arg(long, value_name = "REV", default_value = "HEAD")]
    commit: String,
    /// Record this program instead of building one
    #[arg(long)]
    program: Option<PathBuf>,
}

/// Returns the commits of all recorded releases.
pub(crate) fn recorded() -> Result<Vec<String>, String> {
    let entries = fs::read_dir(root().join(DATA)).map_err(|error| format!("{DATA}: {error}"))?;
    let folders = entries.flatten().filter(|entry| entry.path().is_dir());
    let names = folders.map(|entry| entry.file_name().to_string_lossy().into_owned());
    let mut names: Vec<String> = names.collect();
    names.sort();
    Ok(names)
}

/// Returns the short hash that names the release of a commit.
pub(crate) fn name_of(commit: &str) -> Result<String, String> {
    let commit = format!("{commit}^{{commit}}");
    let name = run_in(&root(), "git", &["rev-parse", "--short=7", &commit])?;
    Ok(name.trim().to_owned())
}

/// Runs all recorders. The repository gets their files only if all succeed.
pub(crate) fn run(args: &ReleaseArgs) -> Result<(), String> {
    let name = name_of(&args.commit)?;
    if recorded()?.contains(&name) {
        return Err(format!(
            "{name} is recorded already, and a recording never changes"
        ));
    }
    let given = args.program.as_deref().map(absolute).transpose()?;
    if name == name_of("HEAD")? {
        steps::require_for_release()?;
        program::build()?;
    } else if given.is_none() {
        return Err(format!(
            "{name} is not HEAD; name its program with --program"
        ));
    }
    let program = given.unwrap_or_else(|| target_dir().join("debug/steadfast"));
    let version = run_in(&root(), &program.to_string_lossy(), &["--version"])?;
    let version = version.trim();
    if !version.contains(&format!("(commit {name},")) {
        return Err(format!("the program is {version}, not that of {name}"));
    }
    let words = |error: std::io::Error| format!("the files of {name}: {error}");
    let recording = tempfile::tempdir().map_err(words)?;
    for (test, _) in RECORDERS {
        let into = recording.path().join(test);
        fs::create_dir(&into).map_err(words)?;
        let mut command = nextest::command(&format!("test({test}::this_program_s_)"))?;
        command
            .env("RECORD_INTO", &into)
            .env("STEADFAST_BIN", &program);
        run_command(command, &format!("{test} failed, so nothing was recorded"))?;
        if fs::read_dir(into).map_err(words)?.next().is_none() {
            return Err(format!("{test} wrote no file, so nothing was recorded"));
        }
    }
    keep(recording.path(), &name).map_err(words)?;
    say(&format!("{version} is recorded. Add its row to {TABLE}."));
    Ok(())
}

/// Returns a path that also works in the folders where tests run.
pub(crate) fn absolute(program: &Path) -> Result<PathBuf, String> {
    fs::canonicalize(program).map_err(|error| format!("{}: {error}", program.display()))
}

fn keep(recording: &Path, name: &str) -> std::io::Result<()> {
    for (test, releases) in RECORDERS {
        let folder = root().join(releases).join(name);
        fs::create_dir_all(&folder)?;
        for file in fs::read_dir(recording.join(test))? {
            let file = file?;
            fs::copy(file.path(), folder.join(file.file_name()))?;
        }
    }
    // The release has these encodings now, so only the heading stays.
    let unreleased = root().join(WALKS).join("unreleased.txt");
    let text = fs::read_to_string(&unreleased)?;
    fs::write(
        unreleased,
        text.split_inclusive('\n').next().unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_documented_releases_are_recorded_whole() {
        let page = fs::read_to_string(root().join(TABLE)).expect("the page");
        let cells = page.lines().filter_map(|row| row.split('|').nth(2));
        let is_commit = |cell: &&str| cell.len() == 7 && u32::from_str_radix(cell, 16).is_ok();
        let mut documented: Vec<&str> = cells.map(str::trim).filter(is_commit).collect();
        documented.sort_unstable();
        assert_eq!(documented, recorded().expect("the releases"));
        for name in documented {
            for (_, releases) in RECORDERS {
                assert!(
                    root().join(releases).join(name).is_dir(),
                    "{releases} lacks {name}"
                );
            }
        }
    }
}
