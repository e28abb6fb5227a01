//! Records what a release stores and offers. From then on, the tests hold each program to it.

use crate::program::{cargo, run_command, run_in};
use crate::{root, say, target_dir};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const WALKS: &str = "node/engine/tests/model/stored";
const DATA: &str = "tests/tests/stored_data";
const SURFACE: &str = "tests/tests/surface";

/// The tests that record: package, test program, and the folder of its releases.
const RECORDERS: [(&str, &str, &str); 3] = [
    ("steadfast-engine", "model", WALKS),
    ("steadfast-tests", "stored_data", DATA),
    ("steadfast-tests", "surface", SURFACE),
];

/// The release to record.
#[derive(Debug, clap::Args)]
pub(crate) struct ReleaseArgs {
    /// Name the release after this commit. Its engine and its SDK must be those of the working tree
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

/// Runs all recorders. The repository gets their files only if all succeed.
pub(crate) fn run(args: &ReleaseArgs) -> Result<(), String> {
    let name = run_in(&root(), "git", &["rev-parse", "--short=7", &args.commit])?;
    let name = name.trim().to_owned();
    if recorded()?.contains(&name) {
        return Err(format!(
            "{name} is recorded already, and a recording never changes"
        ));
    }
    let program = match &args.program {
        Some(program) => absolute(program)?,
        None => {
            cargo("build --quiet --locked -p steadfast")?;
            target_dir().join("debug/steadfast")
        }
    };
    let words = |error: std::io::Error| format!("the files of {name}: {error}");
    let recording = tempfile::tempdir().map_err(words)?;
    for (package, test, _) in RECORDERS {
        let into = recording.path().join(test);
        fs::create_dir(&into).map_err(words)?;
        let mut command = Command::new("cargo");
        command
            .args(["test", "--locked", "-p", package, "--test", test])
            .args(["--", "this_program_s_"])
            .env("RECORD_INTO", into)
            .env("STEADFAST_BIN", &program)
            .current_dir(root());
        run_command(
            command,
            &format!("the test {test} failed, so nothing was recorded"),
        )?;
    }
    keep(recording.path(), &name).map_err(words)?;
    say(&format!(
        "{name} is recorded. Add its row to the releases in docs/operate/upgrade.md."
    ));
    Ok(())
}

/// Returns a path that also works in the folders where tests run.
pub(crate) fn absolute(program: &Path) -> Result<PathBuf, String> {
    fs::canonicalize(program).map_err(|error| format!("{}: {error}", program.display()))
}

fn keep(recording: &Path, name: &str) -> std::io::Result<()> {
    for (_, test, releases) in RECORDERS {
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
        let page = fs::read_to_string(root().join("docs/operate/upgrade.md")).expect("the page");
        let section = page
            .split("\n## ")
            .find(|part| part.starts_with("Releases"));
        let rows = section.expect("a section").lines();
        let cells = rows.filter_map(|row| row.split('|').nth(2));
        let mut documented: Vec<&str> = cells.skip(2).map(str::trim).collect();
        documented.sort_unstable();
        assert_eq!(documented, recorded().expect("the releases"));
        for name in documented {
            for (_, _, releases) in RECORDERS {
                assert!(
                    root().join(releases).join(name).is_dir(),
                    "{releases} lacks {name}"
                );
            }
        }
    }
}
