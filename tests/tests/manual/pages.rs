//! Finds the pages of the manual, and the commands in them.

use std::fs;
use std::path::{Path, PathBuf};

/// Code in a sentence or a table is a command if it begins with one of these words and has more.
const PROGRAMS: &str = "steadfast temporal cargo docker podman systemctl journalctl apt apt-get dpkg \
    sudo curl grpcurl git pip python python3 node npm npx micromamba ulimit GET";

/// Below this line, a page repeats the help of the program, which only names commands.
const GENERATED: &str = "<!-- generated -->";

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().unwrap()
}

pub(crate) fn read(page: impl AsRef<Path>) -> String {
    fs::read_to_string(root().join(page)).unwrap()
}

/// Returns the repository's files with this ending, as paths from its root.
pub(crate) fn files(ending: &str) -> Vec<PathBuf> {
    let (mut found, mut left) = (Vec::new(), vec![PathBuf::new()]);
    while let Some(path) = left.pop() {
        let foreign = ["target", ".git", "node_modules", "venv", "steadfast-data"];
        if path.extension().is_some_and(|own| own == ending) {
            found.push(path);
        } else if !foreign.iter().any(|name| path.ends_with(name)) {
            let entries = fs::read_dir(root().join(&path)).into_iter().flatten();
            left.extend(entries.map(|entry| path.join(entry.unwrap().file_name())));
        }
    }
    found.sort();
    found
}

/// Returns the pages that users read.
fn manual() -> Vec<PathBuf> {
    let parts = ["README.md", "SECURITY.md", "docs", "examples", "sdk"];
    let mut pages = files("md");
    pages.retain(|page| parts.iter().any(|part| page.starts_with(part)));
    pages.retain(|page| !page.starts_with("docs/decisions"));
    pages
}

/// Returns the first code block of a language.
pub(crate) fn block(page: &str, language: &str) -> String {
    let text = read(page);
    let (_, rest) = text.split_once(&format!("```{language}\n")).unwrap();
    rest.split_once("```").unwrap().0.to_owned()
}

/// Returns each command of the manual once, in the order of the pages.
pub(crate) fn commands() -> Vec<String> {
    let mut all = Vec::new();
    for command in manual().iter().flat_map(|page| commands_in(&read(page))) {
        if !all.contains(&command) {
            all.push(command);
        }
    }
    all
}

pub(crate) fn commands_in(page: &str) -> Vec<String> {
    let (mut found, mut language) = (Vec::new(), None);
    for line in page.lines().take_while(|line| *line != GENERATED) {
        match (line.trim_start().strip_prefix("```"), language) {
            (Some(begins), None) => language = Some(begins),
            (Some(_), Some(_)) => language = None,
            (None, Some("" | "sh" | "bash" | "shell" | "console")) => found.push(line),
            (None, Some(_)) => {}
            (None, None) if line.starts_with("    ") => found.push(line),
            (None, None) => found.extend(spans(line).filter(|span| is_command(span))),
        }
    }
    let typed = found.iter().filter_map(|line| line.split(" #").next());
    let typed = typed.map(|line| line.trim().to_owned());
    typed.filter(|line| !line.is_empty()).collect()
}

/// Returns the code in a sentence or a row.
pub(crate) fn spans(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

/// Returns the words of a command after its leading variables.
pub(crate) fn words(command: &str) -> Vec<&str> {
    let words = command.split_whitespace();
    words.skip_while(|word| word.contains('=')).collect()
}

fn is_command(span: &str) -> bool {
    matches!(words(span)[..], [first, _, ..] if PROGRAMS.split(' ').any(|known| known == first))
}

#[test]
fn commands_are_found_in_blocks_sentences_and_tables() {
    let page = "Run `A=1 cargo test`, not `steadfast` or `--to 3`.\n\n    make all  # why\n\n\
                | a | `temporal worker list` |\n```rust\n    let a;\n```\n```sh\nls\n```\n";
    let expected = ["A=1 cargo test", "make all", "temporal worker list", "ls"];
    assert_eq!(commands_in(page), expected);
}

#[test]
fn only_the_table_of_formats_shows_commits() {
    let is_commit = |word: &&str| {
        word.len() >= 7
            && word.chars().all(|letter| letter.is_ascii_hexdigit())
            && word.contains(char::is_numeric)
            && word.contains(char::is_lowercase)
    };
    for page in manual().into_iter().chain(["CHANGELOG.md".into()]) {
        let text = read(&page);
        for line in text.lines().filter(|line| !line.contains("| format ")) {
            let shown = line.split("<!--").next().unwrap();
            let mut words = shown.split(|letter: char| !letter.is_alphanumeric());
            assert_eq!(words.find(is_commit), None, "{page:?}: name the version");
        }
    }
}
