//! Runs tests with nextest, each in a process of its own. All builds select the whole workspace, so
//! that each library has one set of features and is built once.

use crate::program::{Arguments, BUILD, NO_BUILD, cargo, run_build, run_command};
use crate::{example, root, say, sdks, target_dir};
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

const VERSION: &str = "0.9.132";

/// The program with the black-box tests. It runs the programs of other packages.
const BLACK_BOX: &str = "cluster";

/// The test programs, and the folders of their modules.
const PROGRAMS: [(&str, &str); 7] = [
    (BLACK_BOX, "tests/tests"),
    ("engine", "node/engine/tests"),
    ("jepsen", "jepsen/tests"),
    ("node", "node/tests"),
    ("raft", "node/raft/tests/raft"),
    ("sdk", "sdk/tests"),
    ("storage", "node/storage/tests"),
];

/// nextest's options for a run without cargo, and the files that [`build`] writes for them.
const LISTS: [(&str, &str); 2] = [
    ("--binaries-metadata", "binaries.json"),
    ("--cargo-metadata", "workspace.json"),
];

/// Runs the tests that the user names. Builds only their programs, if their names tell these.
pub(crate) fn run(mut arguments: Arguments) -> Result<(), String> {
    let no_build = arguments.take_flag(NO_BUILD);
    let mut command = if no_build {
        without_build()?
    } else {
        let programs = programs_of(arguments.typed());
        if programs.contains(&BLACK_BOX) {
            let examples = example::NAMES.join(" --bin ");
            cargo(&format!("{BUILD} --examples --bin {examples}"))?;
        }
        let mut command = building(&["--workspace"])?;
        command.args(programs.iter().flat_map(|program| ["--test", program]));
        command
    };
    command.args(arguments.typed());
    run_command(command, "the tests did not pass")
}

/// Returns the programs that have the modules with which the filters begin. Returns none, which
/// selects all, unless each filter names such a module.
fn programs_of(typed: &[String]) -> Vec<&'static str> {
    let mut found = Vec::new();
    for filter in typed.iter().take_while(|word| !word.starts_with('-')) {
        let module = filter.split_once("::").map_or("", |(module, _)| module);
        let has_module = |folder| root().join(format!("{folder}/{module}.rs")).exists();
        let before = found.len();
        let programs = PROGRAMS.iter().filter(|(_, folder)| has_module(folder));
        found.extend(programs.map(|(program, _)| *program));
        if found.len() == before {
            return Vec::new();
        }
    }
    found
}

/// Returns a command that builds and runs the tests that these options select.
pub(crate) fn building(options: &[&str]) -> Result<Command, String> {
    let mut command = nextest("run")?;
    command.arg("--locked").args(options);
    Ok(command)
}

/// Returns a command that runs the tests of [`build`]. cargo would wait for other steps' builds.
pub(crate) fn without_build() -> Result<Command, String> {
    let mut command = nextest("run")?;
    for (option, file) in LISTS {
        command.arg(option).arg(list(file));
    }
    Ok(command)
}

/// Returns a command that builds and runs the tests of a filterset of nextest.
pub(crate) fn command(filter: &str) -> Result<Command, String> {
    building(&["--workspace", "--filterset", filter])
}

/// Builds all tests and programs, and lists them for `--no-build`.
pub(crate) fn build() -> Result<(), String> {
    let mut binaries = nextest("list")?;
    binaries.args(["--locked", "--workspace", "--list-type=binaries-only"]);
    binaries.arg("--message-format=json");
    let mut workspace = Command::new("cargo");
    workspace.args(["metadata", "--locked", "--format-version=1"]);
    for (mut command, (_, file)) in [binaries, workspace].into_iter().zip(LISTS) {
        let file = fs::create_dir_all(list("")).and_then(|()| File::create(list(file)));
        command.stdout(file.map_err(|error| format!("the list of the tests: {error}"))?);
        command.current_dir(root());
        run_build(command)?;
    }
    Ok(())
}

fn list(file: &str) -> PathBuf {
    target_dir().join("xtask").join(file)
}

fn nextest(action: &str) -> Result<Command, String> {
    let mut command = Command::new(program()?);
    command.args(["nextest", action]).current_dir(root());
    Ok(command)
}

/// Returns nextest. Installs it into the build directory if it is missing.
fn program() -> Result<PathBuf, String> {
    let package = format!("cargo-nextest={VERSION}");
    if let Some(program) = sdks::install_program("cargo-nextest", &package)? {
        return Ok(program);
    }
    say("building nextest, which takes minutes; micromamba would download it ...");
    let place = target_dir().join("sdk/cargo-nextest");
    let mut install = Command::new("cargo");
    install.args(["install", "--locked", "cargo-nextest", "--version", VERSION]);
    install.arg("--root").arg(&place);
    run_build(install).map(|()| place.join("bin/cargo-nextest"))
}

/// Returns the tests that nextest lists as failed at the end of a log.
pub(crate) fn failed_tests(log: &str) -> Vec<String> {
    let end = log.lines().skip_while(|line| !is_summary(line)).skip(1);
    // A status line has the form `FAIL [ 1.2s] (1/9) program test`. The output of a test is
    // indented by four spaces.
    let name = |line: &str| {
        let (status, rest) = line.split_once(" [")?;
        let is_status = status.len() == 12 && !status.contains(char::is_lowercase);
        is_status.then(|| rest.rsplit(' ').next().map(str::to_owned))?
    };
    end.filter_map(name).collect()
}

/// Returns whether a line has nextest's counts.
pub(crate) fn is_summary(line: &str) -> bool {
    line.starts_with("     Summary [")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_selects_its_program_and_another_filter_all() {
        let programs = |line: &str| programs_of(&Vec::from_iter(line.split(' ').map(String::from)));
        assert_eq!(programs("scripts:: --no-capture"), ["engine"]);
        assert_eq!(programs("manual::each state::"), ["cluster", "storage"]);
        assert!(programs("manual:: a_unit_test").is_empty());
    }

    #[test]
    fn the_failed_tests_stand_after_the_summary() {
        let log = "        PASS [   0.1s] (1/3) one a::passes\n\
                   \x20    Summary [   9.0s] 3 tests run: 1 passed, 1 failed, 1 timed out, 0 skipped\n\
                   \x20       FAIL [   0.2s] (2/3) one a::fails\n    left: [1, 2]\n\
                   \x20FAIL + LEAK [   9.0s] (3/3) one::two b::hangs\nerror: test run failed";
        assert_eq!(failed_tests(log), ["a::fails", "b::hangs"]);
    }
}
