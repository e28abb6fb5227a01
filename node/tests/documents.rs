//! Tests that the documents name the commands. `tests/tests/manual.rs` runs them.

const DOCUMENTS: [(&str, &str); 5] = [
    (
        "docs/operate/members.md",
        include_str!("../../docs/operate/members.md"),
    ),
    (
        "docs/operate/troubleshoot.md",
        include_str!("../../docs/operate/troubleshoot.md"),
    ),
    (
        "docs/operate/monitor.md",
        include_str!("../../docs/operate/monitor.md"),
    ),
    (
        "docs/reference/dynamic-configuration.md",
        include_str!("../../docs/reference/dynamic-configuration.md"),
    ),
    (
        "docs/operate/upgrade.md",
        include_str!("../../docs/operate/upgrade.md"),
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
