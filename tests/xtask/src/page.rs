//! `cargo xtask check-page`: runs the tests of `tests/page` in headless Chromium.

use crate::jepsen::SKIPPED;
use crate::program::{build, run_command};
use crate::{root, say, sdks, target_dir};
use std::env;
use std::path::PathBuf;
use std::process::Command;

/// The names of the browser in Debian and in other distributions.
const BROWSERS: [&str; 3] = ["chromium", "chromium-browser", "google-chrome"];

/// The tests to run, and the pictures to write.
#[derive(Debug, clap::Args)]
pub(crate) struct CheckArgs {
    /// Run only these files of tests/page, such as `actions` for actions.test.ts
    files: Vec<String>,
    /// Use the program of the last build
    #[arg(long)]
    no_build: bool,
    /// Write the README's screenshot, docs/operate/web-page.png
    #[arg(long)]
    screenshot: bool,
    /// Write a picture of each view into this folder
    #[arg(long, value_name = "DIR")]
    pictures: Option<PathBuf>,
}

/// Runs the tests, or reports them as skipped without a browser.
pub(crate) fn check(args: &CheckArgs) -> Result<(), String> {
    let Some(browser) = browser() else {
        say(&format!("{SKIPPED} the page: Chromium is not installed"));
        return Ok(());
    };
    let given = env::var_os("STEADFAST_BIN").map(PathBuf::from);
    if !args.no_build && given.is_none() {
        build()?;
    }
    let compiled = sdks::page_tests("page")?.join("out");
    let mut tests = sdks::files(&compiled)?;
    tests.retain(|file| {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        let name = name.strip_suffix(".test.js");
        name.is_some_and(|name| args.files.is_empty() || args.files.iter().any(|one| one == name))
    });
    if tests.len() < args.files.len().max(1) {
        return Err("tests/page has no such file; give its name without `.test.ts`".into());
    }
    let program = given.unwrap_or_else(|| target_dir().join("debug/steadfast"));
    let screenshot = args
        .screenshot
        .then(|| root().join("docs/operate/web-page.png"));
    let mut command = Command::new("node");
    command
        .args(["--test", "--test-reporter=spec", "--test-concurrency=2"])
        .args(tests)
        .env("STEADFAST_BIN", program)
        .env("PAGE_BROWSER", browser)
        .env("PAGE_PYTHON", target_dir().join("sdk/python/bin/python"))
        .envs(screenshot.map(|file| ("PAGE_SCREENSHOT", file)))
        .envs(args.pictures.iter().map(|dir| ("PAGE_PICTURES", dir)));
    run_command(command, "a test of the page failed")
}

/// Returns the browser that `PAGE_BROWSER` names, or the first one on the `PATH`.
fn browser() -> Option<PathBuf> {
    if let Some(given) = env::var_os("PAGE_BROWSER") {
        return Some(given.into());
    }
    let folders: Vec<PathBuf> = env::split_paths(&env::var_os("PATH")?).collect();
    let places = |name| folders.iter().map(move |folder| folder.join(name));
    let mut candidates = BROWSERS.into_iter().flat_map(places);
    candidates.find(|file| file.is_file())
}
