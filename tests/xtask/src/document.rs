//! Writes the figures of a command into a document, between two marker lines.

use crate::program::run_in;
use crate::{root, target_dir};
use std::fmt::Write as _;
use std::path::Path;

/// Replaces the text between the marker lines of a command.
pub(crate) fn replace(document: &str, command: &str, text: &str) -> Result<(), String> {
    let path = root().join(document);
    let failed = |error: std::io::Error| format!("{}: {error}", path.display());
    let old = std::fs::read_to_string(&path).map_err(failed)?;
    let [begin, end] = lines(command);
    let new = replaced(&old, command, text).ok_or_else(|| {
        format!(
            "{}: the lines `{begin}` and `{end}` are missing",
            path.display()
        )
    })?;
    std::fs::write(Path::new(&path), new).map_err(failed)
}

fn lines(command: &str) -> [String; 2] {
    ["begin", "end"].map(|word| format!("<!-- {word}: cargo xtask {command} -->"))
}

fn replaced(old: &str, command: &str, text: &str) -> Option<String> {
    let [begin, end] = lines(command);
    let (before, rest) = old.split_once(&begin)?;
    let (_, after) = rest.split_once(&end)?;
    Some(format!(
        "{before}{begin}\n{}\n{end}{after}",
        text.trim_end()
    ))
}

/// Names a program by its own `--version`, and its profile by its folder. The commit stands in a
/// comment, for those who repeat the measurement.
fn build(program: &Path, version: &str) -> String {
    let number = version.split_whitespace().nth(1).unwrap_or("unknown");
    let folder = program
        .parent()
        .and_then(|folder| folder.file_name()?.to_str());
    let profile = match folder {
        Some("dist" | "packages") => "profile `dist`",
        Some("release") => "profile `release`",
        Some("debug") => "profile `dev`",
        _ => "unknown profile",
    };
    format!("Steadfast {number}, {profile}. <!-- {version} -->")
}

/// Returns the first line that a program prints.
fn first_line(program: &str, args: &[&str]) -> String {
    let text = run_in(&root(), program, args).unwrap_or_default();
    text.lines().next().unwrap_or("unknown").trim().to_string()
}

/// Describes a program in one line.
pub(crate) fn describe(program: &Path) -> String {
    build(
        program,
        &first_line(&program.to_string_lossy(), &["--version"]),
    )
}

/// Describes the measured program, the machine and the file system, with a line for each.
pub(crate) fn setting(program: &Path) -> String {
    let cpu_info = std::fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = cpu_info
        .lines()
        .find_map(|line| line.strip_prefix("model name")?.split_once(':'))
        .map_or("unknown", |(_, model)| model.trim());
    let cores = std::thread::available_parallelism().map_or(1, std::num::NonZero::get);
    let target = target_dir();
    let target = target.to_string_lossy();
    let mut text = String::new();
    // Writing to a string cannot fail.
    writeln!(text, "{}", describe(program)).ok();
    writeln!(
        text,
        "Machine: {model}, {cores} cores, Linux {}; the driver runs on it too.",
        first_line("uname", &["-r"])
    )
    .ok();
    write!(
        text,
        "File system: {}.",
        first_line("findmnt", &["-n", "-o", "FSTYPE", "-T", &target])
    )
    .ok();
    text
}

/// Returns the load average of the last minute.
pub(crate) fn load_average() -> f64 {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let first = text.split_whitespace().next();
    first.and_then(|first| first.parse().ok()).unwrap_or(0.0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::path::PathBuf;

    #[test]
    fn a_table_names_the_program_that_was_measured() {
        let named = |path| build(Path::new(path), "steadfast 0.1.0 (commit abc)");
        assert_eq!(
            named("dist/target/release/steadfast"),
            "Steadfast 0.1.0, profile `release`. <!-- steadfast 0.1.0 (commit abc) -->"
        );
        assert!(named("old/steadfast").contains("unknown profile"));
    }

    /// The test `manual` runs or checks all other commands.
    #[test]
    fn each_documented_command_of_xtask_is_valid() {
        let folders = ["", "docs", "jepsen", "examples"].map(|folder| root().join(folder));
        let below = |folder: &PathBuf| {
            let entries = std::fs::read_dir(folder).into_iter().flatten().flatten();
            entries.map(|entry| entry.path()).collect::<Vec<_>>()
        };
        let mut pages: Vec<_> = folders
            .iter()
            .chain(&below(&folders[1]))
            .chain(&below(&folders[3]))
            .flat_map(below)
            .collect();
        pages.retain(|page| page.extension().is_some_and(|ending| ending == "md"));
        let (mut valid, mut wrong) = (0, Vec::new());
        for page in pages {
            let text = std::fs::read_to_string(&page).unwrap().replace("-->", "\n");
            for rest in text.split("cargo xtask ").skip(1) {
                let typed = rest
                    .split(['`', '#', '\n'])
                    .next()
                    .unwrap()
                    .replace("COMMAND", "test");
                let words = std::iter::once("xtask").chain(typed.split_whitespace());
                match crate::Xtask::try_parse_from(words) {
                    Err(error) if error.use_stderr() => wrong.push(format!("{page:?}: {error}")),
                    _ => valid += 1,
                }
            }
        }
        assert!(wrong.is_empty() && valid > 50, "{}", wrong.concat());
    }

    #[test]
    fn the_text_around_the_table_stays() {
        let [begin, end] = lines("bench");
        let old = format!("a\n{begin}\nold\n{end}\nb\n");
        assert_eq!(
            replaced(&old, "bench", "new\n").unwrap(),
            format!("a\n{begin}\nnew\n{end}\nb\n")
        );
        assert!(replaced("nothing", "bench", "new").is_none());
        assert!(replaced(&old, "bench --failover", "new").is_none());
    }
}
