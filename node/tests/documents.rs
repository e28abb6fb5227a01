//! Tests that the documents name the commands. `tests/tests/manual.rs` runs them.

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
fn the_documents_name_each_cluster_command() {
    let cli = steadfast::cli::command();
    for action in cli.find_subcommand("cluster").unwrap().get_subcommands() {
        let command = format!("steadfast cluster {}", action.get_name());
        let named = DOCUMENTS.iter().any(|(_, text)| text.contains(&command));
        assert!(named, "no document names `{command}`");
    }
}
