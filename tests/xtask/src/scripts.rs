//! Lints and type-checks the sources that are not Rust: Python, TypeScript and the hosted workflows.

use crate::jepsen::SKIPPED;
use crate::program::{run_command, run_in};
use crate::{root, say, sdks, target_dir};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The programs of `tests/sdk/python` that are only linted. Every other Python file is also checked
/// for format and types.
const ONLY_LINTED: [&str; 10] = [
    "everyday.py",
    "fairness.py",
    "hello.py",
    "next_worker.py",
    "poison.py",
    "portable.py",
    "portable_suite.py",
    "portable_workflows.py",
    "presence.py",
    "sdk_bench.py",
];

/// Runs all checks, also after one has failed.
pub(crate) fn check() -> Result<(), String> {
    sdks::install()?;
    let results = [python(), typescript(), workflows()];
    let failed: Vec<String> = results.into_iter().filter_map(Result::err).collect();
    match failed.is_empty() {
        true => Ok(()),
        false => Err(failed.join("; ")),
    }
}

fn python() -> Result<(), String> {
    let python = target_dir().join("sdk/python/bin/python");
    let tool = |args: &[&str], files: &[&Path]| {
        let mut command = Command::new(&python);
        command.arg("-m").args(args).args(files).current_dir(root());
        command.env("MYPY_CACHE_DIR", target_dir().join("mypy"));
        run_command(command, &format!("`{}` failed", args.join(" ")))
    };
    let list = ["-m", "ruff", "check", "--show-files"];
    let listed = run_in(&root(), &python.to_string_lossy(), &list)?;
    let files: Vec<&Path> = listed
        .lines()
        .map(Path::new)
        .filter(|file| is_typed(file))
        .collect();
    tool(&["ruff", "check", "--no-cache"], &[])?;
    tool(&["ruff", "format", "--no-cache", "--check"], &files)?;
    // Programs in different folders have modules of the same name, so mypy checks them apart.
    let mut programs = BTreeMap::<_, Vec<&Path>>::new();
    for file in files {
        let mut folders = file.ancestors().skip(1);
        let folder = folders.find(|folder| !folder.join("__init__.py").exists());
        programs.entry(folder).or_default().push(file);
    }
    programs
        .values()
        .try_for_each(|files| tool(&["mypy"], files))
}

fn is_typed(file: &Path) -> bool {
    let is_named = |name: &&str| file.ends_with(Path::new("tests/sdk/python").join(name));
    file.extension().is_some_and(|ending| ending == "py") && !ONLY_LINTED.iter().any(is_named)
}

/// Checks the copies that stand beside the installed packages: `examples/order_typescript`, the tests
/// of the SDK, and the tests and the script of the web page.
fn typescript() -> Result<(), String> {
    let folder = target_dir().join("sdk/typescript");
    let projects = sdks::TYPESCRIPT_PROJECTS.map(|name| folder.join(name));
    for project in projects.into_iter().chain([sdks::page_tests("page-lint")?]) {
        for (tool, argument) in [("tsc", "--noEmit"), ("eslint", ".")] {
            let mut command = Command::new(folder.join("node_modules/.bin").join(tool));
            command.arg(argument).current_dir(&project);
            run_command(command, &format!("`{tool}` failed"))?;
        }
    }
    Ok(())
}

fn workflows() -> Result<(), String> {
    let Some(actionlint) = sdks::install_program("actionlint", "actionlint=1.7.12")? else {
        say(&format!(
            "{SKIPPED} actionlint: it comes with micromamba, which is missing"
        ));
        return Ok(());
    };
    // Without names, actionlint finds the files only in a git repository.
    let files: Vec<PathBuf> = sdks::files(&root().join(".github/workflows"))?;
    let mut command = Command::new(actionlint);
    command.args(files);
    run_command(command, "`actionlint` failed")
}
