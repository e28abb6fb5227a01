//! Tests that the commands in the documents are valid.

use clap::{CommandFactory, Parser};
use steadfast::cli::Cli;

const DOCUMENTS: [(&str, &str); 4] = [
    ("README.md", include_str!("../../README.md")),
    (
        "docs/operations.md",
        include_str!("../../docs/operations.md"),
    ),
    (
        "docs/configuration.md",
        include_str!("../../docs/configuration.md"),
    ),
    (
        "docs/compatibility.md",
        include_str!("../../docs/compatibility.md"),
    ),
];

#[test]
fn a_user_can_copy_each_command_from_the_documents() {
    let mut commands = 0;
    for (document, text) in DOCUMENTS {
        for line in text.lines() {
            let Some(command) = line.strip_prefix("    steadfast ") else {
                continue;
            };
            commands += 1;
            // Removes the single quotes, as a shell does.
            let words = command.split(' ').map(|word| word.replace('\'', ""));
            let words = std::iter::once("steadfast".to_owned()).chain(words);
            if let Err(error) = Cli::try_parse_from(words) {
                panic!("{document}: steadfast {command}: {error}");
            }
        }
    }
    assert!(commands > 10, "the documents have {commands} commands");
}

#[test]
fn the_documents_name_each_cluster_command() {
    let cli = Cli::command();
    for action in cli.find_subcommand("cluster").unwrap().get_subcommands() {
        let command = format!("steadfast cluster {}", action.get_name());
        let named = DOCUMENTS.iter().any(|(_, text)| text.contains(&command));
        assert!(named, "no document names `{command}`");
    }
}
